public import Base

/// The parts of a `Hello` that travel as strings, which the conversion record stores too. `Wire` converts them. New parts are protobuf
/// fields.
public struct HelloFeatures: Equatable, Sendable {
    /// What a member with `--bootstrap auto` says about itself.
    public enum AutoState: String, Sendable {
        /// Its directory is empty, and it has not agreed to a new cluster.
        case empty
        /// Its directory is empty, and it agrees to a new cluster without data.
        case mayFound
        /// Its directory is empty, and it agrees to a new cluster from the archive.
        case mayRestore
        /// It belongs to a cluster, and knows its leader.
        case led
        case leaderless
    }

    /// Why a member refuses greetings, unless they have `takesBusyAnswer`.
    public enum Busy: String, Sendable {
        case loading, repairing
        /// Its directory is damaged, and the members that answer cannot repair it.
        case damaged
    }

    /// What a member can rebuild its cluster from.
    public enum Sources: String, Sendable {
        case directory, archive
    }

    /// What a member was in the cluster that it has left, and asks to be in the one that it joins.
    public struct Role: Equatable, Sendable {
        public let isLearner: Bool
        public let priority: UInt8

        public init(isLearner: Bool, priority: UInt8) {
            self.isLearner = isLearner
            self.priority = priority
        }

        public init?(text: some StringProtocol) {
            let fields = text.split(separator: ",")
            guard fields.count >= 2, let priority = UInt8(fields[1]) else { return nil }
            self.init(isLearner: fields[0] == "learner", priority: priority)
        }

        public var text: String { "\(isLearner ? "learner" : "voter"),\(priority)" }
    }

    /// HOST:PORT of its HTTP gateway.
    public var httpAddress: String?
    /// In bytes.
    public var quota: Int?
    /// The same from `FeatureLevel.largerQuotas` on.
    public var largerQuota: Int?
    /// It started on etcd's files.
    public var conversion: ConversionClaim?
    /// Those files were the output of `etcdutl snapshot restore`.
    public var restore: RestoreClaim?
    /// Its cluster began with restored data.
    public var isRestored = false
    public var record: StartRecord?
    /// Its cluster has yet to find out whether another has replaced it.
    public var isWaking = false
    public var copy: CopyState?
    public var auto: AutoState?
    /// While it founds a cluster with a majority: the founder that it is pledged to, or an empty name.
    public var pledge: String?
    /// The digest of its cluster token.
    public var owner: String?
    /// It has data, but runs no Raft yet. The number identifies its process.
    public var startingProcess: UInt64?
    /// Only a start's own greetings have it. Nodes rely on the refusal of a busy member.
    public var takesBusyAnswer = false
    public var busy: Busy?
    public var sources: Sources?
    public var role: Role?
    /// Its cluster has users, and admits a member only on an administrator's `add-server`.
    public var needsAdministrator = false
    /// From another release, or malformed.
    public var unknown: [String] = []

    public init() {}
}

/// What a member's disk holds, for the choice of the best copy.
public struct CopyState: Equatable, Sendable {
    /// The last durable entry.
    public var end: LogPosition
    /// Of the durable entries that are known to be committed; 0 if it is not known.
    public var revision: UInt64 = 0
    /// When the log last grew, in milliseconds since 1970; 0 if it is not known.
    public var writtenMs: UInt64 = 0
    /// Entries up to here were committed. Beyond `end`, this disk lacks them.
    public var committed: Index = 0
    public var hasLeader = false

    public init(end: LogPosition) { self.end = end }
}

extension Hello {
    public var isStarting: Bool { features.startingProcess != nil }
    public var quota: Int? { features.quota }
    public var largerQuota: Int? { features.largerQuota ?? features.quota }
}
