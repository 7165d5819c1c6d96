import Base
import GRPC
import Keyspace
import Watch

/// The keys under a lock's name, as one call reads and watches them.
final class LockQueue: WatchListener {
    /// A queue of at most so many keys is read on the loop. A scan would wait behind other clients' scans.
    private static let shortQueue: UInt64 = 128

    let call: Call
    let prefix: Bytes
    private let user: Caller
    private var watch: (id: WatchID, request: WatchRequest, then: ([KeyChange]) -> Void)?

    init(_ name: Bytes, for call: Call) {
        (self.call, prefix, user) = (call, name.appending("/"), call.store.gate.user(of: call))
        call.whenEnded { self.stopWatching() }
    }

    /// Picks one key of the queue. The version of the store is let go before anybody waits.
    func look(_ pick: @escaping @Sendable ([KeyEntry]) throws(Status) -> KeyEntry?, then: @escaping (KeyEntry?, UInt64) -> Void) {
        let keys = KeyRange.prefix(prefix)
        call.store.read(call, .single(.range(RangeQuery(keys, limit: Self.shortQueue))), .linearizable, mayBeLong: true) {
            [call] outcome, _ in
            if case .single(.range(let page)) = outcome.result, !page.hasMore {
                do throws(Status) { return then(try pick(page.entries), outcome.revision) } catch { return call.fail(error) }
            }
            call.store.scan(call, .read(keys), .local) { keyspace throws(Status) in
                var scan = KeyScan(keys)
                return (try pick(keyspace.entries(&scan, maxKeys: .max, maxBytes: .max)), keyspace.revision)
            } then: {
                then($0.0, $0.1)
            }
        }
    }

    /// No campaign writes a list, and to encode one for each observer would hold the loop.
    func findLeader(then: @escaping (KeyEntry?, UInt64) -> Void) {
        look { queue throws(Status) in
            let oldest = queue.min { $0.created < $1.created }
            guard oldest?.value.kind == .list else { return oldest }
            throw Status(.unknown, "election: the oldest key under this name holds a list, not a candidate's value")
        } then: {
            then($0, $1)
        }
    }

    /// Waits for changes, also while there is no leader. Gives none when the watch ends for another reason, such as a compaction.
    func awaitChanges(of request: WatchRequest, after revision: UInt64, then: @escaping ([KeyChange]) -> Void) {
        guard !call.isClosed, !call.store.isStopping else { return call.fail(.stopping) }
        do {
            let id = try call.store.watches.add(self, to: request.keys, for: call.flow)
            watch = (id, request, then)
            call.store.watches.begin(id, request, from: revision + 1, as: user)
        } catch {
            call.fail(error)
        }
    }

    func hear(_ shared: SharedNews) {
        let news = shared.news
        guard let (id, request, then) = watch, !news.changes.isEmpty || news.ending != nil else { return }
        if case .forbidden(let refusal) = news.ending { return end(refusal.failure) }
        if news.ending == .leaderless, !call.store.cluster.lagsByDisk {
            return call.store.watches.begin(id, request, from: news.revision + 1, as: user)
        }
        stopWatching()
        then(news.changes)
    }

    func end(_ failure: Failure) { call.fail(failure) }

    private func stopWatching() { if let id = watch.take()?.id { call.store.watches.remove(id) } }
}
