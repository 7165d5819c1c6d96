#if NIO && Configuration
import AsyncAlgorithms
import Configuration
import Synchronization

#if ServiceLifecycle
import ServiceLifecycle

extension SwiftwaterProvider: Service {}
#endif

/// A provider for swift-configuration that follows one key, which holds a document in the format of `Document`.
///
/// ```swift
/// let provider = SwiftwaterProvider<JSONSnapshot>(client: client, key: "config/shop")
/// let config = ConfigReader(providers: [EnvironmentVariablesProvider(), provider])
/// ```
///
/// The provider has no values before its first read, and none while the key is missing. It keeps the last good values while the cluster is
/// unreachable or the document is malformed.
public final class SwiftwaterProvider<Document: FileConfigSnapshot>: Sendable {
    private struct Snapshot: ConfigSnapshot {
        let providerName: String
        var document: Document?

        func value(forKey key: AbsoluteConfigKey, type: ConfigType) throws -> LookupResult {
            try document?.value(forKey: key, type: type) ?? LookupResult(encodedKey: key.description, value: nil)
        }
    }

    private struct State {
        var snapshot: Snapshot
        var source = Listing(entries: [], revision: 0)
        var watchers: Set<AsyncStream<any ConfigSnapshot>.Continuation> = []
    }

    public let providerName: String
    private let client: Swiftwater
    private let key: Key
    private let parsingOptions: Document.ParsingOptions
    private let state: Mutex<State>

    public init(client: Swiftwater, key: some KeyConvertible, parsingOptions: Document.ParsingOptions = .default) {
        self.client = client
        self.key = key.asKey
        self.parsingOptions = parsingOptions
        providerName = "SwiftwaterProvider[\(key.asKey)]"
        state = Mutex(State(snapshot: Snapshot(providerName: providerName)))
    }

    /// Reads the key now; throws when its document is malformed. Call it before serving, so that no request sees mere defaults.
    public func reload() async throws { try adopt(await client.list(.key(key))) }

    /// Follows the key until the task is cancelled or its `ServiceGroup` shuts down.
    public func run() async throws {
        try await untilShutdown { [self] in
            for try await listing in client.follow(.key(key)) {
                do {
                    try adopt(listing)
                } catch {
                    let fields = ["key": "\(key)", "reason": "\(error)"]
                    client.transport.telemetry.warn("malformed configuration; keeping the last good one", fields)
                }
            }
        }
    }

    private func adopt(_ listing: Listing) throws {
        let document = try listing.entries.first.map { entry in
            guard case .data(let data) = entry.value else { throw SwiftwaterError(.failedPrecondition, "\(key) holds a list") }
            return try Document(data: data.bytes, providerName: providerName, parsingOptions: parsingOptions)
        }
        state.withLock { state in
            // A reload can overtake the watch. The revisions of another store do not compare.
            guard listing.revision > state.source.revision || listing.cluster.conflicts(with: state.source.cluster.value) else { return }
            defer { state.source = listing }
            guard listing.entries != state.source.entries else { return }
            state.snapshot.document = document
            for watcher in state.watchers { watcher.yield(state.snapshot) }
        }
    }
}

extension SwiftwaterProvider: ConfigProvider {
    public func snapshot() -> any ConfigSnapshot { state.withLock { $0.snapshot } }

    public func value(forKey key: AbsoluteConfigKey, type: ConfigType) throws -> LookupResult {
        try snapshot().value(forKey: key, type: type)
    }

    public func fetchValue(forKey key: AbsoluteConfigKey, type: ConfigType) async throws -> LookupResult {
        try await reload()
        return try value(forKey: key, type: type)
    }

    public func watchSnapshot<Return: ~Copyable>(
        updatesHandler: (ConfigUpdatesAsyncSequence<any ConfigSnapshot, Never>) async throws -> Return
    ) async throws -> Return {
        let (snapshots, watcher) = AsyncStream<any ConfigSnapshot>.makeStream(bufferingPolicy: .bufferingNewest(1))
        state.withLock {
            $0.watchers.insert(watcher)
            watcher.yield($0.snapshot)
        }
        defer { state.withLock { _ = $0.watchers.remove(watcher) } }
        return try await updatesHandler(.init(snapshots))
    }

    public func watchValue<Return: ~Copyable>(
        forKey key: AbsoluteConfigKey, type: ConfigType,
        updatesHandler: (ConfigUpdatesAsyncSequence<Result<LookupResult, any Error>, Never>) async throws -> Return
    ) async throws -> Return {
        try await watchSnapshot { snapshots in
            let lookups = snapshots.map { snapshot in Result { try snapshot.value(forKey: key, type: type) } }
            return try await updatesHandler(.init(lookups.removeDuplicates { (try? $0.get()) == (try? $1.get()) }))
        }
    }
}
#endif
