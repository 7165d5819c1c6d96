import Base
import Consensus
import Node
import Replica

/// A fault that waits for a member in some standing.
struct Aim {
    let number: Int
    let kind: Fault.Kind
    let standing: Coverage.Standing
    let dice: SplitMix64
    /// So many more steps in that standing pass first, so that a fault also meets the middle of a start or a transfer.
    var stepsLeft: Int
}

// Whom a drawn fault meets, and what that member is doing.
extension World {
    func prepare(fault number: Int, _ kind: Fault.Kind, _ standing: Coverage.Standing?, seed: UInt64) {
        guard !isCalm else { return }
        var dice = SplitMix64(seed: seed)
        guard let standing else {
            guard let target = directory.filter({ members[$0 - 1].isUp }).randomly(&dice) else { return }
            return begin(fault: number, kind, at: members[target - 1], dice)
        }
        if let target = members.filter({ stands($0, as: standing) }).randomly(&dice) { return begin(fault: number, kind, at: target, dice) }
        let steps = dice.oneIn(2) ? 0 : dice.number(1...dice.pick([3, 12]))
        aims.append(Aim(number: number, kind: kind, standing: standing, dice: dice, stepsLeft: steps))
        // These members take no steps.
        if standing == .down || standing == .paused {
            later(.milliseconds(20)) { [unowned self] in members.forEach(takeAim(at:)) }
        }
    }

    /// After a member's step. The fault begins before its next one.
    func takeAim(at member: Machine) {
        guard !aims.isEmpty, let place = aims.firstIndex(where: { stands(member, as: $0.standing) }) else { return }
        aims[place].stepsLeft -= 1
        guard aims[place].stepsLeft < 0 || !member.isUp || member.isPaused else { return }
        let aim = aims.remove(at: place)
        later(.zero) { [unowned self] in begin(fault: aim.number, aim.kind, at: member, aim.dice) }
    }

    private func begin(fault number: Int, _ kind: Fault.Kind, at target: Machine, _ dice: SplitMix64) {
        let others = directory.filter { $0 != target.number }
        let taken = faults.compactMap(\.newcomer)
        let joining = taken.count { members[$0 - 1].life != .out && !directory.contains($0) && !oracle.inForce.hasRemoved($0) }
        let hasRoom = kind == .replace || directory.count + joining < plan.members + 2
        let newcomer = members.first { $0.isNewcomer && !taken.contains($0.number) }?.number
        var draw = FaultDraw(dice: dice, target: target.number, others: others, newcomer: hasRoom ? newcomer : nil)
        guard let fault = draw.fault(kind) else { return }
        faults[number] = fault
        begin(fault: number)
        for companion in draw.companions(of: fault) {
            faults.append(companion)
            begin(fault: faults.count - 1)
        }
    }

    func noteCoverage(of fault: Fault) {
        for member in fault.met.isEmpty ? members : fault.met.map({ members[$0 - 1] }) {
            for standing in Coverage.Standing.allCases where stands(member, as: standing) { coverage.met(fault.kind, standing) }
        }
    }

    private func stands(_ member: Machine, as standing: Coverage.Standing) -> Bool {
        guard member.isUp else { return standing == .down && member.life == .down }
        guard !member.isPaused else { return standing == .paused }
        guard let process = member.process else { return standing == (member.repair == nil ? .starting : .repairing) }
        let glance = process.node.replica.glance()
        let leads = glance.role == .leader
        let follows = glance.role == .follower && glance.leader != nil
        let hasAll = Int(glance.lastIndex.rawValue) >= oracle.committed.count
        switch standing {
        case .down, .paused, .starting, .repairing: return false
        case .installing: return process.node.replica.isInstalling
        case .leader: return leads && process.node.replica.term(at: glance.commitIndex) == glance.term
        case .newLeader: return leads && process.node.replica.term(at: glance.commitIndex) != glance.term
        case .candidate: return glance.role == .candidate
        case .preCandidate: return glance.role == .preCandidate
        case .learner: return follows && !process.node.replica.isVoter
        case .recovering: return glance.commitIndex <= glance.baseIndex && glance.commitIndex < glance.lastIndex && !leads
        case .snapshotting: return member.snapshotWork != nil
        case .leaderless: return glance.role == .follower && glance.leader == nil
        case .behind: return follows && !hasAll
        case .follower: return follows && hasAll && process.node.replica.isVoter
        case .handingOver: return leads && process.node.replica.view.transferTarget != nil
        case .changingMembers: return leads && glance.configurationIndex > glance.commitIndex
        case .joining: return oracle.inForce.futureVoters.without(oracle.inForce.voters).contains(member.number)
        case .longEntry: return member.hasLongEntry
        case .compacting: return member.last.hasCompacted
        case .shortOfMemory: return process.node.replica.memoryStatus.isShort
        case .diskFull: return process.node.replica.isDiskFull
        }
    }
}

extension KnownConfiguration {
    fileprivate func hasRemoved(_ member: Int) -> Bool { configuration.removed.contains(MemberID(UInt64(member))) }
}
