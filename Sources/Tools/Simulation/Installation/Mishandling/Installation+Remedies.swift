import Archive
import Base
import Consensus
import LogFormat
import Node
import Replica
import Start

// The operator after an episode. It acts only on what the members print, and that must lead to one complete cluster.
extension Installation {
    private var leaders: [Machine] { release.pods.filter(\.isLeader) }

    private func votes(_ pod: Machine) -> Bool {
        guard let process = pod.process, process.node.replica.leader != nil, !process.node.replica.isWarmingUp else { return false }
        return process.node.replica.configuration[process.node.identity.member]?.isVoter == true && process.node.isListed
    }

    private var isComplete: Bool {
        guard leaders.count == 1, let leader = leaders[0].process else { return false }
        let members = leader.node.replica.configuration.members
        return members.count == release.count
            && release.pods.allSatisfy { pod in
                votes(pod) && pod.process?.node.replica.leader == leader.node.identity.member
                    && members.contains { $0.endpoint == pod.listing.endpoint }
                    && pod.process?.node.replica.configuration.members == members
                    && pod.last.appliedIndex >= leader.node.replica.configurationIndex && pod.process?.node.replica.hasLostEntries == false
                    // A pod that outlived a rollback follows the new leader until it has compared their logs.
                    && pod.process?.node.replica.succession.entries(contradictedBy: leader.node.replica.succession) == nil
                    && pod.last.appliedIndex <= leader.node.replica.logEnds.last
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

    /// The operator steps in when what the pods say has stayed the same for six calm seconds.
    func convergence() -> Step {
        var said = [String?]()
        var since = time
        return Step("get one complete cluster") { [unowned self] in
            guard isCalm(since: time) else {
                since = time
                installer.deadline = time + .seconds(15)
                return false
            }
            if isComplete { return true }
            if time > installer.deadline {
                for pod in release.pods {
                    note(
                        pod,
                        pod.start?.obstacle
                            ?? "names no obstacle, with the members \(pod.process?.node.replica.configuration.summary ?? "unknown")")
                }
            }
            retire(beyond: release.count)
            let saying = release.pods.map { votes($0) ? "" : words(of: $0) }
            if exchange(&said, with: saying) != saying { since = time }
            guard time >= since + .seconds(6), !saying.contains(nil), pods(saying: "waits up to").isEmpty else { return false }
            if release.isHarmless { report("liveness", "a harmless episode needs an operator: \(saying.compactMap(\.self))") }
            if release.remedies < 10, followRemedy() {
                since = time
                installer.deadline = time + .seconds(25)
                release.remedies = release.remedies + 1
            }
            return false
        }
    }

    /// A pod that keeps exiting has its reason in its log.
    private func words(of pod: Machine) -> String? {
        pod.volume.etcd == nil ? pod.start?.obstacle : installer.refused[pod.number] ?? pod.start?.obstacle
    }

    private func pods(saying phrase: String) -> [Machine] {
        release.pods.filter { words(of: $0)?.utf8.firstRange(of: phrase.utf8) != nil }
    }

    /// Sets one of the codes that a pod prints for this action.
    private func choose(_ action: String, offeredBy pod: Machine) -> Bool {
        let all = words(of: pod)?.split { !$0.isLetter && !$0.isNumber && $0 != "-" } ?? []
        guard let code = all.filter({ $0.hasPrefix(action + "-") }).randomly(&dice) else { return false }
        note(nil, "the operator chooses \(code)")
        release.choice = String(code)
        release.isChoiceFresh = true
        return true
    }

    private func followRemedy() -> Bool {
        for leader in leaders where leader.start?.rivals == nil {
            let rival = release.pods.first {
                $0.volume.cluster ?? leader.volume.cluster != leader.volume.cluster && leader.flagsAtStart.others.contains($0.listing)
            }
            if let rival { report("rivals", "\(leader.name) does not say that \(rival.name) belongs to another cluster") }
        }
        if leaders.count > 1 { return chooseAmongRivals() }
        if let pod = pods(saying: "all the same").first, release.remedies > 0 || oneIn(2), choose("force", offeredBy: pod) {
            return force(pod)
        }
        let outsiders = pods(saying: "with an empty d")
        if let leader = leaders.first, let history = pedigree[leader], !history.isRolledBack,
            let pod = outsiders.first(where: { pedigree[$0] === history })
        {
            report("false-hold", "\(pod.name) is told to give up its data, which is that of the working cluster")
        }
        if let kept = pods(saying: "To keep this data instead").first, release.remedies == 0, oneIn(3) {
            empty(release.pods.filter { $0 !== kept && pods(saying: "is held").map(\.number).contains($0.number) == false })
            return force(kept)
        }
        if !outsiders.isEmpty { return empty(outsiders) }
        if !pods(saying: "raise replicaCount").isEmpty, release.count < release.slots.count, oneIn(2) {
            note(nil, "the operator raises replicaCount")
            scale(to: release.slots.count)
            return true
        }
        guard leaders.isEmpty else { return false }
        if let best = release.pods.first(where: { !pods(saying: "restart \($0.name) with --force-new-cluster-on").isEmpty }) {
            empty(release.pods.filter { $0.start?.isRepairing == true })
            return force(best)
        }
        if let pod = pods(saying: "cannot use the archive").first {
            guard choose("restore", offeredBy: pod) else { return keepOneTimeline() }
            restart(release.pods)
            return true
        }
        let keepers = pods(saying: "may hold the last copy")
        for pod in keepers { pod.volume.hasDataSetAside = false }
        return !keepers.isEmpty
    }

    private func chooseAmongRivals() -> Bool {
        let sides = leaders.map { leader in release.pods.filter { votes($0) && $0.volume.cluster == leader.volume.cluster } }
        for (leader, own) in zip(leaders, sides) {
            guard let listed = leader.process?.node.replica.configuration.members.map(\.endpoint),
                pedigree[leader]?.writtenAt ?? .zero > leader.startTime
            else { continue }
            let others = leaders.filter { $0 !== leader }.compactMap { $0.process?.node.replica.configuration.members.filter(\.isVoter) }
            if others.contains(where: { $0.count < own.count && $0.map(\.endpoint).allSatisfy(listed.contains) }) {
                report("rivals", "a smaller cluster serves at the addresses of the members of \(leader.name)'s")
            }
        }
        return empty(sides.randomly(&dice) ?? [])
    }

    @discardableResult
    private func empty(_ pods: [Machine]) -> Bool {
        note(nil, "the operator empties \(pods.map(\.name))")
        restart(pods) { $0.volume = Volume() }
        return true
    }

    private func force(_ pod: Machine) -> Bool {
        note(nil, "the operator forces \(pod.name)")
        restart([pod]) { $0.flags.force = nil }
        later(.milliseconds(200)) { [self] in
            restart([pod]) { $0.flags.force = .ifQuorumIsLost }
            pod.flags.force = nil
        }
        return true
    }

    private func keepOneTimeline() -> Bool {
        guard let kept = pedigree.archived.last else { return false }
        note(nil, "the operator moves all timelines but \(kept.timeline) away")
        release.store.objects.removeAll { !$0.path.hasPrefix("\(kept.timeline)/") }
        pedigree.archived = [kept]
        return true
    }
}
