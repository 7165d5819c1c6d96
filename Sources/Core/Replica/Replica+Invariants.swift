package import Base
import Consensus
import Keyspace
import Watch

extension Replica {
    /// Between two turns. Raft checks its own invariants, also in a release.
    package func check(_ invariants: inout Invariants) {
        let applied = core.keyspace.appliedIndex
        invariants.expect(applied <= core.raft.commitIndex, otherwise: "an entry is applied that is not committed")
        invariants.expect(core.firstIndex <= core.raft.lastIndex.next, otherwise: "the log begins after its end")
        invariants.expect(applier.longEntry?.entry.index ?? 0 <= applied.next, otherwise: "a long entry is applied out of turn")

        let waiting = writes.count + reads.count + forwarder.count + (transfer.isUnderWay ? 1 : 0)
        invariants.expect(waiting <= core.requestCount, otherwise: "a request waits that has been answered")
        let mayWait = waiting + membership.count + diskReads.count
        invariants.expect(core.requestCount <= mayWait, otherwise: "a request is unanswered, and waits nowhere")
        invariants.expect(core.requestBytes >= 0, otherwise: "answers gave back more bytes than their requests took")
        invariants.expect(core.requestCount > 0 || core.requestBytes == 0, otherwise: "answered requests still count their bytes")

        logWriter.check(&invariants)
        writes.check(&invariants, core)
        reads.check(&invariants, core)
        watchers.check(&invariants, revision: core.keyspace.revision)
    }
}
