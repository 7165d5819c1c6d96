import Admission
import Base
import Consensus
import Keyspace
import LogFormat
import Storage

/// Why the disk is being read.
enum DiskRead {
    case apply
    case load(LoadToken)
    case scrub
    case lend(UInt64)
    case log(RequestID, from: Index, maxBytes: Int, judged: Index, commitIndex: Index)
}

/// Remembers the purpose of each read that is under way on the disk.
struct DiskReads: ~Copyable {
    /// Reads of the log that are under way on the disk.
    private var purposes: [UInt64: DiskRead] = [:]
    /// Above the ids of `Turn.snapshotReads`.
    private var lastID: UInt64 = 1 << 62

    var count: Int { purposes.count }

    mutating func read(_ purpose: DiskRead, from: Index, through: Index, maxBytes: Int, _ core: inout ReplicaCore) {
        lastID += 1
        purposes[lastID] = purpose
        let lane: DiskOperation.Lane = if case .scrub = purpose { .background } else { .read }
        core.storage.read(request: lastID, from: from, through: through, maxBytes: maxBytes, lane: lane)
    }

    mutating func readSnapshot(_ purpose: DiskRead, _ index: Index, offset: Int, _ core: inout ReplicaCore) {
        lastID += 1
        purposes[lastID] = purpose
        core.storage.readSnapshot(request: lastID, index: index, offset: offset, count: Fetch.pieceBytes)
    }

    mutating func readLog(_ id: RequestID, from: Index, maxBytes: Int, _ core: inout ReplicaCore, into effects: inout ReplicaEffects) {
        let from = max(from, core.firstIndex)
        let last = core.raft.durableIndex
        guard from <= last else {
            core.answer(id, size: 0, .log([], commitIndex: core.raft.commitIndex), into: &effects)
            return
        }
        // A member that lags, or has just started, may hold an entry that takes rights away and is not applied yet. The caller was not
        // judged by it, so the log ends there for now: all that is not applied is looked through.
        let judged = core.keyspace.appliedIndex
        let purpose = DiskRead.log(id, from: from, maxBytes: maxBytes, judged: judged, commitIndex: core.raft.commitIndex)
        read(purpose, from: max(min(from, judged.next), core.firstIndex), through: last, maxBytes: maxBytes, &core)
    }

    mutating func end(_ request: UInt64) -> DiskRead? { purposes.removeValue(forKey: request) }
}
