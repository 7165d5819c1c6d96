import Archive
import Base
import Consensus
import Keyspace
import Node
import Replica
import Start

/// What a Helm release is in a mishandled `Installation`: numbered pods with the same settings, their volumes, and an archive.
struct Release {
    /// Those beyond `count` are stopped, and keep their volumes.
    var slots: [Machine] = []
    var count = 0
    var pods: [Machine] { slots.prefix(count).filter { !away.contains($0.number) } }
    /// The machines that stay switched off, whatever the members print.
    var away: [Int] = []
    /// Copies of the pods' volumes from before each episode.
    var snapshots: [[Volume]] = []

    var hasArchive = false
    var store = MemoryStore()
    var key: MemoryKey?
    var archive: Archive { Archive(store, cipher: key) }
    var isArchiveAway: Bool { store.callsUntilOutage != nil }
    /// By machine.
    var archivers: [Int: (archiver: Archiver, times: AppliedTimes)] = [:]
    let etcdCluster: ClusterID = 0xe7cd
    /// A code goes into the settings of all machines, or only of those that the remedy names.
    var sharesSettings = true
    /// The codes that the operator has set in the present episode.
    var codes: [String] = []
    var isChoiceFresh: Bool { !codes.isEmpty }
    var hasWriters = true
    /// The operator tries the steps of a remedy in their printed order.
    var isOrderly = false

    var episodesLeft = 4
    /// Gives each episode, where a test does not want them drawn.
    var script: (() -> [Installer.Step])?
    /// The manual promises that the present episode needs no operator.
    var isHarmless = true
    var remedies = 0
    /// How often the operator has restarted members as a remedy says, since links and certificates work.
    var rounds = 0
    /// The pod that was last given a rebuild code.
    var rebuilder: Machine?
    /// What a remedy has left to do: the members to remove from a cluster, and the pods that stay stopped during a rebuild.
    var namesakes: [(cluster: ClusterID, member: MemberID)] = []
    var stopped: [Machine] = []
}

extension Installation {
    /// Ten times a second. Clients write to every cluster that has a leader, as they would through a Service.
    func tendRelease() {
        if !isStormy || oneIn(20) { release.store.callsUntilOutage = isStormy && !release.isArchiveAway ? 0 : nil }
        checkAlarms()
        for machine in members {
            // Only in a simulation does a leader that contradicts committed entries freeze a member. After a rollback that is no fault.
            if pedigree[machine]?.isRolledBack == true, machine.process?.node.replica.glance().brokenLaw != nil { cutPower(of: machine) }
            advanceArchiver(of: machine)
            guard machine.isLeader, machine.flags.isAutomatic || kind == .recovered, release.hasWriters else { continue }
            if oneIn(5) { write(to: machine, isUser: oneIn(5)) }
            edit(at: machine)
        }
    }

    private func edit(at machine: Machine) {
        guard let write = editor?.nextWrite(to: machine) else { return }
        pedigree[machine]?.wasAskedToWrite = true
        submit(write, to: machine) { [self] in
            if case .success = $0.result.applied() { pedigree.noteWrite(on: machine, at: time) }
        }
    }

    func write(to machine: Machine, isUser: Bool) {
        let name = Bytes(utf8: kind == .recovered ? "k\(now)-\(machine.number)" : "k\(dice.next(below: 50))")
        let value = Bytes(utf8: "\(now)")
        pedigree[machine]?.wasAskedToWrite = true
        let put = Command.single(.set(key: name, value: .data(value)))
        submit(isUser ? .change(.user(value, .add(hash: name))) : .write(put.encode(), version: Command.version), to: machine) { [self] in
            guard case .success(let outcome) = $0.result.applied() else { return }
            pedigree.noteWrite(on: machine, at: time)
            if kind == .recovered, !isUser { checkWrite(of: name, at: outcome.revision, on: machine) }
        }
    }

    // MARK: The archive

    func beginArchiving(on machine: Machine, for cluster: ClusterID) {
        var limits = ArchiveLimits()
        (limits.shipPause, limits.longestBackoff) = (.milliseconds(100), .milliseconds(300))
        release.archivers[machine.number] = (Archiver(cluster: cluster, limits: limits), AppliedTimes(capacity: 1_024))
    }

    private func advanceArchiver(
        of machine: Machine, after change: (inout Archiver, AppliedTimes, Archiver.Moment) -> Void = { _, _, _ in }
    ) {
        guard let process = machine.process, var own = release.archivers.removeValue(forKey: machine.number) else { return }
        defer { release.archivers[machine.number] = own }
        let moment = Archiver.Moment(now: time, wallMs: machine.clock.wallMs(at: now))
        change(&own.archiver, own.times, moment)
        machine.start?.instruct(&own.archiver)
        own.archiver.advance(process.node.replica, own.times, at: moment)
        (process.node.replica.neededByArchive, own.archiver.events) = (own.archiver.neededEntry, [])
        for order in exchange(&own.archiver.orders, with: []) {
            switch order {
            case .ask(let lane, let body):
                submit(body, to: machine) { [self] answer in
                    process.node.replica.releaseVersion(answer.id)
                    advanceArchiver(of: machine) { $0.answer(lane, with: answer.result, process.node.replica, $1, at: $2) }
                }
            case .run(let lane, let job):
                let done = job.run(on: release.archive)
                if case .stored(let object) = done { checkStored(object, by: machine) }
                later(.milliseconds(5), on: machine) { self.advanceArchiver(of: machine) { $0.finish(lane, with: done, at: $2) } }
            }
        }
    }
}
