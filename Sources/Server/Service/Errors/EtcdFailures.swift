import Base
import GRPC
import Keyspace
import Wire

extension Status {
    /// The same in etcd's words, where it has some.
    public init(etcd failure: Failure) {
        self = Self.etcdStatus(of: failure) ?? Status(failure)
        reason = failure.reason
    }

    public init(etcd refusal: AuthRefusal) { self.init(etcd: refusal.failure) }

    public init(etcd failure: OperationFailure) {
        switch failure.reason {
        case .leaseUnknown: self = EtcdStatus.leaseNotFound
        case .leaseExists: self = EtcdStatus.leaseExists
        case .revisionCompacted: self = EtcdStatus.compacted
        case .revisionAhead: self = EtcdStatus.futureRevision
        case .auth(let refusal): self.init(etcd: refusal)
        case .noSpace: self = EtcdStatus.noSpace
        case .keyMissing: self = EtcdStatus.keyNotFound
        case .looksTooMuch, .resultTooLarge: self = EtcdStatus.requestTooLarge
        default: self.init(failure.refusal(inTransaction: false))
        }
    }

    private static func etcdStatus(of failure: Failure) -> Status? {
        switch failure.reason {
        case .noLeader, .notLeader: EtcdStatus.noLeader
        // Another member can serve these. At "no leader", etcd's Go client would end its watches for good.
        case .removed, .unjudged: EtcdStatus.noConnection
        case .behind: EtcdStatus.timedOut
        case .stopping: EtcdStatus.stopped
        case .tooManyWaiting, .rateLimited, .tooManySignIns: EtcdStatus.tooManyRequests
        case .diskFull, .noSpace: EtcdStatus.noSpace
        case .tooManyOperations: Status(.invalidArgument, Wire.Etcd.Objection.tooManyOperations.rawValue)
        case .requestTooLarge: EtcdStatus.requestTooLarge
        case .anonymous, .emptyUser: Status(.invalidArgument, "etcdserver: user name is empty")
        case .unknownCaller: Status(.unauthenticated, "etcdserver: invalid auth token")
        case .denied: Status(.permissionDenied, "etcdserver: permission denied")
        case .wrongPassword: Status(.invalidArgument, "etcdserver: authentication failed, invalid user ID or password")
        case .authIsOff: Status(.failedPrecondition, "etcdserver: authentication is not enabled")
        case .noRootUser: Status(.failedPrecondition, "etcdserver: root user does not exist")
        case .noRootRole: Status(.failedPrecondition, "etcdserver: root user does not have root role")
        case .needsRoot, .emptyRange: Status(.invalidArgument, "etcdserver: invalid auth management")
        case .userExists: Status(.failedPrecondition, "etcdserver: user name already exists")
        case .userMissing: Status(.failedPrecondition, "etcdserver: user name not found")
        case .emptyRole: Status(.invalidArgument, "etcdserver: role name is empty")
        case .roleExists: Status(.failedPrecondition, "etcdserver: role name already exists")
        case .roleMissing: Status(.failedPrecondition, "etcdserver: role name not found")
        case .roleNotGranted: Status(.failedPrecondition, "etcdserver: role is not granted to the user")
        case .permissionNotGranted: Status(.failedPrecondition, "etcdserver: permission is not granted to the role")
        // A compaction that the leader refuses.
        case _ where failure.code == .outOfRange: EtcdStatus.futureRevision
        default: failure.code == .unknown ? EtcdStatus.leaderFailed : nil
        }
    }

    /// The code that the audit trail and the metrics count. etcd has INVALID_ARGUMENT for a caller without a name and for a wrong password,
    /// and its locks and elections give their errors no code.
    public var countedCode: StatusCode {
        switch (code, reason) {
        case (.unknown, .denied): .permissionDenied
        case (.invalidArgument, .anonymous), (.invalidArgument, .wrongPassword): .unauthenticated
        default: code
        }
    }

    /// Why a watch is canceled, as grpc-go prints an error: etcd's client compares the text before it signs in again.
    public var etcdReason: String {
        let name = code == .permissionDenied ? "PermissionDenied" : code == .unauthenticated ? "Unauthenticated" : "InvalidArgument"
        return "rpc error: code = \(name) desc = \(message)"
    }
}
