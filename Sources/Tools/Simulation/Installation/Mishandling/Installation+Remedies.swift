import Archive
import Base
import Consensus
import LogFormat
import Node
import Replica
import Start

// The operator after an episode. It carries out only the remedies that the members offer, and that must lead to one complete cluster.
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
        let patience = kind == .mishandled ? .seconds(6) : dice.milliseconds(1_200...3_000)
        return Step(goal) { [unowned self] in
            guard isCalm(since: time) else {
                since = time
                installer.deadline = time + .seconds(15)
                return false
            }
            if isDone?() ?? isComplete { return true }
            if time > installer.deadline { for pod in release.pods { note(pod, words(of: pod)) } }
            if kind == .mishandled { retire(beyond: release.count) }
            if exchange(&offered, with: release.pods.map(remedies)) != offered { since = time }
            let isUnderWay = release.pods.contains { $0.start?.isWaitingForSilence == true }
            guard time >= since + patience, !isUnderWay, offered.contains(where: { !$0.isEmpty }) else { return false }
            if release.isHarmless { report("liveness", "a harmless episode needs an operator: \(release.pods.map(words))") }
            if release.remedies < 10, followRemedy() {
                since = time
                installer.deadline = time + .seconds(25)
                release.remedies = release.remedies + 1
            }
            return false
        }
    }

    /// A pod that has exited has them in its log.
    func remedies(of pod: Machine) -> [Remedy] {
        let current = pod.start?.remedies ?? []
        return current.isEmpty ? installer.lastRemedies[pod.number] ?? [] : current
    }

    private func words(of pod: Machine) -> String {
        pod.start?.obstacle ?? "names no obstacle, with the members \(pod.process?.node.replica.configuration.summary ?? "unknown")"
    }

    private func followRemedy() -> Bool {
        if kind == .mishandled { checkRivals() }
        if kind == .recovered { checkAdvice() }
        var offers = release.pods.flatMap { pod in remedies(of: pod).map { (pod: pod, remedy: $0) } }
        while !offers.isEmpty {
            let drawn = Int(dice.next(below: UInt64(offers.count)))
            let first = offers.firstIndex { $0.pod === offers[drawn].pod } ?? drawn
            let offer = offers.remove(at: release.isOrderly ? first : drawn)
            if carryOut(offer.remedy, offeredBy: offer.pod) { return true }
        }
        return false
    }

    /// False if there is nothing that the operator can do.
    private func carryOut(_ remedy: Remedy, offeredBy pod: Machine) -> Bool {
        switch remedy {
        case .wait(.certificates): return correctCertificates(for: pod)
        case .wait, .start(_, areListed: true): return false
        case .start:
            guard release.count < release.slots.count else { return false }
            note(nil, "the operator raises replicaCount")
            scale(to: release.slots.count)
        case .rebuild(let rebuild):
            if rebuild.archiveDoubt != nil, mountArchive() { return true }
            // The member has yet to notice that an outage is over. One that has exited must be started for that.
            if rebuild.archiveDoubt != nil, holdsMore(release.archive, than: rebuild, of: pod) {
                guard !pod.isEnabled else { return false }
                installer.lastRemedies[pod.number] = nil
                enable(pod)
                return true
            }
            guard let member = named([rebuild.member]).first else { return false }
            if kind == .recovered { prepare(rebuild, of: member) }
            choose(rebuild.code, for: [member])
        case .follow(let follow): return carryOut(follow, offeredBy: pod)
        case .unset(let code):
            if let leader = leaders.first(where: {
                $0.hello(to: 0)?.features.record?.lineage.forkMs(from: code.cluster) != nil || $0.volume.cluster == code.cluster
            }), !isAutomatic {
                note(nil, "the operator lists \(leader.name) on \(pod.name)")
                restart([pod]) {
                    if $0.flags.join == nil { $0.flags.others.append(leader.listing) } else { $0.flags.join = leader.listing.hostPort }
                }
                return true
            }
            note(nil, "the operator removes the code")
            set(nil, on: [pod])
            restart([pod])
        case .restore: return isAutomatic && empty(release.pods)
        case .promote(let names):
            guard let name = names.first, pod.isLeader else { return false }
            note(nil, "the operator promotes \(name)")
            for learner in named([name]) { disasters.roles[learner.number]?.standing = .voter }
            submit(.changeMembers(.setVoting(true, name: name)), to: pod)
        case .correctClock:
            note(nil, "the operator sets the clock of \(pod.name)")
            return exchange(&pod.clock.wallError, with: 0) != 0
        case .chooseTimeline(let codes): choose(codes[Int(dice.next(below: UInt64(codes.count)))], for: release.pods)
        case .clearEarlierData where pod.volume.etcd != nil: return empty([pod])
        case .clearEarlierData: return exchange(&pod.volume.hasDataSetAside, with: false) || keepOneTimeline()
        }
        return true
    }

    private func carryOut(_ follow: Remedy.Follow, offeredBy pod: Machine) -> Bool {
        guard !concernsStrangers(follow.code), let leader = leaders.first(where: { $0.volume.cluster == follow.code.cluster }) else {
            return false
        }
        let others = release.pods.filter { $0.volume.cluster != follow.code.cluster }
        if pod.volume.cluster == follow.code.cluster, pod.start?.isHeld == true, !pedigree.isRolledBack(leader) {
            report("false-hold", "\(pod.name) is told to give up its data, which is that of the working cluster")
        }
        // The operator may also decide for the older data, and throw the newer away.
        if kind == .mishandled, pod.start?.isHeld == true, release.remedies == 0, oneIn(3) {
            return empty(release.pods.filter { $0.start?.isHeld != true })
        }
        for name in follow.namesakes { submit(.changeMembers(.remove(name: name, isForced: false)), to: leader) }
        let isForAll = follow.members.isEmpty || kind == .recovered && follow.isRelative && oneIn(2)
        let pods = isForAll ? others : named(follow.members)
        guard pods.contains(where: { $0.flagsAtStart.choice != "\(follow.code)" || !$0.isEnabled }) else {
            return !follow.namesakes.isEmpty
        }
        if isForAll, kind == .recovered { disturb() }
        choose("\(follow.code)", for: pods)
        return true
    }

    private func named(_ names: [String]) -> [Machine] { release.pods.filter { names.contains($0.name) } }

    func set(_ code: String?, on pods: [Machine]) { for pod in release.sharesSettings ? release.slots : pods { pod.flags.choice = code } }

    /// With shared settings, other pods may restart too.
    private func choose(_ code: String, for pods: [Machine]) {
        note(nil, "the operator restarts \(pods.map(\.name)) with \(code)")
        if !release.codes.contains(code) { release.codes.append(code) }
        set(code, on: pods)
        let others = release.pods.filter { pod in pod.isUp && !pods.contains { $0 === pod } }
        installer.lastRemedies = [:]
        restart(pods + (release.sharesSettings && oneIn(2) ? others : []))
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

    private func empty(_ pods: [Machine]) -> Bool {
        note(nil, "the operator empties \(pods.map(\.name))")
        installer.lastRemedies = [:]
        restart(pods) { $0.volume = Volume() }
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
