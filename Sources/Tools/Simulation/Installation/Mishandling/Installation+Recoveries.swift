import Archive
import Base
import Consensus
import Health
import Keyspace
import LogFormat
import Node
import Replica
import Start

/// What the checkers know of an `Installation`'s disasters.
struct Disasters {
    /// The keys of all acknowledged writes, and their revisions.
    var acknowledged: [Bytes] = []
    var revisions: Set<UInt64> = []
    /// The acknowledged keys that some copy within reach had when the operator chose to rebuild.
    var owed: [Bytes] = []
    /// The clusters that a rebuild has replaced.
    var replaced: [ClusterID] = []
    /// By machine: what it was when it set its data aside.
    var roles: [Int: Configuration.Member] = [:]
    var hasRebuilt = false
    /// The follow code that the rebuilt member has logged.
    var invitation: String?
    /// These lost machines return during the rebuild, which counts as a further fault.
    var early: [Machine] = []
    /// Their return is scheduled, so they cannot miss this recovery.
    var isReturnDue = false
    var isDisturbed = false
    /// An outage of the archive may have kept a member from accepting its code.
    var hadOutage = false
    /// Members were forced, so several clusters take writes, and issue the same revisions.
    var isSplit = false

    mutating func begin() {
        owed = []
        roles = [:]
        hasRebuilt = false
        isDisturbed = false
        hadOutage = false
    }
}

// What must hold after each disaster.
extension Installation {
    func checkWrite(of key: Bytes, at revision: UInt64, on machine: Machine) {
        guard machine.peerSecret == 0, !isStranger(machine), !disasters.isSplit else { return }
        guard let cluster = machine.process?.node.identity.cluster else { return }
        if disasters.replaced.contains(cluster) { report("one-cluster", machine, "takes a write, although its cluster was rebuilt") }
        if !disasters.revisions.insert(revision).inserted { report("revisions", machine, "issues revision \(revision) a second time") }
        disasters.acknowledged.append(key)
    }

    /// Once the remedies have stayed the same for a while.
    func checkAdvice() {
        for pod in release.pods { checkAdvice(remedies(of: pod), of: pod) }
        for stranger in complications.strangers where leaders.isEmpty {
            for case .follow(let follow) in remedies(of: stranger) where follow.code.cluster == stranger.volume.cluster {
                report("advice", stranger, "of an unrelated cluster invites the last copy of another")
            }
        }
    }

    private func checkAdvice(_ remedies: [Remedy], of pod: Machine) {
        var hidesSlowClock = pod.clock.wallError < 0
        var hasOfferedRebuild = false
        for remedy in remedies {
            switch remedy {
            case .correctClock: hidesSlowClock = false
            case .rebuild(let rebuild):
                if hidesSlowClock { report("advice", pod, "offers a rebuild without saying first that its clock is slow") }
                hasOfferedRebuild = true
                checkCaveats(of: rebuild, offeredBy: pod)
            case .follow(let follow) where concernsStrangers(follow.code):
                let isLastResort = hasOfferedRebuild || pod.process?.node.replica.leader != nil
                if !isLastResort { report("advice", pod, "is told to follow an unrelated cluster before it is offered a rebuild") }
                if follow.facts.isRelative { report("advice", pod, "takes an unrelated cluster for a relative") }
            default: break
            }
        }
    }

    private func checkCaveats(of rebuild: Remedy.Rebuild, offeredBy pod: Machine) {
        if complications.mayHideQuorum { report("advice", pod, "offers a rebuild, although a quorum may run behind failed handshakes") }
        for voter in complications.untrusted where voter.isUp && pedigree[voter] === pedigree[pod] {
            guard Salvage.end(of: voter.disk) > rebuild.copy.end, !rebuild.unheard.contains(voter.name) else { continue }
            report("advice", pod, "does not say that \(voter.name), which fails in TLS, may have a better copy")
        }
        guard let hidden = complications.hiddenArchive, rebuild.archiveDoubt == nil else { return }
        if holdsMore(Archive(hidden.store, cipher: hidden.key), than: rebuild, of: pod) {
            report("advice", pod, "does not say that the archive, which it cannot read, may have a better copy")
        }
    }

    /// Only the timelines under the archive's own key count.
    func holdsMore(_ archive: Archive, than rebuild: Remedy.Rebuild, of pod: Machine) -> Bool {
        guard let cluster = pod.volume.cluster, let timelines = try? archive.readableTimelines(named: "\(cluster)") else { return false }
        return timelines.compactMap { try? archive.catalog(of: $0).end }.contains {
            LogPosition(index: $0.index, term: $0.term) > rebuild.copy.end
        }
    }

    /// Reads the disks themselves, and not what their members tell.
    func noteBestCopy(beside member: Machine) {
        let fellows = release.pods.filter { $0.isUp && $0.volume.cluster == member.volume.cluster }
        var found = Set(fellows.flatMap(keys))
        if release.hasArchive, let cluster = member.volume.cluster {
            var keyspace = Keyspace()
            let plan = try? release.archive.plan(.latest, TimelineChoice(named: "\(cluster)"))
            if let plan, (try? release.archive.restore(plan, into: &keyspace, progress: { _, _ in })) != nil {
                found.formUnion(keys(in: keyspace))
            }
        }
        disasters.owed = disasters.acknowledged.filter(found.contains)
    }

    private func keys(on machine: Machine) -> [Bytes] {
        guard let salvage = Salvage(machine.disk) else { return [] }
        return keys(in: salvage.keyspace)
    }

    private func keys(in keyspace: borrowing Keyspace) -> [Bytes] {
        var found: [Bytes] = []
        _ = keyspace.allEntries(in: .prefix("k")) {
            found.append($0.key)
            return true
        }
        return found
    }

    func witness(_ parting: Parting, on machine: Machine) {
        if isStranger(machine) { return report("strangers", machine, "of an unrelated cluster stops serving: \(parting.reason)") }
        switch parting {
        case .rebuild(_, let record, _):
            guard let old = pedigree[machine] else { return }
            pedigree.history(of: record.cluster, on: machine, at: time).parent = old
            disasters.replaced.append(old.cluster)
            disasters.hasRebuilt = true
        case .follow(let id, _): disasters.roles[machine.number] = (machine.loaded ?? machine.process)?.node.replica.configuration[id]
        case .setAside, .hold: break
        }
    }

    /// Once the cluster is complete again.
    func checkRecovery() {
        if release.codes.count > 2, !disasters.isDisturbed { report("codes", "one disaster has taken the codes \(release.codes)") }
        for pod in release.pods {
            let ancestors = pod.hello(to: 0)?.features.record?.lineage.ancestors
            if pedigree[pod]?.parent != nil, ancestors?.isEmpty == true {
                report("ancestry", pod, "does not know that its cluster was recovered")
            }
            let found = Set(keys(on: pod))
            let missing = disasters.owed.count { !found.contains($0) }
            if missing > 0 { return report("best-copy", pod, "lacks \(missing) acknowledged writes that a copy within reach had") }
            guard let before = disasters.roles[pod.number], let after = pod.process?.node.replica.configuration[name: pod.name] else {
                continue
            }
            if after.priority != before.priority || (after.standing == .learner) != (before.standing == .learner) {
                report("membership", pod, "has followed the rebuilt cluster in another role")
            }
        }
    }
}
