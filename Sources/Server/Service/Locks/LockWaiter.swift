import Admission
import Base
import EventLoop
import GRPC
import Keyspace
import Replica
import Watch

/// One call on its way to a lock. If the call ends first, its key leaves the queue.
final class LockWaiter {
    /// How often a call tries to enter a queue while leaders fail, and to leave one. Both writes are safe to repeat.
    private static let enteringTries = 3
    private static let leavingTries: UInt64 = 20

    private let queue: LockQueue
    private let then: (Locks.Place, _ revision: UInt64) -> Void
    private var holdsLock = false
    private var call: Call { queue.call }

    init(_ queue: LockQueue, then: @escaping (Locks.Place, UInt64) -> Void) { (self.queue, self.then) = (queue, then) }

    /// Makes the key, unless it is there: one lease has one place. A repeat writes the key again, so that no earlier call can leave
    /// that place.
    func enter(lease: UInt64, value: Bytes?, tries: Int = enteringTries) {
        // A late write would take the client's place in the queue from a newer call.
        guard !call.isClosed, call.store.loop.now < call.deadline else { return call.fail(.behind) }
        let key = queue.prefix.appending(Bytes(utf8: String(lease, radix: 16)))
        let make = Operation.setLeased(key: key, value: .data(value ?? Bytes()), lease: .granted(id: lease))
        let rewrite = Operation.put(KeyPut(key, value.map { .data($0) }, lease: nil, wantsBefore: true))
        let entering = Transaction(if: [Condition(.key(key), .equal, .created(0))], [make], otherwise: [rewrite])
        let waiter = Requests.Waiter.answer(call) { [self] answer in
            if case .failed(let failure) = answer.result, failure.code == .unknown, tries > 1 {
                return enter(lease: lease, value: value, tries: tries - 1)
            }
            guard let outcome = call.value(of: answer.result.outcome) else { return }
            if case .failed(let failure) = outcome.result { return call.fail(failure) }
            var place = Locks.Place(key: key, lease: lease, created: outcome.revision, revision: outcome.revision)
            if case .transaction(let results, _) = outcome.result, case .put(let old?)? = results.first { place.created = old.created }
            call.whenEnded { [self, place] in if !holdsLock { Self.submit(leaving(place), to: call.store) } }
            awaitTurn(place)
        }
        call.store.requests.submit(.write(.transaction(entering)), for: call, waiter)
    }

    private func awaitTurn(_ place: Locks.Place) {
        guard !call.isClosed else { return }
        queue.look { keys throws(Status) in
            guard keys.contains(where: { $0.key == place.key && $0.created == place.created }) else {
                throw Status(.unknown, "mutex: session is expired")
            }
            return keys.filter { $0.created < place.created }.max { $0.created < $1.created }
        } then: { [self] before, revision in
            guard let before else {
                holdsLock = true
                return then(place, revision)
            }
            queue.awaitChanges(of: WatchRequest(.key(before.key), only: .delete), after: revision) { _ in self.awaitTurn(place) }
        }
    }

    /// Deletes the key, unless a later call has written it.
    private func leaving(_ place: Locks.Place) -> Command {
        var deletion = Operation.delete(key: place.key)
        if place.created < place.revision {
            // The key is from an earlier call, which may have told its client that it holds the lock. So the oldest key stays.
            let isOldest = Condition(.prefix(queue.prefix), .greater, .created(place.created - 1))
            deletion = .transact(Transaction(if: [isOldest], [], otherwise: [deletion]))
        }
        return .transaction(Transaction(if: [Condition(.key(place.key), .equal, .modified(place.revision))], [deletion]))
    }

    /// If this write is late, the absent waiter gets the lock. If no try reaches a leader, the key goes with its lease.
    private static func submit(_ leaving: Command, to store: Store, tries: UInt64 = 1) {
        store.requests.submitAsMember(.write(leaving)) { request in
            (request.command, request.isUrgent) = (leaving, true)
        } then: { answer in
            guard case .failed = answer.result, !store.isStopping, tries < leavingTries else { return }
            OneShot(store.loop).start(after: .milliseconds(500 * tries)) { submit(leaving, to: store, tries: tries + 1) }
        }
    }
}
