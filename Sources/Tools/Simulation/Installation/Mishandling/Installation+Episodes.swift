import Base
import Consensus
import LogFormat
import Node
import Replica
import Start

// An operator who does what real ones do to a Helm release, mistakes included. Each episode begins and ends with one complete cluster:
// `Installation+Remedies` gets it there by what the members print.
extension Installation {
    func firstEpisode() -> [Step] {
        release.slots = (1...5).map { _ in addMachine() }
        release.hasArchive = !oneIn(4) && !plan.misdatesPods
        for machine in release.slots { machine.flags.token = "production" }
        if oneIn(2) { set(oneIn(2) ? "rebuild-of-last-year" : "restore-of-last-year", on: release.slots) }
        let count = oneIn(4) ? leaveEtcdData() : [1, 1, 3, 3, 3, 5][Int(dice.next(below: 6))]
        note(nil, "an operator installs a release of \(count), \(release.hasArchive ? "with" : "without") an archive")
        scale(to: count)
        return (oneIn(4) ? securingFirst() : []) + [convergence()]
    }

    func nextEpisode() -> [Step] {
        guard release.episodesLeft > 0 else { return [.once("finish") { [unowned self] in installer.isFinished = true }] }
        release.episodesLeft -= 1
        release.hasWriters = !oneIn(4)
        release.isHarmless = true
        release.remedies = 0
        callsHang = oneIn(3)
        release.codes = []
        let begin = Step.once("begin an episode") { [unowned self] in
            release.snapshots.append(release.pods.map { $0.volume.snapshot() })
            if oneIn(4) { stormEnd = time + .seconds(4) }
            installer.steps += (release.script?() ?? episode()) + [convergence()]
        }
        return [pause(10 + dice.next(below: 25)), begin]
    }

    private func episode() -> [Step] {
        let (pods, one) = (release.pods, release.pods[Int(dice.next(below: UInt64(release.count)))])
        let some = oneIn(3) ? pods : oneIn(2) ? [one] : pods.filter { $0 === one || oneIn(2) }
        if plan.misdatesPods, release.count >= 3 { return misdating(one) }
        if plan.clonesRelease { return cloning() }
        // Growing matters most to a lone member, and forcing where only peers can tell of a successor.
        let likeliest: UInt64? = release.count == 1 ? 5 : release.hasArchive ? nil : 8
        switch (oneIn(3) ? likeliest : nil) ?? dice.next(below: 18) {
        case 0: return [.once("restart \(some.map(\.name))") { [unowned self] in restart(some) }]
        case 1, 2: return mountFailure(of: oneIn(2) ? pods : some)
        case 3, 4: return rollback(of: some)
        case 5: return resizing(isRetiring: true) + (oneIn(2) ? [convergence(), pause(30)] + rollback(of: [pods[0]]) : [])
        case 6: return resizing(isRetiring: false)
        case 7, 8: return forcing(one, without: pods.filter { $0 !== one && !oneIn(5) })
        case 9: return forcing(one, without: [])
        case 10: return moving()
        case 11: return cloning()
        case 12 where release.count >= 3: return damaging(one)
        case 13 where release.count >= 3, 14 where release.count >= 3: return losingQuorum(beside: one)
        case 15 where release.hasArchive, 16 where release.hasArchive: return drilling()
        case 15...16 where release.count >= 3: return misdating(one)
        default: return oneIn(2) ? cloning() : switchingVersions(of: some)
        }
    }

    // MARK: Actions

    func restart(_ pods: [Machine], _ change: (Machine) -> Void = { _ in }) {
        for pod in pods {
            disable(pod)
            change(pod)
            if kind == .mishandled { pod.flags.others = release.pods.filter { $0 !== pod }.map(\.listing) }
        }
        for pod in pods { enable(pod) }
    }

    /// Pods that run keep their list of members until they restart.
    func scale(to count: Int) {
        release.count = count
        for machine in release.slots.dropFirst(count) { disable(machine) }
        for pod in release.pods { pod.flags.others = release.pods.filter { $0 !== pod }.map(\.listing) }
        for pod in release.pods { enable(pod) }
    }

    private func mount(_ volumes: [Volume], on pods: [Machine]) {
        release.isHarmless = false
        restart(pods.filter { $0.number <= volumes.count }) { $0.volume = volumes[$0.number - 1].snapshot() }
    }

    // MARK: Episodes

    /// Beside the release, a lone member gets users, and then a list of founders.
    private func securingFirst() -> [Step] {
        let lone = addMachine()
        lone.flags.mode = .all
        lone.peerSecret = lone.number
        enable(lone)
        let secure = Step("add a user to a lone member") { [unowned self] in
            if lone.isLeader { write(to: lone, isUser: true) }
            return pedigree[lone]?.firstWrite != nil
        }
        let grow = Step.once("restart it with other founders") { [unowned self] in
            lone.flags.others = release.slots.prefix(2).map(\.listing)
            cutPower(of: lone)
        }
        return [secure, grow, Step("see it lead alone") { lone.isLeader }, .once("stop it") { [unowned self] in disable(lone) }]
    }

    /// The pods start on empty folders. Some of their volumes may come back, early or late.
    private func mountFailure(of pods: [Machine]) -> [Step] {
        var volumes: [Volume] = []
        let lose = Step.once("lose the volumes of \(pods.map(\.name))") { [unowned self] in
            volumes = release.pods.map(\.volume)
            if 2 * pods.count >= release.count { release.isHarmless = false }
            restart(pods) { $0.volume = Volume() }
        }
        guard !oneIn(3) else { return [lose] }
        let back = oneIn(2) ? pods : pods.filter { _ in oneIn(2) }
        let swap = Step.once("swap the volumes of \(back.map(\.name)) for the previous ones") { [unowned self] in
            mount(exchange(&volumes, with: release.pods.map(\.volume)), on: back)
            release.hasWriters = true
        }
        // A second failure to mount uncovers what was written during the first.
        return [lose, pause(dice.next(below: 100)), swap] + (back.count == release.count && oneIn(2) ? [pause(50), swap] : [])
    }

    /// One old volume does no harm while the others are up to date. Several of them can outvote those.
    func rollback(of pods: [Machine]) -> [Step] {
        let restore = Step.once("put snapshots back on \(pods.map(\.name))") { [unowned self] in
            let present = pedigree[pods[0]]
            mount(release.snapshots.randomly(&dice) ?? [], on: pods)
            for history in pods.compactMap({ pedigree[$0] })
            where pods.count > 1 || release.count == 1 || history !== present || !isCalm(since: time) {
                history.isRolledBack = true
            }
        }
        let quiet = Step.once("stop the writers") { [unowned self] in release.hasWriters = false }
        return [quiet, pause(3), restore, .once("start the writers") { [unowned self] in release.hasWriters = true }]
    }

    /// Without retiring, it is a new installation on the kept volumes.
    private func resizing(isRetiring: Bool) -> [Step] {
        let count = [1, 2, 3, 3, 5].filter { $0 != release.count }.randomly(&dice) ?? 3
        let resize = Step.once("\(isRetiring ? "scale" : "reinstall") to \(count)") { [unowned self] in
            // A kept volume may be that of an earlier cluster.
            if !isRetiring || release.slots.dropFirst(release.count).contains(where: { $0.volume.cluster != nil }) {
                release.isHarmless = false
            }
            if !isRetiring { scale(to: 0) }
            scale(to: count)
        }
        return (isRetiring ? [Step("retire the pods beyond \(count)") { [unowned self] in retire(beyond: count) }] : []) + [resize]
    }

    /// The flag stays for one more restart. Pods that were given up return with their volumes.
    func forcing(_ pod: Machine, without absent: [Machine]) -> [Step] {
        release.isHarmless = false
        for machine in absent { disable(machine) }
        let force = Step.once("restart \(pod.name) with --force-new-cluster, without \(absent.map(\.name))") { [unowned self] in
            restart([pod]) { $0.flags.forces = true }
        }
        return [pause(20), force, pause(dice.next(below: absent.isEmpty ? 30 : 140))] + (oneIn(3) ? [force, pause(35)] : []) + [
            .once("start the others") { [unowned self] in
                pod.flags.forces = false
                restart(absent)
            }
        ]
    }

    /// Into another namespace, with either token. Then a volume is lost.
    private func moving() -> [Step] {
        let (count, site) = (release.count, ".moved\(release.episodesLeft)")
        let token = oneIn(2) ? site : release.slots[0].flags.token
        note(nil, "the release moves to \(site), with the token \(token ?? "")")
        scale(to: 0)
        for machine in release.slots {
            machine.site = site
            machine.flags.token = token
        }
        scale(to: count)
        return [convergence()] + (count >= 3 ? mountFailure(of: [release.slots[1]]) : [])
    }

    /// Staging shares production's archive. It begins empty, or with copies of the volumes. Then production may lose its own.
    private func cloning() -> [Step] {
        let (site, volumes) = (".staging\(release.episodesLeft)", oneIn(3) ? release.snapshots.last : nil)
        let clones = release.pods.prefix(volumes?.count ?? 1).map { addMachine(named: $0.name) }
        // A clone that reaches the original is refused. With the original's token, it looks like a move unless the original answers.
        let isConnected = volumes != nil && isCalm(since: time) && oneIn(2)
        let token = isConnected && oneIn(2) ? release.slots[0].flags.token : site
        for clone in clones {
            clone.site = site
            clone.flags.token = token
            clone.flags.choice = release.slots[0].flags.choice
            clone.peerSecret = isConnected ? 0 : clones[0].number
        }
        for (place, clone) in clones.enumerated() {
            clone.volume = volumes?[place].snapshot() ?? Volume()
            clone.flags.others = clones.filter { $0 !== clone }.map(\.listing)
            enable(clone)
        }
        note(nil, "a clone starts in \(site), \(volumes == nil ? "empty" : "on copies of the volumes")")
        let end = Step.once("remove the clone") { [unowned self] in for clone in clones { discardVolume(of: clone) } }
        // Production may be down meanwhile, and then does not outlive the clone.
        guard isConnected || oneIn(2) else {
            for pod in release.pods { disable(pod) }
            return [pause(50), end] + mountFailure(of: release.pods)
        }
        return [pause(50), end, convergence()] + (oneIn(3) ? [] : mountFailure(of: release.pods))
    }

    /// An outdated version keeps no record, and works with no other member. So the cluster need not serve until it is upgraded.
    private func switchingVersions(of pods: [Machine]) -> [Step] {
        pedigree[pods[0]]?.isUnrecorded = true
        let changes = [true, false].map { isOld in
            Step.once("\(isOld ? "downgrade" : "upgrade") \(pods.map(\.name))") { [unowned self] in
                restart(pods) { machine in
                    machine.seemsOld = isOld
                    machine.volume.record = nil
                }
            }
        }
        return [changes[0], pause(30), changes[1], convergence()]
    }
}
