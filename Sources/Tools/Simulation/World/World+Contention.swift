@_spi(Sabotage) import Base
import Keyspace
import Node
@_spi(Sabotage) import Replica
@_spi(Sabotage) import Watch

/// The state of a client that takes the lock with `Lease.Contend`.
struct Contention {
    enum Phase {
        case idle
        /// Its request has no response yet.
        case unanswered
        /// It has given that request up, and must keep a late attempt from taking effect.
        case withdrawing
        case queued
        /// It deletes its key, or revokes its lease.
        case leaving
    }

    var phase = Phase.idle
    var session: Session?
    /// Its recent keys, each with the last revision that may have created it.
    var settled: [(key: Bytes, revision: UInt64)] = []
}

// The network loses and delays this client's requests, and loses its responses. The members act as in `Locks.contend` and `Locks.withdraw`.
extension World {
    func contend(_ contender: Contender, at member: Machine) {
        for (key, revision) in contender.contention.settled where oracle.lockQueue.creation(of: key) ?? 0 > revision {
            report("lock", member, "\(key) joins the queue after revision \(revision), when its request was answered or withdrawn")
        }
        contender.member = member.number
        guard contender.contention.session != nil || contender.contention.phase != .idle else {
            return ask(.openSession(sessionLimits), .contend, for: contender)
        }
        if exchange(&contender.holdsLock, with: false) { contender.contention.phase = .leaving }
        if contender.contention.phase == .idle { beginContention(contender) }
        guard let lock = contender.lock else { return }
        switch contender.contention.phase {
        case .unanswered where contender.dice.oneIn(4):
            contender.contention.phase = .withdrawing
            fallthrough
        case .withdrawing:
            ask(inSession(LockContender.withdrawing, of: contender), .contend, for: contender)
        case .unanswered, .idle:
            send(inSession(lock.entering(withNewLease: 3_600_000), of: contender), for: contender, to: member)
        case .queued:
            contender.isNewcomer = true
            look(for: contender)
        case .leaving:
            let release = Request.Body.write(Command.single(.delete(key: lock.key)).encode(), session: 0, sequence: 0)
            ask(contender.dice.oneIn(2) ? release : .revokeLease(lock.lease), .contend, for: contender)
        }
    }

    private func beginContention(_ contender: Contender) {
        var lock = LockContender(prefix: Self.lockPrefix, lease: 1 + contender.dice.next(below: 1 << 52), value: nil, keepsPlace: true)
        lock.sabotage = plan.replicaLimits.sabotage
        contender.lock = lock
        contender.contention.session?.sequence += 1
        contender.contention.phase = .unanswered
    }

    private func inSession(_ command: Command, of contender: Contender) -> Request.Body {
        let session = plan.replicaLimits.sabotage == .lateContenderQueues ? nil : contender.contention.session
        return .write(command.encode(), session: session?.id ?? 0, sequence: session?.sequence ?? 0)
    }

    private func send(_ body: Request.Body, for contender: Contender, to member: Machine) {
        func deliver(to member: Machine) {
            if member.isUp, member.process != nil { ask(member, body, for: .nobody, until: member.clock.instant(at: now) + .seconds(2)) }
        }
        if contender.dice.oneIn(2) {
            let other = members[anyone(&contender.dice) - 1]
            later(.milliseconds(contender.dice.next(below: 6_000)), on: other) { deliver(to: other) }
        }
        switch contender.dice.next(below: 6) {
        case 0: endCall(of: contender)
        case 1:
            deliver(to: member)
            endCall(of: contender)
        default: ask(body, .contend, for: contender)
        }
    }

    func advance(_ contender: Contender, by outcome: Outcome, _ member: Machine) {
        switch (contender.contention.phase, outcome.result) {
        case (.idle, .session(let id)):
            contender.contention.session = Session(id: id)
        case (.unanswered, .transaction(_, succeeded: true)):
            contender.lock.update { $0.noteEntered(outcome) }
            settle(contender, at: outcome.revision, next: .queued)
            if contender.lock?.wasFree == true { return grant(contender, at: outcome.revision, member) }
        case (.unanswered, _), (.withdrawing, _):
            if case .failed = outcome.result { contender.contention.session = nil }
            settle(contender, at: outcome.revision, next: .leaving)
        default:
            contender.contention.phase = .idle
        }
        endCall(of: contender)
    }

    private func settle(_ contender: Contender, at revision: UInt64, next phase: Contention.Phase) {
        guard let key = contender.lock?.key else { return }
        contender.contention.settled = contender.contention.settled.suffix(15) + [(key, revision)]
        contender.contention.phase = phase
    }
}
