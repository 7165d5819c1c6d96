import Base
import Consensus
import Keyspace
import LogFormat
import Node
import Replica
import Storage

/// A call to whoever answers at an address, over a connection of its own.
struct StrangerCall {
    enum Purpose {
        /// Hello: a leader asks a newcomer.
        case introduction(CallID)
        /// Hello: a member that looks for its cluster asks, by place among its contacts.
        case bootstrap(Int)
        /// AddServer: a newcomer asks for itself.
        case enrolment(Enrolment.Request)
    }

    let purpose: Purpose
    let from: Int
    let incarnation: UInt32
    /// Nobody, when the address is nobody's.
    let to: Int?
    var isLost = false
    /// On its way back.
    var answer: Result<Enrolment.Reply, CallFailure>?
}

extension World {
    func call(_ address: String, _ purpose: StrangerCall.Purpose, from member: SimulatedMember) {
        let other = whoever(at: address)
        strangers.append(StrangerCall(purpose: purpose, from: member.number, incarnation: member.incarnation, to: other?.number))
        advance(stranger: strangers.count - 1)
    }

    /// Whoever takes another's place has its address.
    private func whoever(at address: String) -> SimulatedMember? { members.last { $0.address == address && $0.life != .out } }

    private func advance(stranger number: Int, after pause: Interval = .zero) {
        queue.add(.stranger, at: now + pause.nanoseconds + 500_000 + worldRandom.next(below: 5_000_000), number: number)
    }

    /// A call arrives, or its answer.
    func strangerCalls(_ number: Int) {
        let call = strangers[number]
        let member = members[call.from - 1]
        guard member.incarnation == call.incarnation, member.isUp else { return }
        if member.isPaused { return advance(stranger: number, after: .milliseconds(100)) }
        let unanswered = CallFailure("no answer", isUndone: true)
        if call.isLost { return give(.failure(unanswered), call, member) }
        guard let to = call.to, members[to - 1].isUp else { return give(.failure(unanswered), call, member) }
        guard !members[to - 1].isPaused, wires[connection(of: call.from, to: to)].cuts == 0,
            wires[connection(of: to, to: call.from)].cuts == 0
        else {
            // Nothing says so: only the silence tells.
            strangers[number].isLost = true
            return advance(stranger: number, after: .seconds(1))
        }
        let other = members[to - 1]
        guard case .enrolment(let request) = call.purpose else {
            let hello = other.process?.node.hello(to: member.id) ?? other.bootstrap?.hello(to: member.id)
            return give(hello.map { .success($0) } ?? .failure(unanswered), call, member)
        }
        if let answer = call.answer { return hear(.enrolled(answer), member) }
        guard other.process != nil, !clients.haveStopped else { return hear(.enrolled(.failure(unanswered)), member) }
        other.input.newcomers.append(
            Newcomer(
                id: RequestID(other.calls.add(.stranger(number))), deadline: other.clock.instant(at: now) + .milliseconds(1_500),
                name: request.name, address: request.address, isLearner: request.isLearner))
        wake(other)
    }

    private func give(_ hello: Result<Hello, CallFailure>, _ call: StrangerCall, _ member: SimulatedMember) {
        switch call.purpose {
        case .introduction(let number): hear(.introduced(number, hello), member)
        case .bootstrap(let place):
            if let complaint = member.bootstrap?.heard(hello, from: place, now: member.clock.instant(at: now)) {
                note(member.number, complaint)
            }
            search(member)
        case .enrolment: hear(.enrolled(.failure(CallFailure("no answer", isUndone: true))), member)
        }
    }

    /// The answer of the member that was asked to add another.
    func give(_ result: Answer.Result, toStranger number: Int, of member: SimulatedMember) {
        switch result.members {
        case .success: answer(number, .success(.added))
        case .failure(let failure) where failure.reason == .notLeader:
            let view = member.process?.node.replica.view
            answer(number, .success(.notLeader(view?.leader.flatMap { view?.configuration[$0]?.address } ?? "")))
        case .failure(let failure): answer(number, .success(.late(failure.message)))
        }
    }

    func answer(_ number: Int, _ answer: Result<Enrolment.Reply, CallFailure>) {
        strangers[number].answer = answer
        advance(stranger: number)
    }

    // MARK: The first meeting

    /// The founders meet each other; whoever comes later asks a member.
    func findCluster(_ member: SimulatedMember, _ identity: Identity) {
        note(member.number, turningPoint: true, "looks for its cluster")
        member.bootstrap = bootstrap(identity, member)
        search(member)
    }

    private func bootstrap(_ identity: Identity, _ member: SimulatedMember) -> Bootstrap {
        guard let address = HostPort(member.address) else { preconditionFailure("a member has no address") }
        if let other = joinAddress(for: member).flatMap({ HostPort($0) }) { return Bootstrap(identity, at: address, joining: other) }
        return Bootstrap(identity, at: address, with: Founders(configuration).members)
    }

    /// What an operator tells a newcomer at each start: some member that clients know.
    func joinAddress(for member: SimulatedMember) -> String? {
        guard member.isNewcomer else { return nil }
        let others = directory.filter { $0 != member.number }
        return members[(others.isEmpty ? 1 : others[Int(member.dice.next(below: UInt64(others.count)))]) - 1].address
    }

    func search(_ member: SimulatedMember) {
        guard let bootstrap = member.bootstrap else { return }
        switch bootstrap.result {
        case nil:
            for place in member.bootstrap?.questions(now: member.clock.instant(at: now)) ?? [] {
                call(bootstrap.contacts[place].address.description, .bootstrap(place), from: member)
            }
            member.armedFor = now + 10_000_000
            queue.add(.timer, at: member.armedFor, member: member.number, incarnation: member.incarnation)
        case .failure(let refusal):
            // An operator looks into it, and starts it again.
            note(member.number, turningPoint: true, "must not start: \(refusal)")
            end(member, resets: true)
            queue.add(.start, at: now + member.downTime.nanoseconds, member: member.number, incarnation: member.incarnation)
        case .success(let found):
            if !found.configuration.members.isEmpty, found.configuration != configuration {
                return report("first-meeting", member, "begins with \(found.configuration), not with all members")
            }
            remember(found, member)
        }
    }

    /// Now and then a member dies just before or after it has written down which cluster is its own.
    private func remember(_ found: Bootstrap.Found, _ member: SimulatedMember) {
        let fate = plan.groups.contains(.process) ? member.dice.next(below: 16) : 2
        if fate == 0 { return crash(member, .someSectors, down: .milliseconds(50)) }
        do throws(RecoveryFailure) {
            guard case .member(let recovered) = try Storage.recover(from: member.disk, limits: plan.storageLimits) else {
                preconditionFailure("a member's disk became blank")
            }
            let changed = try Storage.rewrite(recovered, in: member.disk, limits: plan.storageLimits) {
                $0.write(token: 1, identity: found.identity)
            }
            if fate == 1 { return crash(member, .someSectors, down: .milliseconds(50)) }
            member.bootstrap = nil
            member.input = NodeInput()
            run(changed, member)
        } catch {
            note(member.number, turningPoint: true, "cannot write down its cluster: \(error)")
            end(member, resets: true)
            failDisk(member)
        }
    }

    /// A blank disk under a name that has voted: whoever answers must keep it out. So it is for good.
    func startBlank(_ member: SimulatedMember) {
        let stranger = Identity(member: MemberID(UInt64(1 << 32 + member.number)), name: member.name)
        var bootstrap = bootstrap(stranger, member)
        for place in bootstrap.contacts.indices {
            guard let process = whoever(at: bootstrap.contacts[place].address.description)?.process else { continue }
            _ = bootstrap.heard(.success(process.node.hello(to: stranger.member)), from: place, now: .zero)
        }
        // Who was alone begins another cluster.
        if !member.isNewcomer, !bootstrap.contacts.isEmpty, case .success = bootstrap.result {
            return report("first-meeting", member, "lost its disk, and would be let in under its old name")
        }
        stayOut(member, "its disk is blank: the others know it under an id that it lost")
    }
}
