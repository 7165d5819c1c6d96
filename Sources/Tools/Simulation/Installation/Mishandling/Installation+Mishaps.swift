import Base
import Consensus
import LogFormat
import Node
import Replica
import Start

// Episodes in which two troubles meet: the operator's, and that of the data or a clock.
extension Installation {
    /// Gives the first pods the files of a killed etcd cluster, removed members included. Returns how many.
    func leaveEtcdData() -> Int {
        var model = EtcdModel(seed: dice.next())
        // Nothing promotes a learner under `--bootstrap auto`.
        while model.isRestored || model.members.count > release.slots.count || model.members.contains(where: { !$0.last.learners.isEmpty })
        {
            model = EtcdModel(seed: dice.next())
        }
        for (place, pod) in release.slots.prefix(model.members.count).enumerated() {
            pod.volume.etcd = model.data(of: place, in: release.etcdCluster, at: release.slots.map(\.listing))
        }
        // A member that etcd never finished adding is refused.
        release.isHarmless = model.members.indices.allSatisfy { place in model.acknowledged.contains { $0.voters.contains(place) } }
        return model.members.count
    }

    /// One bit of the pod's oldest entry flips, and then it is restarted in one of three troubles.
    func damaging(_ pod: Machine) -> [Step] {
        let quiet = Step.once("stop the writers") { [unowned self] in release.hasWriters = false }
        let damage = Step.once("damage the log of \(pod.name)") { [unowned self] in
            disable(pod)
            guard let oldest = pod.disk.segments.first else { return }
            pod.disk.damage(.segment(oldest)) { $0[Format.framesStart + Format.frameHeaderBytes] ^= 1 }
            pod.volume.wasDamaged = true
            let other = release.pods[pod.number % release.count]
            let trouble =
                switch dice.next(below: 4) {
                case 0: [Step.once("start \(pod.name)") { [unowned self] in enable(pod) }]
                case 1: forcing(other, without: release.pods.filter { $0 !== other })
                default: moving(without: Array(release.pods.filter { $0 !== pod }.prefix((release.count - 1) / 2)))
                }
            installer.steps.insert(contentsOf: trouble, at: 1)
        }
        return [quiet, Step("wait for calm") { [unowned self] in isCalm(since: time) }, convergence(), pause(20), damage]
    }

    /// The rest must serve before the late pods arrive.
    private func moving(without late: [Machine]) -> [Step] {
        let site = ".moved\(release.episodesLeft)"
        let early = release.pods.filter { pod in !late.contains { $0 === pod } }
        release.pods.forEach(disable)
        for machine in release.slots { machine.site = site }
        restart(early)
        return [
            Step("see a quorum serve at its new addresses") { early.allSatisfy { $0.process?.node.replica.leader != nil } },
            .once("start the late pods") { [unowned self] in restart(late) },
        ]
    }

    /// The pod misses some writes. Then a quorum loses its volumes, and the pod returns as one of the survivors.
    func losingQuorum(beside pod: Machine) -> [Step] {
        release.isHarmless = false
        release.hasWriters = true
        disable(pod)
        let lost = Array(release.pods.filter { $0 !== pod }.prefix(release.count / 2 + 1))
        let lose = Step.once("lose the volumes of \(lost.map(\.name))") { [unowned self] in restart(lost) { $0.volume = Volume() } }
        return [pause(40), lose, pause(5), .once("start \(pod.name), which lags") { [unowned self] in restart([pod]) }, pause(20)]
    }

    /// Twice, another namespace restores production's archive, and is deleted. Production goes on writing.
    func drilling() -> [Step] {
        let drill = addMachine(named: "n1")
        drill.site = ".drill"
        drill.flags.token = "drill"
        drill.peerSecret = drill.number
        release.hasWriters = true
        let rehearsal: () -> [Step] = { [unowned self] in
            [
                .once("begin a drill") { [unowned self] in enable(drill) }, pause(oneIn(3) ? 23 : 45),
                .once("end the drill") { [unowned self] in discardVolume(of: drill) },
            ]
        }
        return rehearsal() + [pause(25)] + rehearsal()
    }

    /// The pod's clock is three years ahead for a while. Later it is among those that a force leaves behind.
    func misdating(_ pod: Machine) -> [Step] {
        let years = 3 * 365 * 86_400_000 as Int64
        let survivor = release.pods[pod.number % release.count]
        release.hasWriters = true
        pod.clock.wallOffset += years
        let force = Step.once("give up all pods but \(survivor.name)") { [unowned self] in
            installer.steps.insert(contentsOf: forcing(survivor, without: release.pods.filter { $0 !== survivor }), at: 1)
        }
        return [pause(30), .once("set the clock right") { pod.clock.wallOffset -= years }, convergence(), pause(20), force]
    }
}
