#if NIO
import SwiftwaterProtobuf
import Synchronization

extension Swiftwater {
    /// Streams the entries of a range in key order. All are of one revision, even when the member fails halfway.
    public func entries(in range: KeyRange, at revision: Revision? = nil, consistency: Consistency = .linearizable) -> Feed<Entry> {
        Feed { send in try await self.scan(.init(range, revision, consistency)) { await send($0.map(Entry.init)) } }
    }

    /// Streams the keys of a range in order, without fetching their values.
    public func keys(in range: KeyRange, at revision: Revision? = nil, consistency: Consistency = .linearizable) -> Feed<Key> {
        Feed { send in
            var request = ProtoRangeRequest(range, revision, consistency)
            request.keysOnly = true
            try await self.scan(request) { await send($0.map { Key($0.key) }) }
        }
    }

    /// Reads a whole range into memory, together with the revision that was read.
    public func list(_ range: KeyRange, at revision: Revision? = nil, consistency: Consistency = .linearizable) async throws -> Listing {
        let entries = Mutex<[Entry]>([])
        let read = try await scan(.init(range, revision, consistency)) { page in entries.withLock { $0 += page.map(Entry.init) } }
        return Listing(entries: entries.withLock { $0 }, revision: read.revision, cluster: read.cluster)
    }

    /// Counts the keys of a range.
    public func count(_ range: KeyRange, at revision: Revision? = nil, consistency: Consistency = .linearizable) async throws -> Int {
        var request = ProtoRangeRequest(range, revision, consistency)
        request.countOnly = true
        return Int(clamping: try await call(RPC.range, request).count)
    }

    /// Passes on each page, and returns the revision read. A new attempt continues after the last key, at that revision.
    @discardableResult
    private func scan(
        _ request: ProtoRangeRequest, receive: @escaping @Sendable ([ProtoKeyValue]) async -> Void
    ) async throws -> (revision: Revision, cluster: ClusterID) {
        let rest = Mutex(request)
        let cluster = Mutex(ClusterID())
        try await telemetry.measure(RPC.range.descriptor) {
            try await retrying(Retry(options)) { attempt in
                try await attempt.stream(RPC.range, rest.withLock { $0 }) { page in
                    // Only the first message of a stream has the ID.
                    if page.clusterID != 0 { try cluster.withLock { try $0.confirm(page.clusterID) } }
                    rest.withLock { rest in
                        if rest.atRevision == 0 { rest.atRevision = page.revision }
                        if let last = page.entries.last { rest.startAfter = last.key }
                    }
                    await receive(page.entries)
                }
            }
        }
        return (rest.withLock { $0.atRevision }, cluster.withLock { $0 })
    }
}

extension ProtoRangeRequest {
    fileprivate init(_ range: KeyRange, _ revision: Revision?, _ consistency: Consistency) {
        self.init(range) {
            $0.atRevision = revision ?? 0
            $0.consistency = consistency.proto
        }
    }
}
#endif
