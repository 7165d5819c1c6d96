import Keyspace
import Base
import Consensus
import DequeModule
import Storage

// What the disk reports, and what is read back from it.
extension Replica {
    mutating func hear(_ log: borrowing WriteAheadLog, into effects: inout ReplicaEffects) {
        storage.startTurn(log, into: &storageEvents)
        for event in storageEvents { obey(event, into: &effects) }
        storageEvents.clear()
    }

    private mutating func obey(_ event: StorageEvent, into effects: inout ReplicaEffects) {
        switch event {
        case .durable(let token):
            durable = WriteToken(token)
            input.durable = durable
            while let first = whenDurable.first, first.token <= durable {
                effects.send.append(first.message)
                whenDurable.removeFirst()
            }
        case .entries(let request, let entries):
            finishRead(request, entries, into: &effects)
        case .unreadable(let request, let index, let damage):
            failRead(request, from: index, damage, into: &effects)
        case .snapshotDurable(let index):
            snapshotIsDurable(index, into: &effects)
        case .snapshotFailed(let index, _):
            snapshotFailed(index, into: &effects)
        case .snapshotBytes(let request, let bytes):
            switch diskReads.removeValue(forKey: request) {
            case .scrub: scrubbed(snapshot: bytes ?? Bytes(), into: &effects)
            case .lend(let call): effects.fetched.append((call, .snapshot(bytes ?? Bytes())))
            default: effects.snapshotPieces.append(SnapshotPiece(id: request, bytes: bytes))
            }
        case .full:
            if isWatched { effects.events.append(.diskFull) }
            // Before a write is refused, what can be is given back: the log behind the last snapshot, and that behind a new one.
            guard storage.neededLogBytes > 2 * storage.usualSegmentBytes else { break }
            if let snapshot = raft.snapshot { input.compactThrough = snapshot.index }
            if maySnapshot { makingRoomUntil = now + limits.roomPatience }
        case .spaceReturned:
            if isWatched, !lacksRoomToCatchUp { effects.events.append(.spaceReturned) }
            makingRoomUntil = .zero
        case .failed(let failure):
            // An fsync error is final (fsyncgate): nothing else of this turn may happen.
            effects.failure = .storage(failure)
        }
    }

    private mutating func finishRead(_ request: UInt64, _ entries: [Entry], into effects: inout ReplicaEffects) {
        switch diskReads.removeValue(forKey: request) {
        case .apply:
            isLoadingToApply = false
            apply(entries, into: &effects)
        case .load(let token):
            input.loaded.append(Loaded(token: token, entries: entries))
        case .scrub:
            scrubbed(entries)
        case .lend(let call):
            effects.fetched.append((call, .entries(entries)))
        case .log(let id, let from, let maxBytes, let judged, let commitIndex):
            let open = entries.prefix { $0.index <= judged || !$0.mayEndRights }
            if open.count == entries.count, let last = open.last?.index, last < min(from, raft.durableIndex) {
                let purpose = DiskRead.log(id, from: from, maxBytes: maxBytes, judged: judged, commitIndex: commitIndex)
                return read(purpose, from: last.next, through: raft.durableIndex, maxBytes: maxBytes)
            }
            answer(id, size: 0, .log(open.filter { $0.index >= from }, commitIndex: commitIndex), into: &effects)
        case nil:
            preconditionFailure("the disk answered a read that nobody asked for")
        }
    }

    private mutating func failRead(_ request: UInt64, from index: Index, _ damage: Damage, into effects: inout ReplicaEffects) {
        found(damage, atEntry: index, into: &effects)
        // Neither in the store nor in memory: only another member can give it, at a start.
        if index > keyspace.appliedIndex, index < raft.firstIndexInMemory { effects.failure = .storage(.damaged(damage)) }
        switch diskReads[request] {
        case .log(let id, _, _, _, _):
            diskReads[request] = nil
            let failure = Failure(.unavailable, "this member's log is damaged there (\(damage.summary)): ask another member")
            return answer(id, size: 0, .failed(failure), into: &effects)
        // The snapshot that mends it covers the rest, unless one does already.
        case .scrub: scrub.next = index <= raft.snapshotIndex ? raft.snapshotIndex.next : scrub.last.next
        default: break
        }
        finishRead(request, [], into: &effects)
    }

    mutating func readSnapshot(_ purpose: DiskRead, _ index: Index, offset: Int) {
        lastDiskRead += 1
        diskReads[lastDiskRead] = purpose
        storage.readSnapshot(request: lastDiskRead, index: index, offset: offset, count: Fetch.pieceBytes)
    }

    mutating func load(_ load: Load) {
        read(.load(load.token), from: load.from, through: load.through, maxBytes: load.maxBytes)
    }

    mutating func readLog(_ id: RequestID, from: Index, maxBytes: Int, into effects: inout ReplicaEffects) {
        let from = max(from, firstIndex)
        let last = raft.durableIndex
        guard from <= last else {
            answer(id, size: 0, .log([], commitIndex: raft.commitIndex), into: &effects)
            return
        }
        // A member that lags, or has just started, may hold an entry that takes rights away and is not applied yet. The caller was not
        // judged by it, so the log ends there for now: all that is not applied is looked through.
        let judged = keyspace.appliedIndex
        let purpose = DiskRead.log(id, from: from, maxBytes: maxBytes, judged: judged, commitIndex: raft.commitIndex)
        read(purpose, from: max(min(from, judged.next), firstIndex), through: last, maxBytes: maxBytes)
    }

    mutating func read(_ purpose: DiskRead, from: Index, through: Index, maxBytes: Int) {
        lastDiskRead += 1
        diskReads[lastDiskRead] = purpose
        let lane: DiskOperation.Lane = if case .scrub = purpose { .background } else { .read }
        storage.read(request: lastDiskRead, from: from, through: through, maxBytes: maxBytes, lane: lane)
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
