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
    private var watch: (wait: ChangeWait, then: ([KeyChange]) -> Void)?

    init(_ name: Bytes, for call: Call) {
        (self.call, prefix, user) = (call, name.appending("/"), call.store.gate.user(of: call))
        call.whenEnded { self.stopWatching() }
    }

    /// Picks something from all keys of the queue. The version of the store is let go before anybody waits.
    func look<Picked: Sendable>(_ pick: @escaping @Sendable ([KeyEntry]) throws(Status) -> Picked, then: @escaping (Picked, UInt64) -> Void)
    {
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
        look { queue throws(Status) -> KeyEntry? in
            let oldest = queue.min { $0.created < $1.created }
            guard oldest?.value.kind == .list else { return oldest }
            throw Status(.unknown, "election: the oldest key under this name holds a list, not a candidate's value")
        } then: {
            then($0, $1)
        }
    }

    /// See `ChangeWait`.
    func awaitChanges(of request: WatchRequest, after revision: UInt64, then: @escaping ([KeyChange]) -> Void) {
        guard !call.isClosed, !call.store.isStopping else { return call.fail(.stopping) }
        do {
            let wait = ChangeWait(try call.store.watches.add(self, to: request.keys, for: call), request, by: user, client: call.flow)
            watch = (wait, then)
            call.store.watches.tell(wait.begin(after: revision))
        } catch {
            call.fail(error)
        }
    }

    func hear(_ shared: SharedNews) {
        guard let (wait, then) = watch else { return }
        switch wait.hear(shared.news) {
        case .wait: break
        case .forbidden(let refusal): end(refusal.failure)
        case .over(let changes):
            stopWatching()
            then(changes)
        }
    }

    func end(_ failure: Failure) { call.fail(failure) }

    private func stopWatching() { if let id = watch.take()?.wait.id { call.store.watches.remove(id) } }
}
