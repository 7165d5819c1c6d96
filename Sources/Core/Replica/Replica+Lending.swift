import Base
import Consensus
import LogFormat
import Storage

// A running member answers the questions of members that repair their disks.
extension Replica {
    /// This member's committed entries that another member has replaced.
    public func entries(replacedBy other: Holdings) -> ClosedRange<Index>? {
        succession.entries(contradictedBy: other.succession) ?? raft.entries(replacedBy: other)
    }

    public var holdings: Holdings {
        var holdings = raft.holdings
        (holdings.digest, holdings.succession) = (digest, succession)
        return holdings
    }

    mutating func lend(_ fetch: Fetch, to call: UInt64, into effects: inout ReplicaEffects) {
        switch fetch {
        case .holdings:
            effects.fetched.append((call, .holdings(holdings)))
        case .entries(let first, let last):
            let last = min(last, raft.lastIndex)
            guard let entries = raft.entries(from: first.index, through: last, maxBytes: Fetch.pieceBytes) else {
                return read(.lend(call), from: first.index, through: last, maxBytes: Fetch.pieceBytes)
            }
            effects.fetched.append((call, .entries(entries)))
        case .snapshot(let index, let offset):
            guard storage.hasSnapshot(index) else { return effects.fetched.append((call, .snapshot(Bytes()))) }
            lent = lent.filter { $0.index != index } + [(index, now + limits.lendingPatience)]
            suspectSnapshot()
            readSnapshot(.lend(call), index, offset: offset)
        }
    }
}
