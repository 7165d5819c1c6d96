#if NIO
import SwiftwaterProtobuf
import Synchronization

extension KeyValueStore {
    /// Streams the entries of a range in key order. All are of one revision, even when the member fails halfway.
    public func entries(
        in range: KeyRange, startAfter: (any KeyConvertible)? = nil, limit: Int? = nil, at revision: Revision? = nil,
        consistency: Consistency = .linearizable
    ) -> Feed<TypedEntry<Content>> {
        Feed { [namespace] send in
            let request = try namespace.rangeRequest(range, startAfter: startAfter, limit: limit, at: revision, consistency)
            try await transport.scan(request, retry()) { await send($0.map(namespace.entry)) }
        }
    }

    /// Streams the keys of a range in order, without fetching their values.
    public func keys(
        in range: KeyRange, startAfter: (any KeyConvertible)? = nil, limit: Int? = nil, at revision: Revision? = nil,
        consistency: Consistency = .linearizable
    ) -> Feed<Key> {
        Feed { [namespace] send in
            var request = try namespace.rangeRequest(range, startAfter: startAfter, limit: limit, at: revision, consistency)
            request.keysOnly = true
            try await transport.scan(request, retry()) { await send($0.map { namespace.relative($0.key) }) }
        }
    }

    /// Reads a range into memory, together with the revision that was read.
    ///
    /// For the next page, pass the last key as `startAfter`. To keep all pages at one revision, also pass the first page's as `at`.
    public func list(
        _ range: KeyRange, startAfter: (any KeyConvertible)? = nil, limit: Int? = nil, at revision: Revision? = nil,
        consistency: Consistency = .linearizable
    ) async throws -> TypedListing<Content> {
        let listing = try await read(namespace.rangeRequest(range, startAfter: startAfter, limit: limit, at: revision, consistency)).listing
        transport.listings.withLock { $0.add(listing.revision, in: listing.cluster) }
        return listing
    }

    /// Counts the keys of a range.
    public func count(_ range: KeyRange, at revision: Revision? = nil, consistency: Consistency = .linearizable) async throws -> Int {
        var request = try namespace.rangeRequest(range, at: revision, consistency)
        request.countOnly = true
        return Int(clamping: try await transport.call(RPC.range, request, retry(), in: .init(request.consistency)).count)
    }

    func read(_ range: KeyRange) async throws -> TypedListing<Content> { try await read(namespace.rangeRequest(range)).listing }

    func read(_ request: ProtoRangeRequest) async throws -> (listing: TypedListing<Content>, source: Source) {
        let pages = Mutex<[[ProtoKeyValue]]>([])
        let read = try await transport.scan(request, retry()) { page in pages.withLock { $0.append(page) } }
        let entries = pages.withLock { $0 }.joined().map(namespace.entry)
        return (TypedListing(entries: entries, revision: read.revision, cluster: read.cluster), read.source)
    }
}

extension Transport {
    /// Passes on each page, and returns the revision read. A new attempt continues after the last key, at that revision.
    @discardableResult
    func scan(
        _ request: ProtoRangeRequest, _ retry: Retry, receive: @escaping @Sendable ([ProtoKeyValue]) async -> Void
    ) async throws -> (revision: Revision, cluster: ClusterID, source: Source) {
        let state = Mutex((rest: request, cluster: ClusterID()))
        let source = try await telemetry.measure(RPC.range.descriptor) { span in
            try await streaming(retry, span, isLocal: request.consistency == .local) { attempt, didOpen in
                let source = Source(attempt.connection)
                let rest = state.withLock { $0.rest }
                // On the wire, a limit of 0 is no limit.
                if request.limit > 0, rest.limit == 0 { return source }
                try await attempt.stream(RPC.range, rest) { page in
                    didOpen()
                    try state.withLock { state in
                        // Only the first message of a stream has the ID.
                        if page.clusterID != 0 { try state.cluster.confirm(page.clusterID) }
                        if state.rest.atRevision == 0 { state.rest.atRevision = page.revision }
                        if let last = page.entries.last { state.rest.startAfter = last.key }
                        state.rest.limit -= min(state.rest.limit, UInt64(page.entries.count))
                    }
                    await receive(page.entries)
                }
                return source
            }
        }
        return state.withLock { ($0.rest.atRevision, $0.cluster, source) }
    }
}

extension Namespace {
    func rangeRequest(
        _ range: KeyRange, startAfter: (any KeyConvertible)? = nil, limit: Int? = nil, at revision: Revision? = nil,
        _ consistency: Consistency = .linearizable
    ) throws -> ProtoRangeRequest {
        guard limit ?? 1 > 0 else { throw SwiftwaterError(.invalidArgument, "a limit must be positive; pass nil for no limit") }
        return ProtoRangeRequest(try absolute(range)) {
            if let startAfter { $0.startAfter = join(startAfter.asKey).data }
            $0.limit = UInt64(limit ?? 0)
            $0.atRevision = revision ?? 0
            $0.consistency = consistency.proto
        }
    }
}
#endif
