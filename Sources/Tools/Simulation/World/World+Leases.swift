import Base
import Consensus
import Keyspace
import Node
import Replica

import enum Keyspace.Operation

// Clients that hold leases.
extension World {
    /// A holder does what is next: it takes a lease, attaches its keys, keeps them alive for a while, and lets them go.
    func act(holder number: Int) {
        guard !holders[number].isAsking else { return }
        let holder = holders[number]
        if plan.workload.abandonsKeys, holder.age != nil, holder.end == nil { return }
        if holder.lease == 0 || holder.end != nil {
            holders[number].take()
            holders[number].beats = Int(sideDice.next(below: 8))
            let own = Operation.setLeased(key: holder.keys[0], value: .data("v"), lease: .own(ttlMs: holder.ttlMs))
            ask(holder.hasOwnLease ? write([own]) : .grantLease(ttlMs: holder.ttlMs), for: number)
        } else if holder.attached < holder.keys.count, !holder.hasOwnLease {
            ask(write(holder.keys.map { .setLeased(key: $0, value: .data("v"), lease: .granted(id: holder.lease)) }), for: number)
        } else if holder.beats > 0 {
            // One holder renews too late, when only changes of leader have kept its lease, and the log has a checkpoint.
            if plan.ailment != nil, number == 1, now < (holder.lastKept ?? 0) + holder.ttlMs * 1_400_000 { return }
            holders[number].beats -= 1
            holders[number].age = nil
            ask(.lease(.keepAlive(holder.lease)), for: number)
        } else if sideDice.next(below: 6) == 0, plan.ailment == nil {
            holders[number].isRevoked = true
            ask(.revokeLease(holder.lease), for: number)
        }
    }

    private func write(_ operations: [Operation]) -> Request.Body {
        .write(Command.transaction(Transaction(operations)).encode(), session: 0, sequence: 0)
    }

    private func ask(_ body: Request.Body, for number: Int) {
        let member = members[anyone(&sideDice) - 1]
        guard member.isUp, member.process != nil else { return }
        holders[number].isAsking = true
        let waiter = Waiter.holder(number, asked: now, leapt: leapt)
        ask(member, body, for: waiter, until: member.clock.instant(at: now) + .seconds(1))
    }

    func give(_ result: Answer.Result, toHolder number: Int, asked: UInt64, leapt before: UInt64, of member: Machine) {
        note(member.number, "answers holder \(number), who has lease \(holders[number].lease): \(result.text)")
        guard case .outcome(let outcome) = result, !outcome.isOutOfSpace else { return holders[number].lose() }
        holders[number].isAsking = false
        var complaint: String?
        switch outcome.result {
        case .lease(let lease) where lease.ttlMs > 0:
            if holders[number].lease == 0 { holders[number].take(lease: lease.id) }
            complaint = holders[number].hear(asked: asked, leapt: before, now: now)
        case .transaction where holders[number].hasOwnLease:
            complaint = holders[number].hear(asked: asked, leapt: before, now: now)
        case .lease, .failed:
            if holders[number].isEarly(now, leapt: leapt) { complaint = "says too early that lease \(holders[number].lease) is over" }
            if holders[number].attached == 0 { holders[number].take() }
        default: break
        }
        if let complaint { report("lease-keys", member, complaint) }
    }

    /// An entry is applied for the first time.
    func followLeases(_ entry: StepRecord.Applied, _ changes: ArraySlice<DigestedChange>, _ member: Machine) {
        let appended = oracle.appended(Int(entry.index.rawValue), entry.term.rawValue) ?? (now, false)
        let interval = appended.at - min(appended.at, exchange(&lastAppendedAt, with: appended.at))
        for number in holders.indices { holders[number].grow(by: entry.term.rawValue == reign.term ? interval : nil) }
        // While commits stall, the leader may reach its limit of uncommitted entries.
        if entry.term.rawValue != reign.term || now > appended.at + 500_000_000 { reign = (entry.term.rawValue, now) }
        for change in changes where change.key.count == 3 && change.key[0] == UInt8(ascii: "s") {
            let number = Int(change.key[1] - UInt8(ascii: "0"))
            if let complaint = holders[number].follow(change, entry.revision, leapt: leapt, now: now) {
                report("lease-keys", member, complaint)
            }
            let isNewLease = change.lease != 0 && change.lease != change.leaseBefore
            if isNewLease, holders[number].hasOwnLease, member.last.featureLevel >= .leaseEnds { holders[number].age = (0, 0) }
        }
        // A leader that stood still does all at once when it goes on. Its lease timers start when it has applied an entry of its
        // own term, which a backlog of long entries can delay.
        let leader = oracle.leaders[reign.term].map { members[$0 - 1] }
        let started = leader.map { $0.appliedTerm.term < reign.term ? now : $0.appliedTerm.since } ?? 0
        let since = max(reign.since, leader?.resumedAt ?? 0, started)
        let grace = plan.mixesTimeouts ? .seconds(1) : plan.parameters.electionTimeout.upperBound
        // A leader that could not append proposes the end again after 100 ms, and a client's write may come first.
        for holder in holders where appended.isCommand && appended.at > leaderBlockedAt + 250_000_000 {
            let remainder = holder.latestEndOfRemainder(reign: since, grace: grace)
            guard let end = remainder ?? holder.latestEnd(reign: since), appended.at > end else { continue }
            let late = "\((appended.at - end) / 1_000_000) ms later than the leader should have ended it"
            report("lease-keys", "lease \(holder.lease) still has keys \(late)")
        }
    }
}
