import Consensus
import GRPC
import Keyspace
import LogFormat
import Node
import Replica
import Wire

/// etcd's errors. Its clients compare code and text, so both are exact (rpctypes in github.com/etcd-io/etcd/api/v3/v3rpc).
enum EtcdStatus {
    static let keyNotFound = Status(.invalidArgument, "etcdserver: key not found")
    static let compacted = Status(.outOfRange, "etcdserver: mvcc: required revision has been compacted")
    static let futureRevision = Status(.outOfRange, "etcdserver: mvcc: required revision is a future revision")
    static let noSpace = Status(.resourceExhausted, "etcdserver: mvcc: database space exceeded")
    static let leaseNotFound = Status(.notFound, "etcdserver: requested lease not found")
    static let leaseExists = Status(.failedPrecondition, "etcdserver: lease already exists")
    static let leaseTooLong = Status(.outOfRange, "etcdserver: too large lease TTL")
    static let requestTooLarge = Status(.invalidArgument, "etcdserver: request is too large")
    static let tooManyRequests = Status(.resourceExhausted, "etcdserver: too many requests")
    static let noLeader = Status(.unavailable, "etcdserver: no leader")
    static let timedOut = Status(.unavailable, "etcdserver: request timed out")
    /// Only after these very words does etcd's Go client send a write to another member (isSafeRetryMutableRPC).
    static let noConnection = Status(.unavailable, "there is no connection available")
    /// A write whose outcome nobody knows.
    static let leaderFailed = Status(.unavailable, "etcdserver: request timed out, possibly due to previous leader failure")
    static let stopped = Status(.unavailable, "etcdserver: server stopped")
}

extension Member {
    func etcdHeader(revision: UInt64) -> Wire.Etcd.Header {
        Wire.Etcd.Header(
            cluster: node.identity.cluster, member: node.replica.id, revision: revision, term: node.replica.term)
    }
}
