import Base
import Consensus
import LogFormat
import Node
import Replica
import Storage

/// A `Fetch` on its way, over a connection of its own.
struct FetchCall {
    let fetch: Fetch
    /// A repair's; nil for a running member's survey.
    let call: CallID?
    let from: Int
    let incarnation: UInt32
    let to: Int
    /// Set when it is on its way back.
    var isAnswered = false
    var answer: Fetched?
}

// Members that repair their disks, and the calls by which members ask about each other's disks.
extension World {
    /// A start found damage.
    func beginRepair(_ member: SimulatedMember, _ failure: RecoveryFailure) {
        do {
            member.repair = try Repair(
                failure, in: member.disk, storageLimits: plan.storageLimits, limits: plan.nodeLimits, now: member.clock.instant(at: now))
        } catch {
            guard oracle.mayBeLost.contains(member.number) else { return report("repair", member, "cannot repair: \(error)") }
            return stayOut(member, "\(error)")
        }
        note(member.number, turningPoint: true, "repairs: \(failure.summary)")
        member.hasRepaired = true
        member.life = .running
        continueRepair(member)
    }

    func continueRepair(_ member: SimulatedMember) {
        for question in member.repair?.questions(now: member.clock.instant(at: now)) ?? [] {
            fetch(question.fetch, call: question.call, from: member, to: question.peer.id)
        }
        guard let result = member.repair?.result else {
            member.armedFor = now + 50_000_000
            return queue.add(.timer, at: member.armedFor, member: member.number, incarnation: member.incarnation)
        }
        note(member.number, turningPoint: true, "ends its repair: \(result)")
        end(member, resets: true)
        switch result {
        case .success:
            statistics.repairs += 1
            start(member, isRepaired: true)
        case .failure(.disk): failDisk(member)
        case .failure(let failure): report("repair", member, "gives up though nothing is lost: \(failure)")
        }
    }

    /// A repaired member has every committed entry that it had, and takes no other entry for committed.
    func judgeRepair(_ terms: [UInt64], _ recovered: borrowing Recovered, of member: SimulatedMember) {
        member.hasRepaired = false
        let known = Int(recovered.committed.rawValue)
        // It may have acknowledged an entry of an earlier term that was committed later, without it.
        for (place, term) in oracle.committed.enumerated()
        where place < known || member.durable.holds(place + 1, term) && oracle.committedIn[place] == term {
            guard place < terms.count, terms[place] == term || terms[place] == DurableState.covered else {
                return report("repair", member, "is repaired and lacks entry \(place + 1) of term \(term), which is committed")
            }
        }
        if recovered.hardState.term > member.durable.hardState.term { member.durable.hardState = recovered.hardState }
    }

    // MARK: Calls

    func fetch(_ fetch: Fetch, call: CallID?, from member: SimulatedMember, to other: MemberID) {
        let number = fetches.add(
            FetchCall(fetch: fetch, call: call, from: member.number, incarnation: member.incarnation, to: Int(other.rawValue)))
        queue.add(.fetch, at: now + 200_000 + fetchDice.next(below: 2_000_000), number: number)
    }

    /// A call arrives, or its answer.
    func fetchArrives(_ number: Int) {
        let call = fetches.take(number)
        let (member, other) = (members[call.from - 1], members[call.to - 1])
        guard member.incarnation == call.incarnation, member.isUp else { return }
        guard !call.isAnswered else {
            return member.isPaused ? answer(call, call.answer, after: .milliseconds(100)) : give(call, to: member)
        }
        let isCut = wires[connection(of: call.from, to: call.to)].cuts + wires[connection(of: call.to, to: call.from)].cuts > 0
        if isCut || other.isPaused { return answer(call, nil, after: .milliseconds(500)) }
        guard other.process != nil else { return answer(call, try? other.repair?.answer(call.fetch)) }
        other.input.turn.fetches.append((other.fetches.add(call), call.fetch))
        wake(other)
    }

    func answer(_ call: FetchCall, _ answer: Fetched?, after pause: Interval = .zero) {
        var call = call
        (call.isAnswered, call.answer) = (true, answer)
        queue.add(.fetch, at: now + pause.nanoseconds + 200_000 + fetchDice.next(below: 2_000_000), number: fetches.add(call))
    }

    private func give(_ call: FetchCall, to member: SimulatedMember) {
        if let number = call.call {
            member.repair?.heard(call.answer, to: number, now: member.clock.instant(at: now))
            if let obstacle = member.repair?.obstacle { note(member.number, obstacle) }
            continueRepair(member)
        } else if case .holdings(let holdings) = call.answer {
            hear(.surveyed(MemberID(UInt64(call.to)), holdings), member)
        }
    }
}
