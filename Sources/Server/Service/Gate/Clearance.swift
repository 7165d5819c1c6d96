import GRPC
import Keyspace
import Wire

/// Who gets through the gate to a method or a route. Which keys a request may touch is judged behind the gate, by the keyspace.
public enum Clearance: UInt8, Sendable {
    /// Everybody: whether this member is well.
    case probe
    /// Everybody: to get a token.
    case signIn
    /// Everybody who can sign in, or need not: the page's own files.
    case page
    /// What etcd's clients ask before they sign in. Over TLS it needs a certificate or a token.
    case client
    /// Every user.
    case user
    /// Every user; in the audit trail by choice.
    case data
    /// `Right.administer`.
    case administer
    /// `Right.inspect`.
    case backup
    /// `Right.inspect` for the page and `top`, which ask again and again: one line a minute in the audit trail.
    case polledLog
    /// `Right.root`.
    case root
    /// Other members, by their certificates.
    case peer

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

    var policy: MethodPolicy { MethodPolicy(self == .peer ? .member : self == .probe ? .stranger : .client, label: rawValue) }
}

extension Clearance {
    /// A member with a method that has no rule does not start.
    public init(method: String) {
        let parts = method.split(separator: "/").map(String.init)
        guard parts.count == 2, let rule = Self.rules[parts[0]]?.first(where: { $0.value.contains(parts[1]) }) else {
            preconditionFailure("\(method) has no rule in Clearance.rules")
        }
        self = rule.key
    }

    package static func policy(of method: String) -> MethodPolicy {
        var policy = Clearance(method: method).policy
        // For `--join`, and for changes that a follower passes on: see `MemberCalls`.
        policy.isAlsoForPeers = [Wire.Path.clusterAddServer, Wire.Path.clusterRemoveServer, Wire.Path.clusterTransferLeadership].contains(
            method)
        return policy
    }

    /// By service.
    private static let rules: [String: [Clearance: [String]]] = [
        "grpc.health.v1.Health": [.probe: ["Check", "List", "Watch"]],
        "grpc.reflection.v1.ServerReflection": [.user: ["ServerReflectionInfo"]],
        "grpc.reflection.v1alpha.ServerReflection": [.user: ["ServerReflectionInfo"]],
        "swiftwater.v1.KV": [
            .user: ["Ping"], .data: ["Get", "Set", "Strlen", "Delete", "Append", "Keys", "Range", "Transact", "Watch"],
            .administer: ["Compact"],
        ],
        "swiftwater.v1.Lease": [.user: ["KeepAlive"], .data: ["Grant", "Revoke", "TimeToLive", "List"]],
        "swiftwater.v1.Cluster": [
            .user: ["Status", "OpenSession", "RevisionAt", "Events"], .backup: ["Backup", "RequestLog"], .polledLog: ["Top"],
            .data: ["Usage", "ListQuotas"],
            .administer: ["AddServer", "RemoveServer", "TransferLeadership", "SetHistory", "FinalizeUpgrade", "SetQuota"],
        ],
        "swiftwater.v1.Auth": [.signIn: ["SignIn", "SignOut"], .user: ["DescribeAuth"], .root: ["ChangeAuth"]],
        "swiftwater.v1.Mirror": [.data: ["Follow"]],
        "swiftwater.v1.Fault": [.user: ["ListFaults"], .administer: ["SetLinks", "DropNext", "Heal", "ExpireElectionTimer"]],
        "swiftwater.v1.Raft": [
            .peer: [
                "Hello", "RequestVote", "AppendEntries", "InstallSnapshot", "TimeoutNow", "Propose", "ReadIndex", "Fetch", "ChangeMembers",
                "Tunnel",
            ]
        ],
        "etcdserverpb.KV": [.data: ["Range", "RangeStream", "Put", "DeleteRange", "Txn"], .administer: ["Compact"]],
        "etcdserverpb.Watch": [.data: ["Watch"]],
        "etcdserverpb.Lease": [.user: ["LeaseKeepAlive"], .data: ["LeaseGrant", "LeaseRevoke", "LeaseTimeToLive", "LeaseLeases"]],
        "etcdserverpb.Cluster": [.client: ["MemberList"], .administer: ["MemberAdd", "MemberRemove", "MemberUpdate", "MemberPromote"]],
        "etcdserverpb.Maintenance": [
            .user: ["Status", "Alarm"], .backup: ["Snapshot", "Hash", "HashKV"], .administer: ["Defragment", "MoveLeader", "Downgrade"],
        ],
        "etcdserverpb.Auth": [
            .signIn: ["Authenticate"], .client: ["AuthStatus"], .user: ["UserGet", "UserList", "RoleGet", "RoleList"],
            .root: Wire.Etcd.AuthCall.allCases.map(\.rawValue),
        ],
        "v3lockpb.Lock": [.data: ["Lock", "Unlock"]],
        "v3electionpb.Election": [.data: ["Campaign", "Proclaim", "Leader", "Observe", "Resign"]],
    ]
}
