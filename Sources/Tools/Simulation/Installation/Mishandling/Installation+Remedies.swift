import Base
import Consensus
import LogFormat
import Node
import Replica
import Start

// The operator after an episode. It carries out only the remedy that is printed (`Installation+Operator`). Once links and certificates
// work, two rounds of that must bring every living member into one cluster.
extension Installation {
    var leaders: [Machine] { release.pods.filter(\.isLeader) }

    private func hasPlace(_ pod: Machine) -> Bool {
        guard let process = pod.process, process.node.replica.leader != nil, !process.node.replica.isWarmingUp else { return false }
        let standing = process.node.replica.configuration[process.node.identity.member]?.standing
        return (standing == .voter || standing == .learner && kind == .recovered) && process.node.isListed
    }

    private var isComplete: Bool {
        guard leaders.count == 1, let leader = leaders[0].process else { return false }
        let members = leader.node.replica.configuration.members
        return members.count == release.pods.count
            && release.pods.allSatisfy { pod in
                hasPlace(pod) && pod.process?.node.replica.leader == leader.node.identity.member
                    && members.contains { $0.address == pod.address }
                    && pod.process?.node.replica.configuration.members == members
                    && pod.last.appliedIndex >= leader.node.replica.configurationIndex && pod.process?.node.replica.hasLostEntries == false
                    // A pod that outlived a rollback follows the new leader until it has compared their logs.
                    && pod.process?.node.replica.succession.entries(contradictedBy: leader.node.replica.succession) == nil
                    && pod.last.appliedIndex <= leader.node.replica.logEnds.last
            }
    }

    /// A cluster that was rebuilt must end with three voters if it has three members.
    func completion() -> Step {
        convergence(to: "get one complete cluster with enough voters") { [unowned self] in
            guard isComplete, let configuration = leaders[0].process?.node.replica.configuration else { return false }
            return pedigree[leaders[0]]?.parent == nil || configuration.members.count < 3 || configuration.voters.count >= 3
        }
    }

    /// As the chart's hook does. True once the cluster has no such member.
    @discardableResult
    func retire(beyond count: Int) -> Bool {
        guard let leader = leaders.first, let view = leader.process?.node.replica.view else { return false }
        let staying = release.slots.prefix(count).map(\.name)
        guard let member = view.configuration.members.first(where: { !staying.contains($0.name) }) else {
            return view.configurationIndex <= view.commitIndex
        }
        submit(.changeMembers(.remove(name: member.name, isForced: false)), to: leader)
        return false
    }

    /// The operator steps in when what the pods offer has stayed the same for some calm seconds.
    func convergence(to goal: String = "get one complete cluster", until isDone: (() -> Bool)? = nil) -> Step {
        var offered = [[Remedy]]()
        var since = time
        var roundsBefore: Int?
        let patience = kind == .mishandled ? .seconds(6) : dice.milliseconds(1_200...3_000)
        return Step(goal) { [unowned self] in
            guard isCalm(since: time) else {
                since = time
                release.rounds = 0
                installer.deadline = time + .seconds(15)
                return false
            }
            if isDone?() ?? isComplete {
                if release.rounds > roundsBefore ?? .max, isComplete { statistics.recoveries += 1 }
                if kind == .mishandled { release.rounds = 0 }
                return true
            }
            roundsBefore = min(roundsBefore ?? .max, release.rounds)
            finishRound()
            if time > installer.deadline { for pod in release.pods { note(pod, words(of: pod)) } }
            if kind == .mishandled { retire(beyond: release.count) }
            if exchange(&offered, with: release.pods.map(remedies)) != offered { since = time }
            let isUnderWay = release.pods.contains { $0.start?.isWaitingForSilence == true }
            guard time >= since + patience, !isUnderWay, offered.contains(where: { !$0.isEmpty }) else { return false }
            if release.isHarmless { report("liveness", "a harmless episode needs an operator: \(release.pods.map(words))") }
            if kind == .mishandled { checkRivals() }
            if kind == .recovered { checkAdvice() }
            if release.remedies < 10, followRemedy() {
                since = time
                installer.deadline = time + .seconds(25)
                release.remedies = release.remedies + 1
            }
            return false
        }
    }

    /// A pod that has exited has its remedies in its log.
    func lastStart(of pod: Machine) -> Start? { pod.start?.remedies.isEmpty == false ? pod.start : installer.exited[pod.number] }
    func remedies(of pod: Machine) -> [Remedy] { lastStart(of: pod)?.remedies ?? [] }

    private func words(of pod: Machine) -> String {
        pod.start?.obstacle ?? "names no obstacle, with the members \(pod.process?.node.replica.configuration.summary ?? "unknown")"
    }

    private func checkRivals() {
        for leader in leaders where leader.start?.rivals == nil {
            let rival = release.pods.first {
                $0.hello(to: 0) != nil && $0.volume.cluster ?? leader.volume.cluster != leader.volume.cluster
                    && leader.flagsAtStart.others.contains($0.listing)
            }
            if let rival { report("rivals", "\(leader.name) does not say that \(rival.name) belongs to another cluster") }
        }
        let sides = leaders.map { leader in release.pods.filter { hasPlace($0) && $0.volume.cluster == leader.volume.cluster } }
        for (leader, own) in zip(leaders, sides) {
            guard let listed = leader.process?.node.replica.configuration.members.map(\.endpoint),
                pedigree[leader]?.writtenAt ?? .zero > leader.startTime
            else { continue }
            let others = leaders.filter { $0 !== leader }.compactMap { $0.process?.node.replica.configuration.members.filter(\.isVoter) }
            if others.contains(where: { $0.count < own.count && $0.map(\.endpoint).allSatisfy(listed.contains) }) {
                report("rivals", "a smaller cluster serves at the addresses of the members of \(leader.name)'s")
            }
        }
    }
}
