import Archive
import Base
import Consensus
import LogFormat
import Node
import Replica
import Start
import Storage

// Holds what `Start` decides against the true ancestry. A member is blamed only for what it could have found out.
extension Installation {
    /// Nothing has kept members from each other or from the archive since then.
    func isCalm(since time: Instant) -> Bool { stormEnd == .zero || time >= stormEnd + .seconds(3) }

    /// The machines at listed addresses that have been running since before this one started.
    private func witnesses(of machine: Machine) -> [Machine] {
        guard isCalm(since: machine.startTime) else { return [] }
        return machine.flagsAtStart.others.compactMap { listener(at: $0.endpoint, from: machine) }.filter {
            $0.process != nil && $0.startTime + .seconds(3) < machine.startTime && $0.flags.token == machine.flags.token && !$0.seemsOld
        }
    }

    /// After each turn: a cluster has one history, users included.
    func checkHistory(of machine: Machine, _ process: Machine.Process, _ applied: [(index: Index, digest: UInt64)]) {
        let history = pedigree.history(of: process.node.identity.cluster, on: machine, at: time)
        if process.node.replica.leader != nil { history.ledAt = time }
        if machine.isLeader { history.removed.formUnion(process.node.replica.configuration.removed) }
        guard !history.isRolledBack else { return }
        if let law = process.node.replica.glance().brokenLaw { return report("invariant", "\(machine.name): \(law)") }
        for entry in applied where history.digests.updateValue(entry.digest, forKey: entry.index) ?? entry.digest != entry.digest {
            report("state-machine", "\(machine.name) differs from its cluster at entry \(entry.index)")
        }
    }

    func check(_ verdict: StartVerdict, of machine: Machine) {
        guard let history = pedigree[machine] else { return }
        switch verdict {
        case .run: if let process = machine.loaded { checkRun(of: process, on: machine, history) }
        case .wait where machine.start?.isAskedToRebuild == true: installer.loadedAt[machine.number] = time
        case .wait
        where machine.loaded != nil && !machine.flagsAtStart.forces
            && time > (installer.loadedAt[machine.number] ?? time) + .milliseconds(2_100):
            report("liveness", "\(machine.name) waits over two seconds for the others or the archive")
        case .startOver(.setAside(let id, _, _)) where !history.removed.contains(id):
            let others = members.filter { $0 !== machine && pedigree[$0] === history }
            let hasQuorum = others.contains { $0.process?.node.replica.configuration.quorum ?? 0 <= others.count }
            // An answer may be three seconds old, but not older than the start.
            if time > history.ledAt + .seconds(4) || !hasQuorum && time < machine.startTime + .milliseconds(50) {
                report("keeps-data", "\(machine.name) sets its data aside, but its cluster has no quorum without it")
            }
        case .startOver(.hold(let record)):
            guard let hold = record.hold, hold.rival != record.cluster, machine.isLeader, history.writtenAt > machine.startTime,
                time < history.writtenAt + .seconds(2), isCalm(since: history.writtenAt)
            else { return }
            let rivals = release.slots.count { $0.volume.cluster == hold.rival && $0.site == machine.site }
            if rivals < 2 { report("false-hold", "a clone or a lone member holds \(machine.name), whose cluster takes writes") }
        default: break
        }
    }

    private func checkRun(of process: Machine.Process, on machine: Machine, _ history: Pedigree.History) {
        guard isCalm(since: machine.startTime) else { return }
        let (own, witnesses) = (process.node.identity, witnesses(of: machine))
        if members.contains(where: { pedigree[$0] === history && $0.process?.node.identity.member == own.member }) {
            return report("one-identity", "a copy of \(machine.name) runs beside the original")
        }
        let isBehind = witnesses.contains { pedigree[$0] === history && $0.last.appliedIndex > process.node.replica.logEnds.last }
        if isBehind, process.node.replica.configuration.voters == [own.member], process.node.replica.configuration.removed.isEmpty {
            return report("old-data", "\(machine.name) leads alone, although a listed member has later entries")
        }
        // In other modes the archive holds nobody, and a member runs without a quorum if a quorum was replaced.
        guard isAutomatic else { return }
        let resumed = pedigree.archived.contains {
            $0.token == machine.flags.token && $0.history === history.parent && $0.currentAt > history.ledAt + .seconds(1)
        }
        if resumed, !history.wasAskedToWrite, !history.isUnrecorded, history.ledAt > .zero, machine.startTime > history.ledAt + .seconds(1)
        {
            return report("old-data", "\(machine.name) runs a stand-in for a cluster that has since resumed")
        }
        let listed = witnesses.compactMap { pedigree[$0] }.filter { ($0.firstWrite?.at ?? time) + .seconds(1) < machine.startTime }
        let archived = pedigree.archived.filter { $0.token == machine.flags.token && $0.writtenAt < machine.startTime }.map(\.history)
        if let successor = (listed + archived).first(where: { $0.succeeds(history) && !$0.isRolledBack }) {
            report("old-data", "\(machine.name) runs, although cluster \(successor.cluster) has taken its cluster's place")
        }
    }

    func checkForce(of disk: Recovered, _ record: StartRecord, on machine: Machine) {
        let old = disk.identity.cluster
        // A start finishes an interrupted force, even without the flag.
        let isUnderWay = old == record.cluster && record.lineage.ancestors.first?.cluster != old
        guard machine.volume.forcedInto != record.cluster, !isUnderWay else { return }
        if machine.volume.forcedInto != nil { return report("force", "the same flag forces \(machine.name) twice") }
        if record.cluster == old { return report("force", "\(machine.name) is forced, and keeps the ID of a cluster that may still run") }
        let parent = pedigree.history(of: old, on: machine, at: time)
        machine.volume.forcedInto = record.cluster
        pedigree.history(of: record.cluster, on: machine, at: time).parent = parent
        note(machine, "is forced into cluster \(record.cluster)")
    }

    // MARK: The archive

    func checkStored(_ object: ArchiveObject, by machine: Machine) {
        guard let history = pedigree[machine] else { return }
        let place = pedigree.archived.firstIndex { $0.timeline == object.timeline } ?? pedigree.archived.count
        if place == pedigree.archived.count {
            pedigree.archived.append(.init(timeline: object.timeline, history: history, token: machine.flags.token))
        }
        if isAutomatic, pedigree.archived[place].token != machine.flags.token {
            report("archive", "\(machine.name) writes into another owner's timeline")
        }
        if object.end.index >= machine.last.appliedIndex { pedigree.archived[place].currentAt = history.writtenAt }
        if object.end.index >= history.firstWrite?.through ?? .last {
            pedigree.archived[place].writtenAt = min(pedigree.archived[place].writtenAt, time)
        }
    }

    func checkRestore(of timeline: Timeline, as cluster: ClusterID, on machine: Machine) {
        note(machine, "restores \(timeline) as cluster \(cluster)")
        guard let chosen = pedigree.archived.first(where: { $0.timeline == timeline }) else { return }
        pedigree.history(of: cluster, on: machine, at: time).parent = chosen.history
        guard !release.isChoiceFresh else { return }
        let own = pedigree.archived.filter { $0.token == machine.flags.token }
        let ancestors = pedigree.archived.filter { older in own.contains { $0.history.ancestors.contains { $0 === older.history } } }
        if chosen.token != machine.flags.token, !own.isEmpty, !ancestors.contains(where: { $0.token == chosen.token }) {
            report("restore", "\(machine.name) restores another owner's timeline, not its own")
        }
        if own.contains(where: { $0.writtenAt < time && $0.history.succeeds(chosen.history) }) {
            report("restore", "\(machine.name) restores a superseded timeline")
        }
        if !chosen.history.isUnrecorded,
            pedigree.archived.contains(where: {
                $0.history === chosen.history.parent && $0.currentAt > chosen.history.beganAt + .seconds(1)
            })
        {
            report("restore", "\(machine.name) restores a timeline whose parent has taken writes since the fork")
        }
    }
}
