import GRPC
import Keyspace
import Replica
import Wire

extension Status {
    /// The same in etcd's words, where it has some.
    public init(etcd failure: Failure) {
        switch failure {
        case .noLeader, .notLeader: self = EtcdStatus.noLeader
        // Another member can serve these. At "no leader", etcd's Go client would end its watches for good.
        case .removed, .unjudged: self = EtcdStatus.noConnection
        case .behind: self = EtcdStatus.timedOut
        case .tooManyWaiting, .overQuota, .tooManyAttempts: self = EtcdStatus.tooManyRequests
        case .diskFull, .disksFull, .noSpace: self = EtcdStatus.noSpace
        case .tooManyOperations: self = Status(.invalidArgument, Wire.Etcd.Objection.tooManyOperations.rawValue)
        case .tooLarge, .overRequestSize: self = EtcdStatus.requestTooLarge
        // A compaction that the leader refuses.
        case _ where failure.code == .outOfRange: self = EtcdStatus.futureRevision
        case .stopping: self = EtcdStatus.stopped
        case _ where failure.code == .unknown: self = EtcdStatus.leaderFailed
        default: self = AuthRefusal.allCases.first { $0.failure == failure }.map { Status(etcd: $0) } ?? Status(failure)
        }
    }

    init(etcd failure: OperationFailure) {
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
}
