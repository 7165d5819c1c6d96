import Base
import Consensus
import Keyspace
import Node
import Replica

/// The course of an `Ailment`.
struct Patient {
    var member: Machine?
    /// At the onset.
    var term: Term = 0
    /// When a member last became leader.
    var electedAt: UInt64 = 0
}

extension World {
    /// A healthy cluster needs up to 5 ms, and a slow disk at least 100.
    private static var longestOperation: UInt64 { 15_000_000 }
    /// The most bytes that a lossy link carries in one message.
    private static var largestMessage: Int { 400 }
    /// How long a lagging follower needs for each long entry.
    static var laggingLongEntry: Interval { .seconds(1) }

    /// Four times a second, from the onset to the calm.
    func follow(_ ailment: Ailment) {
        guard !isCalm else { return cure() }
        queue.add(.ailment, at: now + 250_000_000)
        checkVerdicts()
        guard let leader = members.first(where: { $0.last.role == .leader }) else { return }
        guard let sick = patient.member else { return begin(ailment, under: leader) }
        let elapsed = Interval(nanoseconds: now - Ailment.onset)
        for member in members where elapsed > .seconds(5) {
            let isUnready = member.process?.node.replica.cannotStore == true
            if isUnready != (member.hangs > 0) { report("readiness", member, isUnready ? "is not ready" : "is ready with a hung disk") }
        }
        let named = leader.process?.node.replica.slowMembers.map(\.member) ?? []
        if named.contains(where: { $0 != sick.id || ailment == .allDisksSlow }) { report("slow-member", leader, "blames the wrong member") }
        switch ailment {
        case .slowLeader, .hungLeader, .starvedLeader:
            if leader === sick, elapsed > .seconds(15) { report("slow-member", sick, "still leads") }
        case .slowFollower, .hungFollower, .allDisksSlow:
            if leader.last.term != patient.term { report("slow-member", "leadership moved for nothing") }
            if ailment != .allDisksSlow, named.isEmpty, elapsed > .seconds(7) { report("slow-member", leader, "names nobody") }
        case .restlessLeaders:
            if now > patient.electedAt + 1_200_000_000 { ask(leader, toHandOverTo: leader.number % members.count + 1) }
            demandEndOfSilentLeases()
        case .lossyLeader:
            writeLargeValue(through: members[sick.number % members.count])
            if leader === sick, elapsed > .seconds(13) { report("lossy-link", sick, "still leads") }
        case .lossyFollower:
            writeLargeValue(through: sick)
            if leader.last.term != patient.term { report("lossy-link", "leadership moved for nothing") }
            if sick.process?.node.lossyLinks.isEmpty == true, elapsed > .seconds(10) { report("lossy-link", sick, "names no link") }
        case .laggingFollower:
            burden(sick, withLongEntryOf: leader)
            if sick.process?.node.whyNotReady == nil, elapsed > .seconds(8) { report("readiness", sick, "is ready, and far behind") }
        case .distance:
            if leader.last.term != patient.term { report("latency", "leadership moved for nothing") }
        }
    }

    private func writeLargeValue(through member: Machine) {
        let value = Bytes(utf8: String(repeating: "v", count: Self.largestMessage + 1))
        let write = Command.single(.set(key: "p", value: .data(value))).encode()
        ask(member, .write(write, session: 0, sequence: 0), for: .nobody, until: member.clock.instant(at: now) + .seconds(1))
    }

    /// A read may wait for one long entry, and for `leaderWait` before and after it.
    private func burden(_ follower: Machine, withLongEntryOf leader: Machine) {
        guard leader.last.featureLevel >= .quotas else { return ask(leader, .finalizeUpgrade, for: .nobody) }
        let deletion = Command.single(.deleteRange(.prefix("b"), wantsBefore: false)).encode()
        let write = Request.Body.write(deletion, session: 0, sequence: 0).allowing(LongEntry.allowance)
        if !leader.hasLongEntry { ask(leader, write, for: .nobody) }
        var isAnswered = false
        ask(follower, .read(.single(.ping), .linearizable), for: .closure { _ in isAnswered = true })
        later(Self.laggingLongEntry + plan.replicaLimits.leaderWait * 3) { [unowned self] in
            if !isAnswered { report("latency", follower, "holds a read while one long entry follows another") }
        }
    }

    private func begin(_ ailment: Ailment, under leader: Machine) {
        let isOfFollower = [.slowFollower, .hungFollower, .lossyFollower, .laggingFollower].contains(ailment)
        let sick = isOfFollower ? members[leader.number % members.count] : leader
        (patient.member, patient.term) = (sick, leader.last.term)
        note(sick.number, turningPoint: true, "ailment: \(words(of: ailment))")
        let delay = Interval.milliseconds(100 + networkDice.next(below: 300))
        switch ailment {
        case .slowLeader, .slowFollower: sick.syncDelay = delay
        case .hungLeader, .hungFollower: (sick.hangs, sick.hangsSince) = (1, now)
        case .starvedLeader: sick.processorDelay = delay / 8
        case .allDisksSlow: for member in members { member.syncDelay = delay / 2 }
        case .lossyLeader, .lossyFollower:
            for other in members where other !== sick {
                let link = isOfFollower ? Link(from: sick.number, to: other.number) : Link(from: other.number, to: sick.number)
                faults.append(.losesLarge(link, above: Self.largestMessage, lasting: plan.storm))
                begin(fault: faults.count - 1)
            }
        case .distance: placeFarApart(leader: leader)
        case .restlessLeaders, .laggingFollower: break
        }
    }

    private func cure() {
        if plan.ailment == .distance { setAllDelays(to: .zero) }
        for member in members {
            (member.syncDelay, member.processorDelay, member.hangs) = (.zero, .zero, 0)
            releaseDisk(member)
        }
    }

    /// A member answers, with any outcome. An operation that met a change of leader may take two heartbeats longer.
    func checkLatency(since began: UInt64, of number: Int) {
        guard let ailment = plan.ailment, [.slowLeader, .slowFollower, .hungLeader, .hungFollower].contains(ailment), began > Ailment.onset
        else {
            return
        }
        let grace = 2 * plan.parameters.heartbeatInterval.nanoseconds
        guard now - began > Self.longestOperation + (began < patient.electedAt + grace ? grace : 0) else { return }
        report("latency", "operation \(number) took \((now - began) / 1_000_000) ms, although a quorum is healthy")
    }

    private func demandEndOfSilentLeases() {
        for holder in holders where holder.attached > 0 && !holder.isAsking {
            // With a recorded end, only the last leader's grace is added.
            let longestMs = holder.age == nil ? 3 * holder.ttlMs + 2_000 : holder.ttlMs + 1_000
            guard let lastKept = holder.lastKept, now > lastKept + longestMs * 1_000_000 else { continue }
            report("lease-keys", "lease \(holder.lease) outlives its leaders, although nobody renews it")
        }
    }
}
