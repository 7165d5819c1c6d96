import Base
import Consensus
import Keyspace
import LogFormat
import Storage

// A running member answers the questions of members that repair their disks.
extension Replica {
    /// This member's committed entries that another member has replaced.
    public func entries(replacedBy other: Holdings) -> ClosedRange<Index>? {
        succession.entries(contradictedBy: other.succession) ?? core.raft.entries(replacedBy: other)
    }

    public var holdings: Holdings {
        var holdings = core.raft.holdings
        (holdings.digest, holdings.succession) = (snapshotter.digest, succession)
        holdings.applied = core.keyspace.appliedIndex
        return holdings
    }

    mutating func lend(_ fetch: Fetch, to call: UInt64, into effects: inout ReplicaEffects) {
        switch fetch {
        case .holdings:
            effects.fetched.append((call, .holdings(holdings)))
        case .entries(let first, let last):
            let last = min(last, core.raft.lastIndex)
            guard let entries = core.raft.entries(from: first.index, through: last, maxBytes: Fetch.pieceBytes) else {
                return diskReads.read(.lend(call), from: first.index, through: last, maxBytes: Fetch.pieceBytes, &core)
            }
            effects.fetched.append((call, .entries(entries)))
        case .snapshot(let index, let offset):
            guard core.storage.hasSnapshot(index) else { return effects.fetched.append((call, .snapshot(Bytes()))) }
            sender.keep(index, core)
            scrubber.suspectSnapshot(core)
            diskReads.readSnapshot(.lend(call), index, offset: offset, &core)
        }
    }
}
