import Base
import Consensus
import LogFormat
import Node
import Replica

// A cluster with `--bootstrap auto`. Disks are lost and return, links work one way, and the number of machines changes. The installer only
// ever removes a member, as the Helm chart does before it scales down.
extension Installation {
    /// For each configuration of a leader.
    func checkNewcomers(in configuration: Configuration) {
        for member in configuration.members {
            if register.frozenMembers?.contains(member.id) == false {
                return report("consent", "\(member.name) is replaced without a quorum of the old members")
            }
            guard member.isVoter, let needed = register.catchUps.removeValue(forKey: member.id) else { continue }
            let machine = members.first { $0.name == member.name }
            // The disk that caught up may have been taken away just time.
            if machine?.hello(to: 0)?.from == member.id, machine?.volume.durableIndex ?? 0 < needed {
                report("promotion", "\(member.name) votes with a new disk, but lacks entry \(needed)")
            }
        }
    }

    // MARK: Mishaps

    var running: [Machine] { members.filter(\.isEnabled) }

    var isWhole: Bool {
        !running.isEmpty && roll.members.count == running.count
            && running.allSatisfy { machine in
                let own = machine.process.flatMap { roll[$0.node.identity.member] }
                return own?.isVoter == true && machine.process?.node.replica.appliedIndex ?? 0 > register.committed.index
                    && machine.process?.node.replica.configurationIndex == register.committed.index
            }
    }

    func recovery() -> Step { Step("see every machine vote") { [unowned self] in isWhole } }

    func nextMishap() -> [Step] {
        guard isWhole, let machine = running.randomly(&dice) else { return [recovery()] }
        switch running.count < 3 ? 0 : dice.next(below: 7) {
        case 0 where running.count < 5: return growth()
        case 0, 1: return running.count > 3 ? shrinkage(by: machine) : growth()
        case 2: return oneWayLinks(of: machine)
        default: return diskLoss(on: machine)
        }
    }

    private func loseDisk(of machine: Machine) {
        note(machine, "loses its disk")
        installer.dismissed += [machine.hello(to: 0)?.from].compactMap(\.self)
        machine.disk.crash(.someSectors, &dice)
        installer.lostVolumes[machine.number] = machine.volume
        discardVolume(of: machine)
        enable(machine)
    }

    private func returnDisk(of machine: Machine) {
        guard let lost = installer.lostVolumes.removeValue(forKey: machine.number) else { return }
        note(machine, "gets its old disk back")
        discardVolume(of: machine)
        machine.volume = lost
        enable(machine)
    }

    /// The old disk may return before, during or after its replacement.
    private func diskLoss(on machine: Machine) -> [Step] {
        loseDisk(of: machine)
        let comeback = Step.once("mount the old disk of \(machine.name)") { [unowned self] in returnDisk(of: machine) }
        return (oneIn(2) ? [oneIn(2) ? pause(dice.next(below: 10)) : recovery(), comeback, pause(5)] : []) + [recovery()]
    }

    /// A machine that was scaled away comes back with its removed member's disk.
    private func growth() -> [Step] {
        let added = (0..<(running.count == 4 ? 1 : 1 + dice.next(below: 2))).map { _ in
            let machine = members.first { !$0.isEnabled } ?? addMachine()
            machine.isEnabled = true
            return machine
        }
        for machine in running {
            machine.flags.others = running.filter { $0 !== machine }.map(\.listing)
            machine.flags.token = "token"
        }
        for machine in added { enable(machine) }
        return [recovery()]
    }

    /// The machine may join again before it is stopped, so the removal is repeated afterwards.
    private func shrinkage(by machine: Machine) -> [Step] {
        let remove = Step("remove \(machine.name)") { [unowned self] in
            roll[name: machine.name].map { removal(of: $0).attempt() } ?? true
        }
        let stop = Step.once("stop \(machine.name)") { [unowned self] in
            disable(machine)
            installer.retired.append(machine.number)
            for other in running { other.flags.others.removeAll { $0.name == machine.name } }
        }
        let finish = Step("do without \(machine.name)") { [unowned self] in
            remove.attempt() && isWhole
        }
        let reapply = Step("see \(machine.name) apply again") { [unowned self] in
            installer.stoppingApplicant = machine.isEnabled ? machine : nil
            return !machine.isEnabled
        }
        installer.stoppingApplicant = oneIn(2) ? machine : nil
        return [remove] + (installer.stoppingApplicant == nil ? [] : [reapply]) + [stop, finish]
    }

    /// A stopped machine's last answer may reach the leader late, and get it admitted. It never catches up, so it never votes, and the
    /// operator's next `retire` removes it.
    func removeLateApplicants() {
        installer.retired.removeAll { members[$0 - 1].isEnabled }
        for machine in installer.retired.map({ members[$0 - 1] }) {
            guard let member = roll[name: machine.name], !member.isVoter else { continue }
            note(machine, "was admitted after it had stopped, and is removed again")
            _ = removal(of: member).attempt()
        }
    }

    private func oneWayLinks(of machine: Machine) -> [Step] {
        machine.oneWay = oneIn(2) ? .dialsNobody : .acceptsNobody
        note(machine, machine.oneWay == .dialsNobody ? "cannot dial" : "cannot be dialled")
        cutPower(of: machine)
        return [
            Step("see all members connected both ways") { [unowned self] in
                running.allSatisfy { each in
                    roll.members.allSatisfy { $0.name == each.name || each.process?.node.reaches($0.id) == true }
                }
            },
            agreement(),
            .once("mend the links of \(machine.name)") { machine.oneWay = nil },
            Step("see direct connections again") { [unowned self] in
                !connections.contains { $0.isWanted && ReturnPath(address: $0.endpoint) != nil }
            },
        ]
    }

    // MARK: After the storm

    /// Every run has a one-way link, a replacement and a returning disk. Then the quorum is lost and returns, and at last all is lost.
    func automaticFinale() -> [Step] {
        guard isWhole, let machine = running.randomly(&dice) else { return [recovery()] }
        guard running.count >= 3 else { return growth() }
        return oneWayLinks(of: machine) + [
            .once("take a disk away") { [unowned self] in loseDisk(of: machine) }, recovery(),
            .once("bring it back") { [unowned self] in returnDisk(of: machine) }, recovery(), agreement(),
            .once("take the quorum's disks away") { [unowned self] in loseQuorum() }, pause(28),
            .once("bring them back") { [unowned self] in
                register.frozenMembers = nil
                for machine in running { returnDisk(of: machine) }
            }, pause(5), recovery(), agreement(),
            .once("take all disks away") { [unowned self] in
                installer.hasArchive = true
                for machine in running { loseDisk(of: machine) }
            }, pause(30),
            .once("finish") { [unowned self] in installer.isFinished = true },
        ]
    }

    /// The leader survives, and may be cut off.
    private func loseQuorum() {
        register.frozenMembers = roll.members.map(\.id)
        installer.lostVolumes = [:]
        let leader = running.first { $0.process?.node.replica.role == .leader }
        for machine in running.filter({ $0 !== leader }).prefix(running.count - roll.quorum + 1) { loseDisk(of: machine) }
        if let leader, oneIn(2) { isolate(leader) }
    }
}
