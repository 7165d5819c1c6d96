import Base
import Consensus
import LogFormat
import Node
import Replica
import Start

/// The operator of an `Installation`. It repeats each step until the committed configuration shows the result.
struct Installer {
    struct Step {
        let text: String
        /// True when the step is done.
        let attempt: () -> Bool

        init(_ text: String, _ attempt: @escaping () -> Bool) { (self.text, self.attempt) = (text, attempt) }

        static func once(_ text: String, _ action: @escaping () -> Void) -> Step {
            Step(text) {
                action()
                return true
            }
        }
    }

    var steps: [Step] = []
    /// Once the storm is over, the first step must be done by then.
    var deadline = Instant.never
    /// Machines whose start was refused, and disks whose removal was asked for.
    var refused: [Int] = []
    var dismissed: [MemberID] = []
    /// Machines that were scaled away.
    var retired: [Int] = []
    var isFinished = false
    var hasArchive = false
}

extension Installation {
    typealias Step = Installer.Step
    var members: Configuration { register.committed.configuration }
    var enlisted: [Machine] { machines.filter { members[name: $0.name] != nil } }

    func operate() {
        removeLateApplicants()
        if installer.steps.isEmpty, kind == .mishandled { installer.steps = nextEpisode() }
        if installer.steps.isEmpty, isAutomatic { installer.steps = isStormy ? nextMishap() : automaticFinale() }
        if installer.steps.isEmpty { installer.steps = isStormy ? nextErrand() : finale() }
        guard let step = installer.steps.first else { return }
        let isDone = step.attempt()
        if isDone || isStormy { installer.deadline = now + .seconds(15) }
        if isDone {
            if step.text != "wait" { note(nil, "done: \(step.text)") }
            installer.steps.removeFirst()
        } else if now > installer.deadline {
            report("liveness", "the installer cannot \(step.text)")
        }
    }

    /// Asks a member that takes itself for the leader.
    func askLeader(_ body: Request.Body) {
        let leaders = machines.filter { $0.process?.node.replica.role == .leader && $0.process?.node.identity.cluster == register.cluster }
        guard let leader = leaders.randomly(&dice) else { return }
        if case .changeMembers(.listed(let change)) = body, leader.process?.node.quorumRisk(of: change, settleTime: .zero, now: now) != nil
        {
            return
        }
        submit(body, to: leader)
    }

    func submit(_ body: Request.Body, to machine: Machine, then: @escaping (Answer) -> Void = { _ in }) {
        machine.input.turn.requests.append(
            Request(id: RequestID(machine.waiters.add(then)), deadline: now + .milliseconds(300), body: body))
        wake(machine)
    }

    private func ask(_ change: ListedChange, unless isDone: Bool) -> Bool {
        if !isDone { askLeader(.changeMembers(.listed(change))) }
        return isDone
    }

    // MARK: Errands

    private func nextErrand() -> [Step] {
        guard let machine = enlisted.randomly(&dice), let member = members[name: machine.name] else { return [pause(0)] }
        // The cluster must be able to do without this machine, and the others must know the cluster.
        let isSpare =
            members.voters.count >= 3 && members.reservations.isEmpty
            && enlisted.allSatisfy { $0.durableIndex >= register.committed.index.next }
        switch dice.next(below: isSpare ? 5 : 1) {
        case 1, 2: return replacement(of: member, on: machine)
        case 3: return move(member, on: machine)
        case 4: return departure(of: member, on: machine)
        default: return members.members.count < 5 && (members.voters.count < 3 || oneIn(5)) ? addition(of: addMachine()) : [pause(0)]
        }
    }

    func pause(_ ticks: UInt64) -> Step {
        var left = ticks + 1
        return Step("wait") {
            left -= 1
            return left == 0
        }
    }

    private func addition(of machine: Machine) -> [Step] {
        let place = Configuration.Reservation(id: MemberID(dice.next() | 1), peerURLs: [machine.url], isLearner: oneIn(2))
        if place.isLearner { register.learners.append(place.id) }
        return [
            Step("add \(machine.name)") { [unowned self] in
                ask(.reserve(place, maxLearners: 1), unless: members[reserved: place.id] != nil || members[listed: place.id] != nil)
            },
            .once("start \(machine.name)") { [unowned self] in
                machine.stop()
                (machine.others, machine.token) = (enlisted.filter { $0 !== machine }.map(\.listing), nil)
                enable(machine)
            },
            Step("see the name of \(machine.name)") { [unowned self] in members[listed: place.id] != nil },
            Step("get a vote for \(machine.name)") { [unowned self] in
                let votes = members[listed: place.id]?.isVoter == true
                guard place.isLearner else { return votes }
                register.promotions[place.id] = register.promotions[place.id] ?? register.commitIndex
                return ask(.promote(place.id), unless: votes)
            },
        ]
    }

    func removal(of member: Configuration.Member) -> Step {
        installer.dismissed.append(member.id)
        return Step("remove \(member.name)") { [unowned self] in
            ask(.remove(member.listedID, isForced: false), unless: members[member.id] == nil)
        }
    }

    /// The wiped machine keeps starting with its old flags until its name and URL are added again.
    private func replacement(of member: Configuration.Member, on machine: Machine) -> [Step] {
        note(machine, "loses its disk")
        machine.wipe()
        // A lone founder is a majority of its own list, so nothing would stop it from founding another cluster.
        if !machine.others.isEmpty { enable(machine) }
        return [pause(dice.next(below: 25)), removal(of: member)] + addition(of: machine)
    }

    private func move(_ member: Configuration.Member, on machine: Machine) -> [Step] {
        machine.stop()
        machine.port += 1
        return [
            Step("move \(machine.name) while it is stopped") { [unowned self] in
                ask(.move(member.listedID, peerURLs: [machine.url]), unless: members[member.id]?.endpoint == machine.url)
            },
            .once("start \(machine.name)") { [unowned self] in enable(machine) },
        ]
    }

    private func departure(of member: Configuration.Member, on machine: Machine) -> [Step] {
        if oneIn(2) { machine.stop() }
        return [
            removal(of: member),
            .once("start \(machine.name)") { [unowned self] in
                if !machine.isEnabled { machine.stop() }
                enable(machine)
            },
            Step("see \(machine.name) exit") { !machine.isEnabled },
        ]
    }

    // MARK: After the storm

    func agreement() -> Step {
        var target: Index?
        return Step("see every member listed, and applying new writes") { [unowned self] in
            let needed = target ?? register.commitIndex.next
            target = needed
            return !enlisted.isEmpty && members.reservations.isEmpty
                && enlisted.allSatisfy { $0.process?.node.isListed == true && $0.process?.node.replica.appliedIndex ?? 0 >= needed }
        }
    }

    private func finale() -> [Step] {
        [
            agreement(),
            .once("choose a survivor") { [unowned self] in if let survivor = enlisted.randomly(&dice) { planDisaster(around: survivor) } },
        ]
    }

    /// The other members either lose their disks and must not found a second cluster, or run on and must not disturb the new one.
    private func planDisaster(around survivor: Machine) {
        var steps: [Step] = []
        let lost = oneIn(2) ? enlisted.filter { $0 !== survivor && $0.others.contains(survivor.listing) } : []
        installer.refused = []
        for machine in lost { machine.wipe() }
        for machine in lost { enable(machine) }
        steps.append(Step("see the wiped members refused") { [unowned self] in lost.map(\.number).allSatisfy(installer.refused.contains) })
        let force = Step.once("start \(survivor.name) with --force-new-cluster") { [unowned self] in
            for machine in lost { machine.stop() }
            survivor.force = .always
            crash(survivor)
        }
        let alone = Step("see \(survivor.name) lead alone") { [unowned self] in survivor.isUp && members.members.count == 1 }
        steps += [force, alone, force, agreement(), .once("drop the flag") { survivor.force = nil }]
        steps += addition(of: lost.first ?? addMachine())
        installer.steps += steps + [agreement(), .once("finish") { [unowned self] in installer.isFinished = true }]
    }
}
