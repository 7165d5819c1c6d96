import Admission
import Base
import EventLoop
import GRPC
import Keyspace
import Replica
import Watch

/// Carries out the reads and writes of a `LockContender`. If the call ends first, its key leaves the queue.
final class LockWaiter {
    private let queue: LockQueue
    private let then: (LockContender, _ revision: UInt64) -> Void
    private var contender: LockContender
    private var holdsLock = false
    private var call: Call { queue.call }

    init(_ queue: LockQueue, lease: UInt64, value: Bytes?, then: @escaping (LockContender, UInt64) -> Void) {
        (self.queue, self.then, contender) = (queue, then, LockContender(prefix: queue.prefix, lease: lease, value: value))
    }

    func enter() {
        // A late write would take the client's place in the queue from a newer call.
        guard !call.isClosed, call.store.loop.now < call.deadline else { return call.fail(.behind) }
        let waiter = Requests.Waiter.answer(call) { [self] answer in
            if case .failed(let failure) = answer.result, contender.entersAgain(after: failure) { return enter() }
            guard let outcome = call.value(of: answer.result.outcome) else { return }
            if case .failed(let failure) = outcome.result { return call.fail(failure) }
            contender.noteEntered(outcome)
            call.whenEnded { [self] in if !holdsLock { Self.submit(contender.leaving, to: call.store) } }
            if contender.wasFree { grant(at: outcome.revision) } else { awaitTurn() }
        }
        call.store.requests.submit(.write(contender.entering), for: call, waiter)
    }

    private func awaitTurn() {
        guard !call.isClosed else { return }
        queue.look { [contender] in
            contender.turn(among: $0)
        } then: { [self] turn, revision in
            switch turn {
            case .expired: call.fail(Status(.unknown, "mutex: session is expired"))
            case .waits(let request): queue.awaitChanges(of: request, after: revision) { _ in self.awaitTurn() }
            case .holds: grant(at: revision)
            }
        }
    }

    private func grant(at revision: UInt64) {
        guard !call.isClosed else { return }
        holdsLock = true
        then(contender, revision)
    }

    private static func submit(_ leaving: Command, to store: Store, tries: UInt64 = 1) {
        store.requests.submitAsMember(.write(leaving)) { request in
            (request.command, request.isUrgent) = (leaving, true)
        } then: { answer in
            guard case .failed = answer.result, !store.isStopping, let pause = LockContender.pause(afterLeaving: tries) else { return }
            OneShot(store.loop).start(after: pause) { submit(leaving, to: store, tries: tries + 1) }
        }
    }
}
