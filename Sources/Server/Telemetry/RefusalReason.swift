import Base
import Keyspace
import Replica

/// Why a member turned away a request that was well formed and allowed.
enum RefusalReason: String, CaseIterable {
    case noLeader = "no_leader"
    case behind
    case overloaded
    case diskFull = "disk_full"
    case noSpace = "no_space"
    case prefixQuota = "prefix_quota"
    /// A value or a request is too large.
    case limit
    /// The member stops, was removed, or waits for an upgrade of others.
    case unavailable

    init?(_ result: Answer.Result) {
        switch result {
        case .failed(let failure): self.init(failure)
        case .outcome(let outcome) where outcome.isOutOfSpace: self = .noSpace
        case .outcome(let outcome) where outcome.isOverPrefixQuota: self = .prefixQuota
        default: return nil
        }
    }

    /// Nil for a request that was wrong, or whose outcome is unknown.
    init?(_ failure: Failure) {
        switch failure.reason {
        case .noLeader: self = .noLeader
        case .behind: self = .behind
        // `Throttle` counts these.
        case .rateLimited: return nil
        case _ where failure.isOverload: self = .overloaded
        case .diskFull: self = .diskFull
        case .noSpace: self = .noSpace
        case .overPrefixQuota: self = .prefixQuota
        case _ where failure.code == .resourceExhausted: self = .limit
        case _ where failure.code == .unavailable && failure.notApplied: self = .unavailable
        default: return nil
        }
    }
}
