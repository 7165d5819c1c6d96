import Base
import EventLoop
import GRPC
import Keyspace
import Wire

extension Client {
    /// Changes of these keys as they happen, in order, each once: from a revision of the past on, or from now on (0). It goes on with
    /// another member by itself when one is lost, and ends only when its task is cancelled or the client closed, or with an error: what it
    /// asks for may be compacted, or the store replaced (`ClientError.earliestRevision`). `withPrevious`: each change tells what the key
    /// held before; `only`: changes of one kind.
    ///
    /// All changes of one revision are given behind one another. Members wait for a caller who takes them slowly.
    public nonisolated func changes(
        of keys: KeyRange, from revision: UInt64 = 0, withPrevious: Bool = false, only: KeyChange.Kind? = nil
    ) -> Changes {
        Changes(client: self, request: Wire.WatchRequest(keys, from: revision, wantsBefore: withPrevious, only: only))
    }

    /// The changes that follow a listing. They end with an error if the store is no longer the one that was listed.
    package nonisolated func changes(after listing: KeyListing, withPrevious: Bool = false, only: KeyChange.Kind? = nil) -> Changes {
        var changes = changes(of: listing.keys, from: listing.revision + 1, withPrevious: withPrevious, only: only)
        changes.cluster = listing.cluster
        return changes
    }

    private static let watchPath = MethodPath(Wire.Path.kvWatch)
    /// Messages that are held for a slow caller.
    private static let watchBuffer = 2

    /// The next changes, each revision whole; nil when the task is cancelled, or the client closed.
    func nextChanges(of watch: Watch) async throws(ClientError) -> [KeyChange]? {
        while !Task.isCancelled, !isClosed {
            if let failure = watch.failure { throw failure }
            guard let reader = watch.reader else {
                try await connect(watch)
                continue
            }
            let (messages, end) = await next(of: reader)
            if let end {
                watch.close()
                do throws(ClientError) {
                    if try await renews(watch.token, refusedWith: end.status, at: Self.watchPath) { continue }
                } catch {
                    // A watch outlasts an outage.
                    guard error.kind == .noAnswer || Task.isCancelled else { throw error }
                    continue
                }
                try judge(end)
                if let endpoint = watch.endpoint { watch.outage?.attempts.note(endpoint, ClientError.text(end.status)) }
                // All who have lost the same member come to the others.
                if watch.endpoint == nil { await pause(backoff(after: 1)) }
                continue
            }
            hasAnswered(watch)
            let changes = watch.take(messages)
            if !changes.isEmpty { return changes }
        }
        watch.close()
        return nil
    }

    private func next(of reader: StreamReader<Wire.WatchMessage>) async -> ([Wire.WatchMessage], StreamReader<Wire.WatchMessage>.End?) {
        let (loop, stream) = (loop, reader.stream)
        return await withTaskCancellationHandler {
            await self.wait(for: reader)
        } onCancel: {
            loop.perform { stream.cancel() }
        }
    }

    private func wait(for reader: StreamReader<Wire.WatchMessage>) async -> ([Wire.WatchMessage], StreamReader<Wire.WatchMessage>.End?) {
        await reader.next()
    }

    /// Asks the next member, or waits when all were asked in vain.
    private func connect(_ watch: Watch) async throws(ClientError) {
        reviewOutage(of: watch)
        var unasked = watch.unasked ?? inOrder
        let endpoint = await nextMember(of: &unasked, othersAnswer: false, until: loop.now + options.timeout)
        guard let endpoint else {
            if var outage = watch.outage {
                note(unasked: unasked, in: &outage.attempts)
                watch.outage = outage
                replaceConnections(failingSince: outage.since, wasRefused: true)
                // A watch that has been served outlasts a faulty change of certificates.
                if !watch.wasServed, isBarredByTLS(since: outage.since) {
                    throw ClientError(.noAnswer, attempts: ordered(outage.attempts), elapsed: loop.now - outage.since)
                }
            }
            watch.unasked = nil
            watch.rounds += 1
            return await pause(backoff(after: watch.rounds))
        }
        watch.unasked = unasked
        if let obstacle = await obstacle(at: endpoint, timeout: options.timeout) {
            watch.outage?.attempts.note(endpoint, ClientError.text(obstacle.status))
            return
        }
        let codec = codec
        let call = channel(to: endpoint).stream(Self.watchPath, metadata: credentials(for: endpoint))
        (watch.endpoint, watch.token) = (endpoint, etcdToken)
        watch.reader = StreamReader(
            call, on: loop, limit: Self.watchBuffer, patience: options.timeout, decode: { [try codec.decodeWatchResponse($0)] })
        call.send(codec.encode(watch.request))
        call.finishSending()
    }

    private func reviewOutage(of watch: Watch) {
        let outage = watch.outage ?? Watch.Outage(since: loop.now)
        watch.outage = outage
        guard !outage.isReported, loop.now - outage.since >= options.timeout else { return }
        watch.outage?.isReported = true
        options.onWatchOutage?(ClientError(.noAnswer, attempts: ordered(outage.attempts), elapsed: loop.now - outage.since))
    }

    /// The first message comes at once, and the next ones in time.
    private func hasAnswered(_ watch: Watch) {
        watch.reader?.patience = options.watchSilence
        watch.rounds = 0
        watch.wasServed = true
        if watch.outage.take()?.isReported == true { options.onWatchOutage?(nil) }
        if let endpoint = watch.endpoint.take() {
            prefer(endpoint)
            let timeout = options.lifeSignTimeout
            watch.reader?.stream.expectLifeSigns(every: Interval(nanoseconds: timeout.nanoseconds / 4), within: timeout)
            watch.unasked = inOrder.filter { $0 != endpoint } + [endpoint]
        }
    }

    /// Another member may do better, or the same one later: but not about a request that is wrong.
    private func judge(_ end: StreamReader<Wire.WatchMessage>.End) throws(ClientError) {
        guard !Task.isCancelled, end.status.code != .resourceExhausted else { return }
        let verdict = Verdict(end.status, neverSent: end.neverSent, trailers: end.trailers, isSafe: true)
        if verdict == .rejected { throw ClientError(.rejected(end.status)) }
    }
}

/// See `Client.changes`.
public struct Changes: AsyncSequence, Sendable {
    fileprivate let client: Client
    fileprivate let request: Wire.WatchRequest
    fileprivate var cluster: ClusterID = 0

    public func makeAsyncIterator() -> Iterator { Iterator(client: client, watch: Watch(request, in: cluster, on: client.loop)) }

    public struct Iterator: AsyncIteratorProtocol {
        fileprivate let client: Client
        fileprivate let watch: Watch
        private var changes: ArraySlice<KeyChange> = []

        fileprivate init(client: Client, watch: Watch) {
            self.client = client
            self.watch = watch
        }

        public mutating func next(isolation actor: isolated (any Actor)? = #isolation) async throws(ClientError) -> KeyChange? {
            if changes.isEmpty { changes = try await client.nextChanges(of: watch)?[...] ?? [] }
            return changes.popFirst()
        }

        /// The next changes, each revision whole; nil at the end.
        public mutating func nextRevisions(isolation actor: isolated (any Actor)? = #isolation) async throws(ClientError) -> [KeyChange]? {
            guard changes.isEmpty else {
                defer { changes = [] }
                return Array(changes)
            }
            return try await client.nextChanges(of: watch)
        }
    }
}

/// How far somebody has heard who watches, and the stream that he hears now.
///
/// Confined to the client's loop.
final class Watch: @unchecked Sendable {
    fileprivate struct Outage {
        let since: Instant
        var attempts: [ClientError.Attempt] = []
        var isReported = false
    }

    /// Nil while a member serves it.
    fileprivate var outage: Outage?
    /// What to ask for next: from the revision after the last that was told whole.
    private(set) var request: Wire.WatchRequest
    /// Of a revision that is not told whole.
    private var begun: [KeyChange] = []
    fileprivate var reader: StreamReader<Wire.WatchMessage>?
    /// The member that is asked and has not answered.
    fileprivate var endpoint: Endpoint?
    /// The renewed token that its stream was opened with.
    fileprivate var token: String?
    /// Members to be asked in this round, nil before the first one; and how many rounds were in vain.
    fileprivate var unasked: [Endpoint]?
    fileprivate var rounds = 0
    fileprivate var wasServed = false
    /// The cluster whose revisions `request` counts; 0 until a member reports it.
    private var cluster: ClusterID
    /// Why nothing more comes.
    private(set) var failure: ClientError?
    private let loop: Loop

    fileprivate init(_ request: Wire.WatchRequest, in cluster: ClusterID, on loop: Loop) {
        self.request = request
        self.cluster = cluster
        self.loop = loop
    }

    deinit {
        guard let reader else { return }
        nonisolated(unsafe) let last = reader
        loop.perform { last.close() }
    }

    fileprivate func close() {
        reader?.close()
        reader = nil
        begun = []
    }

    /// What these messages make whole.
    fileprivate func take(_ messages: [Wire.WatchMessage]) -> [KeyChange] {
        var whole: [KeyChange] = []
        for message in messages {
            if cluster == 0 { cluster = message.cluster }
            guard message.cluster == cluster else {
                failure = ClientError(replaced: cluster, by: message.cluster)
                close()
                break
            }
            if let earliest = message.compacted { failure = ClientError(compacted: request.from, earliest: earliest) }
            begun += message.changes
            let count = begun.firstIndex { $0.revision > message.revision } ?? begun.count
            if count > 0 {
                // Moved rather than copied: one revision may have millions of changes.
                let rest = Array(begun[count...])
                begun.removeLast(rest.count)
                if whole.isEmpty { swap(&whole, &begun) } else { whole += begun }
                begun = rest
            }
            request.from = max(request.from, message.revision &+ 1)
        }
        return whole
    }
}
