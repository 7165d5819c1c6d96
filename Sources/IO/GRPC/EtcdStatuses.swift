/// etcd's errors. Its clients compare code and text, so both are exact (rpctypes in github.com/etcd-io/etcd/api/v3/v3rpc).
public enum EtcdStatus {
    public static let keyNotFound = Status(.invalidArgument, "etcdserver: key not found")
    public static let compacted = Status(.outOfRange, "etcdserver: mvcc: required revision has been compacted")
    public static let futureRevision = Status(.outOfRange, "etcdserver: mvcc: required revision is a future revision")
    public static let noSpace = Status(.resourceExhausted, "etcdserver: mvcc: database space exceeded")
    public static let leaseNotFound = Status(.notFound, "etcdserver: requested lease not found")
    public static let leaseExists = Status(.failedPrecondition, "etcdserver: lease already exists")
    public static let leaseTooLong = Status(.outOfRange, "etcdserver: too large lease TTL")
    public static let requestTooLarge = Status(.invalidArgument, "etcdserver: request is too large")
    public static let tooManyRequests = Status(.resourceExhausted, "etcdserver: too many requests")
    public static let noLeader = Status(.unavailable, "etcdserver: no leader")
    public static let timedOut = Status(.unavailable, "etcdserver: request timed out")
    /// Only after these very words does etcd's Go client send a write to another member (isSafeRetryMutableRPC).
    public static let noConnection = Status(.unavailable, "there is no connection available")
    /// A write whose outcome nobody knows.
    public static let leaderFailed = Status(.unavailable, "etcdserver: request timed out, possibly due to previous leader failure")
    public static let stopped = Status(.unavailable, "etcdserver: server stopped")

    /// grpc-go refuses such a message before etcd sees it. A message that etcd would refuse too is told `etcdLimit`, whichever `limit`
    /// has refused it here.
    public static func messageTooLarge(_ length: Int, limit: Int, etcdLimit: Int = .max) -> Status {
        Status(.resourceExhausted, "grpc: received message larger than max (\(length) vs. \(length > etcdLimit ? etcdLimit : limit))")
    }

    public static func malformed(_ detail: String) -> Status { Status(.internal, "grpc: error unmarshalling request: \(detail)") }

    static func appliesTo(_ path: String) -> Bool { ["/etcdserverpb.", "/v3lockpb.", "/v3electionpb."].contains(where: path.hasPrefix) }
}
