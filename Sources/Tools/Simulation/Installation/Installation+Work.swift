import Archive
import Base
import Consensus
import Keyspace
import LogFormat
import Node
import Replica
import Start
import Storage

// `StartWork` on a simulated volume. `World` covers repairs, and `ConversionRun` the choice among etcd's copies.
extension Installation {
    func perform(_ work: StartWork, on machine: Machine) throws -> WorkResult {
        let limits = plan.storageLimits
        switch work {
        case .open: return .opened(try open(&machine.volume))
        case .checkFirstFlags, .refuseEtcd: break
        case .repair(let damage): throw damage
        case .listen:
            let own = Advertisement(peerURLs: [machine.url], clientURLs: machine.clientURLs, token: machine.token)
            return .listening(StartPlace(listen: machine.listing.hostPort, address: machine.listing.hostPort, isAdvertised: false, own))
        case .convert: try convert(&machine.volume)
        case .inspect(let owner):
            let contents =
                installer.hasArchive
                ? .data(obstacle: nil) : release.hasArchive ? ArchiveContents(of: release.archive, for: owner) : .nothing
            return .inspected(contents, setAside: machine.volume.hasDataSetAside ? "removed-ID" : nil)
        case .markForce(let isSpent):
            (machine.volume.hasSpentForce, machine.volume.forcedInto) = (isSpent, isSpent ? machine.volume.forcedInto : nil)
        case .save(let record): machine.volume.record = record.line
        case .load: return try load(machine)
        case .create(let identity):
            if kind == .automatic { register.catchUps[identity.member] = register.commitIndex }
            return keep(try Storage.make(identity, in: machine.disk, limits: limits), on: machine)
        case .recover: return keep(try recover(machine), on: machine)
        case .emptyLog:
            var remains = try Remains(machine.disk, limits: limits)
            try remains?.emptyLog()
            return keep(try recover(machine), on: machine)
        case .rewrite(let identity), .settle(let identity, _):
            // The worst moment: the others do not know yet that the cluster exists.
            if case .settle = work, register.cluster == nil, isStormy, oneIn(2) { isolate(machine) }
            let rewritten = try machine.recovered.map {
                try Storage.rewrite($0, in: machine.disk, limits: limits) { $0.write(token: 1, identity: identity) }
            }
            return keep(rewritten, on: machine)
        case .restore(let identity, let owner): return try restore(as: identity, for: owner, on: machine)
        case .force(let record): return keep(try force(record, on: machine), on: machine)
        }
        return .done
    }

    private func keep(_ found: Recovered?, _ record: StartRecord? = nil, on machine: Machine) -> WorkResult {
        machine.recovered = found
        return .recovered(found.map(LogSummary.init), record)
    }

    private func open(_ volume: inout Volume) throws -> DirectoryFacts {
        if volume.isDraft { (volume.disk, volume.isDraft) = (SimulatedDisk(), false) }
        var facts = DirectoryFacts()
        (facts.identity, facts.needsConversion) = (try Storage.identity(in: volume.disk), volume.etcdMember != nil)
        (facts.record, facts.spentForce) = (volume.record.flatMap(StartRecord.init(line:)), volume.hasSpentForce ? "the marker" : nil)
        return facts
    }

    private func recover(_ machine: Machine) throws -> Recovered? {
        machine.loaded = nil
        guard case .member(let recovered) = try Storage.recover(from: machine.disk, limits: plan.storageLimits) else { return nil }
        return recovered
    }

    private func convert(_ volume: inout Volume) throws {
        guard let identity = volume.etcdMember else { return }
        var keyspace = Keyspace()
        keyspace.beginAnew(at: 100, revision: 100)
        volume.isDraft = true
        try RestoredCluster.fill(volume.disk, as: identity, with: keyspace, limits: plan.storageLimits)
        (volume.isDraft, volume.etcdMember) = (false, nil)
    }

    private func restore(as founder: Identity, for owner: String?, on machine: Machine) throws -> WorkResult {
        var keyspace = Keyspace()
        var identity = founder
        let (found, record) = try RestoredCluster.load(
            from: release.archive, for: owner, into: &keyspace, salt: UInt32(dice.next() >> 32), nowMs: { wallMs(of: machine) },
            progress: { _, _ in })
        checkRestore(of: found.timeline, as: record.cluster, on: machine)
        identity.cluster = record.cluster
        machine.volume.isDraft = true
        machine.disk.lose(try machine.disk.list().map(\.file))
        try RestoredCluster.fill(machine.disk, as: identity, with: keyspace, limits: plan.storageLimits)
        (machine.volume.record, machine.volume.isDraft) = (record.line, false)
        return keep(try recover(machine), record, on: machine)
    }

    private func force(_ record: StartRecord, on machine: Machine) throws -> Recovered? {
        guard let disk = machine.recovered else { return nil }
        let forced = try ForcedCluster.force(disk, in: machine.disk, as: record.cluster, limits: plan.storageLimits) {
            machine.volume.record = record.line
            if kind == .mishandled { checkForce(outOf: disk.identity.cluster, record, on: machine) }
        }
        if forced != nil, kind != .mishandled { register.fork(to: record.cluster, through: min(machine.appliedIndex, disk.lastIndex)) }
        return forced ?? disk
    }

    private func load(_ machine: Machine) throws -> WorkResult {
        guard let disk = machine.recovered.take(), let first = disk.bootstrap, let start = machine.start else {
            preconditionFailure("a node was ordered for a member without a cluster")
        }
        let log = WriteAheadLog(disk, limits: plan.storageLimits, now: now)
        var parameters = plan.parameters
        if kind == .mishandled { parameters.nonce = 1 + dice.next(below: 1 << 40) }
        var replica = try Replica(
            disk, on: log, from: machine.disk, first: first, seed: dice.next(), parameters: parameters, storageLimits: plan.storageLimits,
            limits: plan.replicaLimits, now: now)
        replica.startRecord(plan.history)
        var limits = plan.nodeLimits
        (limits.transferPatience, limits.replacementGrace, limits.dialPatience) = (.seconds(1), .milliseconds(50), .milliseconds(400))
        if machine.forceAtStart == nil { machine.volume.forcedInto = nil }
        let process = SimulatedMember.Process(start.makeNode(replica, on: log, limits: limits, now: now))
        (machine.loaded, machine.loadedAt, machine.volume.cluster) = (process, now, disk.identity.cluster)
        return .loaded(NodeReport(process.node))
    }
}
