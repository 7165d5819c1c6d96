import Base
import GRPC
import Keyspace
import Node
import Replica
import Watch

/// The keys under a lock's name, as one call reads and watches them.
final class LockQueue: WatchListener {
    /// A queue of at most so many keys is read whole. A longer one needs an index, whose build may wait behind other scans.
    private static let shortQueue: UInt64 = 128

    let call: Call
    let prefix: Bytes
    private let user: Caller
    private let shared: SharedIndex
    private var watch: (wait: ChangeWait, then: ([KeyChange]) -> Void)?

    init(_ name: Bytes, for call: Call) {
        self.call = call
        prefix = name.appending("/")
        user = call.store.gate.user(of: call)
        shared = call.store.queueIndexes[prefix] ?? SharedIndex()
        shared.users += 1
        call.store.queueIndexes[prefix] = shared
        call.whenEnded { [self] in
            stopWatching()
            shared.users -= 1
            if shared.users == 0 { call.store.queueIndexes[prefix] = nil }
        }
    }

    /// Reads the queue linearizably, and picks something from all its keys, or from the index of a long queue. `indexed` returns nil
    /// if it needs a newer index.
    func look<Picked>(
        among pick: @escaping ([KeyEntry]) -> Picked, indexed: @escaping (inout QueueIndex, QueueIndex.Lookup) -> Picked?,
        then: @escaping (Picked, _ revision: UInt64) -> Void
    ) {
        guard !call.isClosed else { return }
        let store = call.store
        store.read(call, .single(.range(RangeQuery(.prefix(prefix), limit: Self.shortQueue))), .linearizable, mayBeLong: true) {
            [self] outcome, _ in
            if case .single(.range(let page)) = outcome.result, !page.hasMore { return then(pick(page.entries), outcome.revision) }
            if let picked = indexed(&shared.index, { store.engine.node.replica.entry(of: $0) }) { return then(picked, store.revision) }
            shared.rebuild(under: prefix, for: call) { self.look(among: pick, indexed: indexed, then: then) }
        }
    }

    /// No campaign writes a list, and to encode one for each observer would hold the loop.
    func findLeader(then: @escaping (KeyEntry?, UInt64) -> Void) {
        look { keys -> KeyEntry? in
            keys.min { $0.created < $1.created }
        } indexed: { index, store in
            index.oldest(in: store).map(Optional.some)
        } then: { [call] oldest, revision in
            guard oldest?.value.kind == .list else { return then(oldest, revision) }
            call.fail(Status(.unknown, "election: the oldest key under this name holds a list, not a candidate's value"))
        }
    }

    /// See `ChangeWait`.
    func awaitChanges(of request: WatchRequest, after revision: UInt64, limit: Interval? = nil, then: @escaping ([KeyChange]) -> Void) {
        guard !call.isClosed, !call.store.isStopping else { return call.fail(.stopping) }
        do {
            let id = try call.store.watches.add(self, to: request.keys, for: call)
            let wait = ChangeWait(id, request, by: user, client: call.flow, limit: limit)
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
