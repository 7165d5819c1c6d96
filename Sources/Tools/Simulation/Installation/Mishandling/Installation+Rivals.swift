import Base
import Consensus
import Health
import LogFormat
import Node
import Replica
import Start

/// What the checker of the rival alarm knows of an `Installation`.
struct Rivalries {
    /// A member asks its former members every five seconds, and a call may hang for two.
    static let patience = Interval.seconds(9)

    var checkAt = Instant.zero
    /// The pairs of rivals of which one has yet to raise the alarm, and those of which both have.
    var pending: [(clusters: [ClusterID], since: Instant)] = []
    var alarmed: [[ClusterID]] = []
    /// Clones at other addresses, and bystanders.
    var outsiders: [Machine] = []
    /// The clusters of those that were seen serving.
    var servingOutsiders: [ClusterID] = []
}

// Two clusters that take writes, and answer at each other's present or former members' addresses, both raise the rival alarm. A clone at
// another address, a bystander and a member without data do not.
extension Installation {
    func checkAlarms() {
        guard time >= rivalries.checkAt else { return }
        rivalries.checkAt = time + .milliseconds(500)
        let heads = members.filter(\.isLeader)
        for head in heads { pedigree[head]?.addresses.formUnion(head.process?.node.replica.configuration.members.map(\.address) ?? []) }
        let writing = heads.filter { head in isCalm(since: time) && pedigree[head].map { time < $0.writtenAt + .seconds(2) } == true }
        let earlier = exchange(&rivalries.pending, with: [])
        for (place, one) in writing.enumerated() {
            for other in writing[..<place] where one.volume.cluster != other.volume.cluster && meets(one, other) && meets(other, one) {
                checkAlarms(of: one, and: other, earlier)
            }
        }
        checkOutsiders()
    }

    private func fellows(of head: Machine) -> [Machine] { members.filter { $0.process != nil && pedigree[$0] === pedigree[head] } }

    private func alarms(of machine: Machine) -> [ClusterID] { machine.start?.diagnosis.rivals.filter { !$0.isHeld }.map(\.cluster) ?? [] }

    /// Whether the other's cluster answers at an address of the first one's, or of an ancestor's.
    private func meets(_ head: Machine, _ other: Machine) -> Bool {
        guard let history = pedigree[head] else { return false }
        return fellows(of: other).contains { rival in
            ([history] + history.ancestors).contains { $0.addresses.contains(rival.address) }
                && listener(at: rival.address, from: head) === rival
        }
    }

    private func checkAlarms(of one: Machine, and other: Machine, _ earlier: [(clusters: [ClusterID], since: Instant)]) {
        let clusters = [one, other].compactMap(\.volume.cluster).sorted()
        let unaware = [one, other].first { head in !fellows(of: head).flatMap(alarms).contains(where: clusters.contains) }
        guard let unaware else {
            if rivalries.alarmed.contains(clusters) { return }
            rivalries.alarmed.append(clusters)
            statistics.rivalries += 1
            return
        }
        let since = earlier.first { $0.clusters == clusters }?.since ?? time
        rivalries.pending.append((clusters, since))
        if time > since + Rivalries.patience { report("alarm", unaware, "raises no alarm, although the clusters \(clusters) are rivals") }
    }

    private func checkOutsiders() {
        let outside = rivalries.outsiders.filter { $0.process != nil }.compactMap(\.volume.cluster)
        for machine in members {
            guard let own = machine.volume.cluster else { continue }
            for rival in alarms(of: machine) where rival == 0 || outside.contains(rival) != outside.contains(own) {
                report("alarm", machine, "takes cluster \(rival) for a rival, but one of the two is a clone, a bystander or empty")
            }
        }
        for cluster in rivalries.outsiders.filter(\.isLeader).compactMap(\.volume.cluster)
        where !rivalries.servingOutsiders.contains(cluster) {
            rivalries.servingOutsiders.append(cluster)
            statistics.outsiders += 1
        }
    }

    /// A playbook forces several members. The others are lost, or go on. Somebody may force a copy of one elsewhere meanwhile.
    func splitting() -> [Step] {
        guard release.pods.count >= 2 else { return [] }
        let areOthersLost = oneIn(2)
        var others = release.pods
        let count = min(dice.number(1...2) + (areOthersLost ? 1 : 0), others.count)
        let forced = (0..<count).map { _ in others.remove(at: Int(dice.next(below: UInt64(others.count)))) }
        note(nil, "a playbook forces \(forced.map(\.name)), and the others \(areOthersLost ? "are lost" : "go on")")
        disasters.isSplit = true
        disasters.isDisturbed = true
        release.isHarmless = false
        release.remedies = 0
        release.rounds = 0
        if areOthersLost {
            others.forEach(disable)
            release.away += others.map(\.number)
        }
        forced.forEach(disable)
        if oneIn(2) { startClone(of: forced[0]) }
        restart(forced) { $0.flags.forces = true }
        let dropFlags = Step.once("drop the force flags") { for pod in forced { pod.flags.forces = false } }
        let alarms = Step("see the rivals raise the alarm") { [unowned self] in rivalries.pending.isEmpty }
        return [pause(25), dropFlags, pause(15), alarms, convergence()]
    }

    private func startClone(of pod: Machine) {
        let clone = addMachine(named: pod.name)
        clone.site = ".clone"
        clone.volume = pod.volume.snapshot()
        clone.flags = isAutomatic ? Machine.Flags(mode: .auto, token: "clone") : pod.flags
        clone.flags.forces = true
        rivalries.outsiders.append(clone)
        enable(clone)
    }
}
