import GRPC
import Keyspace
import Wire

extension Clearance {
    /// Nil: no user is needed.
    var right: Right? {
        switch self {
        case .probe, .signIn, .page, .client, .peer: nil
        case .user, .data: .signedIn
        case .administer: .administer
        case .backup, .polledLog: .inspect
        case .root: .root
        }
    }

    var isAlwaysAudited: Bool { self == .signIn || self == .administer || self == .backup || self == .polledLog || self == .root }
}

extension MethodRules {
    package var policy: MethodPolicy {
        var policy = MethodPolicy(clearance == .peer ? .member : clearance == .probe ? .stranger : .client, label: clearance.rawValue)
        policy.isAlsoForPeers = reach == .peers && clearance != .peer
        return policy
    }
}
