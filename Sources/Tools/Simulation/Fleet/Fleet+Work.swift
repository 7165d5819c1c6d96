import Archive
import Base
import Consensus
import Keyspace
import LogFormat
import Node
import Replica
import Start
import Storage

// `StartWork` on a simulated volume.
extension Fleet {
    func perform(_ work: StartWork, on member: Machine) throws -> WorkResult {
        let limits = plan.storageLimits
        switch work {
        case .open(let reply): return reply(try member.volume.open())
        case .checkFirstFlags(_, let reply), .refuseEtcd(_, let reply): return reply(())
        case .listen(_, let reply): return reply(member.place)
        case .examine(let damage, let reply):
            let repair = try Repair(
                damage, in: member.disk, storageLimits: limits, limits: plan.nodeLimits, now: member.clock.instant(at: now))
            note(member.number, turningPoint: true, "finds damage: \(damage.summary)")
            member.repair = repair
            return reply(DataSummary(repair, readable: Salvage.end(of: member.disk)))
        case .markForce(let isSpent, let reply):
            member.volume.hasSpentForce = isSpent
            return reply(())
        case .save(let record, let reply):
            member.volume.record = record.lines
            return reply(())
        case .mark(let destination, let reply):
            member.volume.destination = destination?.line
            return reply(())
        case .draft(let rebuild, let reply):
            let draft = SimulatedDisk()
            draft.syncsUntilFailure = member.disk.syncsUntilFailure
            member.loaded = nil
            member.volume.rebuilt = draft
            return reply(
                rebuild.write(into: draft, from: member.disk, or: sharedArchive, nowMs: { member.clock.wallMs(at: now) }, limits: limits))
        case .discardDraft(let reply):
            member.volume.rebuilt = nil
            return reply(())
        case .load(let reply): return reply(member.reading { () throws(RecoveryFailure) in try load(member) })
        case .inspect(let request, let reply):
            let contents = sharedArchive.map { ArchiveContents(of: $0, for: request) } ?? .nothing
            return reply((contents, member.volume.hasDataSetAside ? "removed-ID" : nil))
        case .create(let identity, let reply): return reply(member.keep(try Storage.make(identity, in: member.disk, limits: limits)))
        case .recover(let loadsStore, let reply):
            return reply(member.reading { () throws(RecoveryFailure) in member.keep(try recover(member, loadsStore: loadsStore)) })
        case .emptyLog(let reply):
            var remains = try Remains(member.disk, limits: limits)
            try remains?.emptyLog()
            return reply(member.keep(try recover(member)))
        case .rewrite(let identity, let reply), .settle(let identity, let reply):
            let rewritten = try member.recovered.map {
                try Storage.rewrite($0, in: member.disk, limits: limits) { $0.write(token: 1, identity: identity) }
            }
            return reply(member.keep(rewritten))
        case .restore(let identity, let request, let reply): return reply(try restore(as: identity, for: request, on: member))
        case .force(let record, let reply): return reply(try force(record, on: member))
        case .readEtcd(let reply):
            guard let etcd = member.volume.etcd else { preconditionFailure("the volume has no files of etcd's") }
            return reply(etcd)
        case .digestEtcd: preconditionFailure("`RestoreRun` covers restored copies")
        case .convert(let conversion, let reply): return reply(try convert(&member.volume, by: conversion))
        case .survey(let sources, _, let reply):
            return reply(sources.compactMap { source in node(of: source, from: member).map { (source.member, $0.node.replica.holdings) } })
        case .download(let download, let reply): return reply(try self.download(by: download, to: member))
        }
    }

    private func recover(_ member: Machine, loadsStore: Bool = true) throws(RecoveryFailure) -> Recovered? {
        // Without a restorer, the running member replays the whole log, as after `--force-new-cluster`.
        let replays = !loadsStore || member.incarnation % 3 == 0
        member.loaded = nil
        member.restorer = replays ? nil : Restorer(recording: plan.history, memoryBytes: plan.replicaLimits.memoryBytes)
        guard case .member(let recovered) = try Storage.recover(from: member.disk, limits: plan.storageLimits, replayer: member.restorer)
        else { return nil }
        if let cut = recovered.cut { note(member.number, "cuts the end of its log at \(cut)") }
        return recovered
    }

    private func load(_ member: Machine) throws(RecoveryFailure) -> DataSummary {
        guard let disk = member.recovered.take(), let first = disk.bootstrap, let start = member.start else {
            preconditionFailure("a node was ordered for a member without a cluster")
        }
        var limits = plan.replicaLimits
        var parameters = plan.parameters
        var nodeLimits = plan.nodeLimits
        adjust(&limits, &parameters, &nodeLimits, for: member)
        let time = member.clock.instant(at: now)
        let restorer = member.restorer.take() ?? Restorer()
        let log = WriteAheadLog(disk, limits: plan.storageLimits, now: time)
        var replica = try Replica(
            disk, on: log, from: member.disk, first: first, seed: member.dice.next(), parameters: parameters,
            storageLimits: plan.storageLimits,
            limits: limits, restorer: restorer, now: time)
        replica.startRecord(plan.history)
        replica.isWatched = sink != nil
        let process = Machine.Process(start.makeNode(replica, on: log, limits: nodeLimits, features: member.volume.claims, now: time))
        member.loaded = process
        return DataSummary(process.node)
    }

    private func force(_ record: StartRecord, on member: Machine) throws -> (LogSummary?, StartRecord) {
        guard let disk = member.recovered else { return (nil, record) }
        var saved = record
        let forced = try ForcedCluster.force(disk, in: member.disk, as: record.cluster, limits: plan.storageLimits) { left in
            saved.leave(left.members, as: disk.identity.member)
            member.volume.record = saved.lines
        }
        return (member.keep(forced ?? disk), saved)
    }

    private func restore(as founder: Identity, for request: RestoreRequest, on member: Machine) throws -> (LogSummary?, StartRecord) {
        guard let sharedArchive else { preconditionFailure("a restore was ordered without an archive") }
        var keyspace = Keyspace()
        var identity = founder
        let (_, record) = try RestoredCluster.load(
            from: sharedArchive, for: request, into: &keyspace, salt: UInt32(member.dice.next() >> 32),
            nowMs: { member.clock.wallMs(at: now) },
            progress: { _, _ in })
        identity.cluster = record.cluster
        try member.volume.beginDraft()
        try RestoredCluster.fill(member.disk, as: identity, with: keyspace, limits: plan.storageLimits)
        member.volume.record = record.lines
        member.volume.isDraft = false
        return (member.keep(try recover(member)), record)
    }

    // MARK: etcd's files, which hold no keys here

    private func convert(_ volume: inout Volume, by conversion: ConversionPlan) throws {
        guard let end = volume.etcd?.copy.end else { return }
        let base = conversion.base(after: end, term: end.term)
        var keyspace = Keyspace()
        keyspace.beginAnew(at: base.index, revision: base.index.rawValue)
        try volume.beginDraft()
        try conversion.write(keyspace, term: base.term, in: volume.disk, limits: plan.storageLimits)
        volume.isDraft = false
        volume.etcd = nil
        volume.claims = conversion.claims
    }

    private func node(of source: DownloadPlan.Source, from member: Machine) -> Machine.Process? {
        guard let other = listener(at: source.endpoint, from: member), !isCut(member, other) else { return nil }
        return other.process?.node.identity.member == source.member ? other.process : nil
    }

    private func download(by download: DownloadPlan, to member: Machine) throws -> Bool {
        try member.volume.beginDraft()
        if let (base, state) = download.snapshot {
            let source = listener(at: download.source.endpoint, from: member)?.disk
            let file = DiskFile.snapshot(base.index.rawValue)
            guard let content = try? source?.read(file, offset: SnapshotHeader.contentStart, count: 1 << 30) else { return false }
            let snapshot = try FirstSnapshot(of: download.identity, at: base, state, in: member.disk, limits: plan.storageLimits)
            try snapshot.append(content)
            try snapshot.finish()
        } else {
            _ = try Storage.make(
                Identity(member: MemberID(member.dice.next() | 1), name: member.name), in: member.disk, limits: plan.storageLimits)
        }
        member.volume.isDraft = false
        member.volume.etcd = nil
        member.volume.claims = download.claims
        return true
    }
}
