import Archive
import Base
import Consensus
import LogFormat
import Node
import Replica
import Start

// Carries out the orders of `Start`, as the daemon's `StartRunner` and `Startup` do.
extension Fleet {
    func start(_ member: Machine) {
        guard member.life == .down, member.isEnabled else { return }
        // What a machine without power left open ends with the first word of its successor.
        for number in connections.indices where connections[number].to == member.number { breakConnection(number) }
        member.boot(Start(settings(of: member), seed: member.dice.next()), at: now)
        poll(member)
    }

    func restart(_ member: Machine, after pause: Interval) {
        queue.add(.start, at: now + pause.nanoseconds, member: member.number, incarnation: member.incarnation)
    }

    private func poll(_ member: Machine) {
        let isIdle = member.process?.node.replica.leader != nil && !member.flags.isAutomatic
        let pause: UInt64 = isIdle ? 1_000 : member.process != nil ? 250 : member.start?.obstacle == nil ? 25 : 100
        later(.milliseconds(pause), on: member) { self.poll(member) }
        advanceStart(of: member)
        advanceRepair(of: member)
    }

    func advanceStart(of member: Machine, _ event: StartEvent? = nil) {
        for order in member.stepStart(event, at: now) { obey(order, of: member) }
        guard let verdict = member.start?.verdict else { return }
        review(verdict, of: member)
        if let broken = member.start?.brokenInvariant { report("invariant", "the start of n\(member.number): \(broken)") }
        guard member.isUp else { return }
        switch verdict {
        case .wait, .hold, .refuse, .fail: break
        case .run:
            guard let process = member.runLoadedNode() else { return }
            let cluster = process.node.identity.cluster
            let last = process.node.replica.logEnds.last
            note(
                member.number, turningPoint: true,
                "runs in cluster \(cluster), with term \(process.node.replica.term) and its log through \(last)")
            advanceStart(of: member)
            if member.isUp { arm(member, process) }
        case .startOver(let parting):
            note(member.number, turningPoint: true, parting.reason)
            end(member, resets: true)
            member.volume.leave(parting)
            restart(member, after: .milliseconds(20))
        }
    }

    private func obey(_ order: StartOrder, of member: Machine) {
        switch order {
        case .work(let work): later(.microseconds(200), on: member) { self.attempt(work, on: member) }
        case .greet(let call, let hello): greet(call.endpoint, hello, from: member) { self.advanceStart(of: member, .answered(call, $0)) }
        case .resolve: later(.milliseconds(2), on: member) { self.advanceStart(of: member, .resolved(self.addressesOfGroup())) }
        case .list(let question):
            guard let answer = sharedArchive.map(question.run) else { return }
            later(answer.hasFailed && callsHang ? .seconds(5) : .milliseconds(10), on: member) {
                self.advanceStart(of: member, .listed(answer))
            }
        case .repair:
            note(member.number, turningPoint: true, "begins its repair")
            member.isRepairOrdered = true
        case .report(.warning(let text)): note(member.number, turningPoint: true, "warns: \(text)")
        case .report: break
        }
    }

    private func advanceRepair(of member: Machine) {
        guard member.isRepairOrdered else { return }
        for question in member.repair?.questions(now: member.clock.instant(at: now)) ?? [] {
            fetch(question.fetch, from: member, to: question.peer.id, at: member.start?.endpoint(of: question.peer) ?? "") { [self] in
                member.repair?.heard($0, to: question.call, now: member.clock.instant(at: now))
                if let obstacle = member.repair?.obstacle { note(member.number, obstacle) }
                advanceRepair(of: member)
            }
        }
        if let isStuck = member.repair?.isStuck, exchange(&member.isRepairStuck, with: isStuck) != isStuck {
            advanceStart(of: member, .repairing(isStuck: isStuck))
        }
        guard let result = member.repair?.result else { return }
        note(member.number, turningPoint: true, "ends its repair: \(result.text)")
        member.isRepairOrdered = false
        if case .failure(let failure) = result { return advanceStart(of: member, .repaired(failure)) }
        member.repair = nil
        statistics.repairs = statistics.repairs + 1
        advanceStart(of: member, .repaired(nil))
    }
}
