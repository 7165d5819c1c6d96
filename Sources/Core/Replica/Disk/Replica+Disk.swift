@_spi(Sabotage) import Base
import Consensus
import Keyspace
import LogFormat
import Storage

// What the disk reports, and what is read back from it.
extension Replica {
    mutating func hear(_ log: borrowing WriteAheadLog, into effects: inout ReplicaEffects) {
        core.storage.startTurn(log, into: &storageEvents)
        for event in storageEvents { obey(event, into: &effects) }
        storageEvents.clear()
    }

    private mutating func obey(_ event: StorageEvent, into effects: inout ReplicaEffects) {
        switch event {
        case .durable(let token):
            return logWriter.noteDurable(token, &core, into: &effects)
        case .entries(let request, let entries):
            finishRead(diskReads.end(request), entries, into: &effects)
        case .unreadable(let request, let index, let damage):
            failRead(diskReads.end(request), from: index, damage, into: &effects)
        case .snapshotDurable(let index):
            snapshotIsDurable(index, into: &effects)
        case .snapshotFailed(let index, _):
            snapshotFailed(index, into: &effects)
        case .snapshotBytes(let request, let bytes):
            switch diskReads.end(request) {
            case .scrub: scrubber.scrubbed(snapshot: bytes ?? Bytes(), core, into: &effects)
            case .lend(let call): effects.fetched.append((call, .snapshot(bytes ?? Bytes())))
            default: effects.snapshotPieces.append(SnapshotPiece(id: request, bytes: bytes))
            }
        case .full:
            room.noteFull(&core, into: &effects)
        case .spaceReturned:
            room.noteSpaceReturned(core, into: &effects)
        case .failed(let failure):
            // An fsync error is final (fsyncgate): nothing else of this turn may happen.
            effects.failure = .storage(failure)
        }
        if core.limits.sabotage != .upkeepNotWoken { upkeep.isDirty = true }
    }

    private mutating func finishRead(_ purpose: DiskRead?, _ entries: [Entry], into effects: inout ReplicaEffects) {
        switch purpose {
        case .apply:
            applier.noteLoaded()
            apply(entries, into: &effects)
        case .load(let token):
            core.input.loaded.append(Loaded(token: token, entries: entries))
        case .scrub:
            scrubber.scrubbed(entries, core)
        case .lend(let call):
            effects.fetched.append((call, .entries(entries)))
        case .log(let id, let from, let maxBytes, let judged, let commitIndex):
            let open = entries.prefix { $0.index <= judged || !$0.mayEndRights }
            if open.count == entries.count, let last = open.last?.index, last < min(from, core.raft.durableIndex) {
                let purpose = DiskRead.log(id, from: from, maxBytes: maxBytes, judged: judged, commitIndex: commitIndex)
                return diskReads.read(purpose, from: last.next, through: core.raft.durableIndex, maxBytes: maxBytes, &core)
            }
            core.answer(id, size: 0, .log(open.filter { $0.index >= from }, commitIndex: commitIndex), into: &effects)
        case nil:
            preconditionFailure("the disk answered a read that nobody asked for")
        }
    }

    private mutating func failRead(_ purpose: DiskRead?, from index: Index, _ damage: Damage, into effects: inout ReplicaEffects) {
        scrubber.noteDamage(damage, atEntry: index, core, into: &effects)
        // Neither in the store nor in memory: only another member can give it, at a start.
        if index > core.keyspace.appliedIndex, index < core.raft.firstIndexInMemory { effects.failure = .storage(.damaged(damage)) }
        switch purpose {
        case .log(let id, _, _, _, _):
            let failure = Failure(.unavailable, "this member's log is damaged there (\(damage.summary)): ask another member")
            return core.answer(id, size: 0, .failed(failure), into: &effects)
        case .scrub: scrubber.skipDamage(at: index, core)
        default: break
        }
        finishRead(purpose, [], into: &effects)
    }

    /// The disk has a snapshot, this member's own or another's.
    private mutating func snapshotIsDurable(_ index: Index, into effects: inout ReplicaEffects) {
        if installer.planReload(of: index, core, into: &effects) { return }
        if !snapshotter.noteDurable(index, &core) { finishInstalling(index, into: &effects) }
        if !core.storage.isFull, let cut = core.input.compactThrough {
            let bytes = snapshotter.keptLogBytesForOthers(times: core.limits.keptLogFactorAfterSnapshot, core)
            core.input.compactThrough = min(cut, catchUp.retain(upTo: bytes, core, into: &effects) ?? cut)
        }
        scrubber.noteNewSnapshot(core, into: &effects)
        sender.removeOldSnapshots(&core)
    }

    /// It is durable: now it takes the place of what was.
    private mutating func finishInstalling(_ index: Index, into effects: inout ReplicaEffects) {
        guard let snapshot = installer.arrived(index), let installed = installer.finish(into: &effects) else { return }
        let point = snapshot.point
        // It may have been overtaken by entries meanwhile.
        if point.index > core.keyspace.appliedIndex || core.limits.sabotage == .olderSnapshotInstalled {
            let old = core.keyspace.frozen()
            effects.released = old
            let (isDigested, history) = (core.keyspace.digested != nil, core.keyspace.historyLimits)
            core.keyspace = installed
            memory.pins.noteInstalled(over: old, &core.keyspace)
            memory.review(&snapshotter, &core, into: &effects)
            snapshotter.noteRestored(core.keyspace)
            core.successionRecord.begin(at: point)
            writes.giveUpCovered(by: point, &core, into: &effects)
            if isDigested {
                core.keyspace.beginHistory(within: history)
                core.keyspace.startDigest()
            }
        }
        if point.index > core.raft.commitIndex {
            core.input.installed = snapshot
        } else {
            core.input.tookSnapshot = point
        }
        snapshotter.cutLog(behind: point, &core)
    }

    private mutating func snapshotFailed(_ index: Index, into effects: inout ReplicaEffects) {
        room.noteFailedSnapshot(pastBytes: snapshotter.snapshotting?.pastBytes ?? 0, core)
        if !snapshotter.noteFailed(index, core, into: &effects), let needed = installer.incomingIndex {
            room.noteUnfitSnapshot(needed, core, into: &effects)
            installer.giveUp("the disk is full", &core, into: &effects)
        }
    }
}

extension Entry {
    fileprivate var mayEndRights: Bool {
        guard kind == .auth else { return false }
        return switch try? AuthChange(decoding: data, version: version) {
        case .signIn, .renew: false
        default: true
        }
    }
}
