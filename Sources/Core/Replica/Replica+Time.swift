import Base
import Consensus
import Keyspace
import Storage

// The log's time moves with its entries. While a session waits for its end a leader writes a no-op now and then though nobody asks
// for anything; otherwise an idle cluster writes nothing.
extension Replica {
    /// When the next one is due; nil when nothing waits.
    var tickDue: Instant? {
        guard raft.role == .leader, !storage.isFull, let expiry = keyspace.nextExpiryMs else { return nil }
        return max(ticksAt, raft.due(expiry == .max ? .max : expiry + 1))
    }

    mutating func tick() {
        guard let due = tickDue, now >= due, input.proposals.isEmpty else { return }
        ticksAt = now + limits.tickPause
        input.proposals.append(Proposal(kind: .noOperation, data: Bytes()))
    }
}
