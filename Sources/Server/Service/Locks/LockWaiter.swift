import Admission
import Base
import EventLoop
import GRPC
import Keyspace
import Node
import Replica
import Watch

/// Carries out the reads and writes of a `LockContender`.
final class LockWaiter {
    private let queue: LockQueue
    private let then: (LockContender, _ revision: UInt64) -> Void
    private let onWait: ((LockContender, _ revision: UInt64, _ obstacle: KeyEntry?) -> Void)?
    private var contender: LockContender
    private var holdsLock = false
    private var call: Call { queue.call }

    /// With `onWait`, the waiter looks at the queue in each progress interval, and reports that it still waits.
    init(
        _ queue: LockQueue, _ contender: LockContender, onWait: ((LockContender, UInt64, KeyEntry?) -> Void)? = nil,
        then: @escaping (LockContender, UInt64) -> Void
    ) {
        self.queue = queue
        self.contender = contender
        self.onWait = onWait
        self.then = then
    }

    func enter() {
        // A late write would take the client's place in the queue from a newer call.
        guard !call.isClosed, call.store.loop.now < call.deadline else { return call.fail(.behind) }
        let waiter = Requests.Waiter.answer(call) { [self] answer in
            if case .failed(let failure) = answer.result, contender.entersAgain(after: failure) { return enter() }
            guard let outcome = call.value(of: answer.result.outcome) else { return }
            if case .failed(let failure) = outcome.result { return call.fail(failure) }
            contender.noteEntered(outcome)
            call.whenEnded { [self] in if !holdsLock, !contender.keepsPlace { Self.submit(contender.leaving, to: call.store) } }
            if contender.wasFree { grant(at: outcome.revision) } else { awaitTurn(isNewcomer: true) }
        }
        call.store.requests.submit(.write(contender.entering), for: call, waiter)
    }

    /// Waits with a key that is in the queue already.
    func resume(token: UInt64) {
        contender.noteEntered(token: token)
        awaitTurn(isNewcomer: true)
    }

    private func awaitTurn(isNewcomer: Bool = false) {
        queue.look { [contender] in
            contender.turn(among: $0)
        } indexed: { [contender] in
            contender.turn(by: &$0, isNewcomer: isNewcomer, in: $1)
        } then: { [self] turn, revision in
            switch turn {
            case .expired where contender.keepsPlace:
                call.fail(Failure(.notFound, "the waiter's key \(contender.key.brief) was deleted, or its lease has ended: queue again"))
            case .expired: call.fail(Status(.unknown, "mutex: session is expired"))
            case .waits(let request, let obstacle):
                let limit = onWait == nil ? nil : call.store.engine.node.replica.limits.watch.progressInterval
                queue.awaitChanges(of: request, after: revision, limit: limit) { _ in self.awaitTurn() }
                // A client that does not read needs no more reports.
                if call.exchange.isWritable { onWait?(contender, revision, obstacle) }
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
