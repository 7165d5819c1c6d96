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

    /// The next changes, each revision whole; nil when the task is cancelled, or the client closed.
    func nextChanges(of watch: Watch) async throws(ClientError) -> [KeyChange]? {
        while !Task.isCancelled, !isClosed {
            if let failure = watch.failure { throw failure }
            let request = watch.request
            let messages = try await nextMessages(of: watch.stream, request: { $0.encode(request) })
            if !watch.stream.isOpen { watch.close() }
            let changes = watch.take(messages)
            if !changes.isEmpty { return changes }
        }
        watch.close()
        return nil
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
    fileprivate let stream: ResumingStream<Wire.WatchMessage>
    /// What to ask for next: from the revision after the last that was told whole.
    private(set) var request: Wire.WatchRequest
    /// Of a revision that is not told whole.
    private var begun: [KeyChange] = []
    /// The cluster whose revisions `request` counts; 0 until a member reports it.
    private var cluster: ClusterID
    /// Why nothing more comes.
    private(set) var failure: ClientError?

    fileprivate init(_ request: Wire.WatchRequest, in cluster: ClusterID, on loop: Loop) {
        self.request = request
        self.cluster = cluster
        stream = ResumingStream(Wire.Path.kvWatch, on: loop) { try $0.decodeWatchResponse($1) }
    }

    fileprivate func close() {
        stream.close()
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
