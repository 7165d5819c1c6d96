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
}

/// All that the server decides by a method's name. No field has a default, and a member whose method is not in the table does not start.
public struct MethodRules: Sendable, Equatable {
    /// Whether a call counts against its client's rate. Keep-alives do not, nor does what an operator needs to see or lift a limit.
    public enum Rates: Sendable { case counted, exempt }

    /// What a call waits for while the member is starting, as it would at etcd.
    public enum Hold: Sendable {
        case never
        case quorum
        /// Rescue without a quorum depends on these: serializable reads, snapshots, the member list.
        case ownData
        /// The member's own state, which is true as soon as it runs.
        case status
        /// gRPC's health check, which is answered at any time.
        case health
    }

    /// Who reaches it besides the callers of the client listeners.
    public enum Reach: Sendable {
        case clients
        /// Also through `swiftwater dashboard` without `--allow-writes`.
        case readOnlyDashboard
        /// Also on peer listeners: for `--join`, and for changes that a follower passes on.
        case peers
    }

    public let clearance: Clearance
    public let rates: Rates
    public let hold: Hold
    public let reach: Reach

    public init(_ clearance: Clearance, _ rates: Rates, hold: Hold, for reach: Reach) {
        self.clearance = clearance
        self.rates = rates
        self.hold = hold
        self.reach = reach
    }

    /// `path` is that of a gRPC method or of a native HTTP route. etcd's JSON routes have the rules of their methods.
    public init?(path: String) {
        guard let rules = Self.table[path] else { return nil }
        self = rules
    }

    public static func required(_ path: String) -> MethodRules {
        guard let rules = table[path] else { preconditionFailure("\(path) is not in the table of MethodRules") }
        return rules
    }
}
