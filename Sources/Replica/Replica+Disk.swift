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
        case .snapshotDurable(let index):
            snapshotIsDurable(index, into: &effects)
        case .snapshotFailed(let index, _):
            snapshotFailed(index, into: &effects)
        case .snapshotBytes(let request, let bytes):
            effects.snapshotPieces.append(SnapshotPiece(id: request, bytes: bytes))
        case .full:
            if isWatched { effects.events.append(.diskFull) }
            // Before a write is refused, what can be is given back: the log behind the last snapshot, and that behind a new one.
            guard storage.neededLogBytes > 2 * storage.usualSegmentBytes else { break }
            if let snapshot = raft.snapshot { input.compactThrough = snapshot.index }
            if maySnapshot { makingRoomUntil = now + limits.roomPatience }
        case .spaceReturned:
            if isWatched { effects.events.append(.spaceReturned) }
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
        storage.read(request: lastDiskRead, from: from, through: through, maxBytes: maxBytes)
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
