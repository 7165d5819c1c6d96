import Base
import Consensus
import Keyspace

// For metrics. Unlike `view`, these allocate nothing.
extension Replica {
    public var logEnds: (last: Index, committed: Index) { (raft.lastIndex, raft.commitIndex) }
    public var storeCounts: (keys: Int, leases: Int) { (keyspace.count, keyspace.leaseCount) }
}
