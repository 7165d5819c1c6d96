public import Archive
public import Base
public import Consensus
import Node

/// What an operator can do for a member that does not serve. A member offers several in order, the harmless one first. The manual's
/// steps are their words, and the simulator's operator carries out nothing else.
public enum Remedy: Sendable, Equatable {
    case wait(Pause)
    /// Start these voters with their data. Under `--bootstrap auto`, some may also be missing from the list of members.
    case start([String], areListed: Bool)
    /// This member's clock is behind its cluster's data, so a rebuild would be dated too early.
    case correctClock(of: String, dataMs: UInt64)
    case rebuild(Rebuild)
    case follow(Follow)
    /// This code is set, and its cluster does not answer: start that cluster, or remove the code.
    case unset(FollowCode)
    /// Move the data aside, and restore a backup, or else the archive of this cluster.
    case restore(archived: ClusterID?)
    /// The question of `--archive-restore`.
    case chooseTimeline(codes: [String])
    /// Earlier data keeps the member from founding or joining a cluster, and can be moved away.
    case clearEarlierData
    /// Make these learners voters, so that the recovered cluster can lose a member.
    case promote([String])

    /// What to clear up before any code is used.
    public enum Pause: Sendable, Equatable {
        /// These members are loading or repairing their data.
        case busy([String])
        /// This member cannot work with a peer's version, for this reason.
        case upgrade(String)
        /// TLS fails with these members, so they may be running.
        case certificates([String])
        /// Some members cannot be called at their addresses, and may be running.
        case addresses
        /// These members belong to a cluster that has continued this one, and has no leader.
        case successor(ClusterID, [String])
        /// This member has access to the archive, which may have the best copy.
        case archiveReader(String)
        /// These members belong to an unrelated cluster that has no leader.
        case unrelated(ClusterID, [String])
    }

    /// One member begins a new cluster with the best copy.
    public struct Rebuild: Sendable, Equatable {
        public let member: String
        public let code: String
        /// Nil: the member's own directory.
        public let timeline: Timeline?
        public let copy: CopyState
        let isDamaged: Bool
        /// The clusters that have continued this one, and have taken writes.
        let givenUp: [ClusterID]
        /// Why the archive is not used, although it may hold more.
        public let archiveDoubt: String?
        /// TLS fails with these members, which may hold more.
        public let unheard: [String]
        /// These members of an unrelated cluster must be stopped first.
        public let toStop: [String]
    }

    /// Members set their data aside, and join another cluster.
    public struct Follow: Sendable, Equatable {
        public let code: FollowCode
        /// The cluster whose data the code gives up.
        let replaced: ClusterID
        /// Empty if the offering member does not know which of them still exist.
        public let members: [String]
        /// The members whose names that cluster has given to other data. An administrator must remove those first.
        public var namesakes: [String] = []
        /// The arguments of each `add-server` that an administrator must run afterwards.
        var admissions: [String] = []
        /// They have writes that the other cluster lacks.
        var losesWrites = false
        /// False if the two clusters have no history in common.
        public var isRelative = true
    }
}

extension Remedy.Rebuild {
    /// The end of a code, which covers the source and what is given up.
    static let factDigits = 6

    /// The start of every rebuild code for this state of a member's data. A member thus knows at once that a code is stale, or another's.
    static func prefix(for member: MemberID, of cluster: ClusterID, endingAt end: LogPosition) -> String {
        String(RecoveryChoice.code("rebuild", for: ["\(cluster) \(member) \(end.term) \(end.index)"]).dropLast(4))
    }
}

extension Remedy.Follow {
    /// `host` is a member of the right cluster. Under `--bootstrap auto`, its leader replaces a silent namesake by itself,
    /// and admits the listed members.
    init(_ host: Hello, replacing replaced: ClusterID, fork: Index? = nil, by followers: [Hello], _ settings: StartSettings) {
        let isAutomatic = settings.isAutomatic
        let sorted = followers.sorted { $0.name < $1.name }
        let followers = sorted.indices.filter { $0 == 0 || sorted[$0 - 1].name != sorted[$0].name }.map { sorted[$0] }
        self.init(code: FollowCode(host.cluster, replacing: replaced, fork: fork), replaced: replaced, members: followers.map(\.name))
        if !isAutomatic { namesakes = members.filter { host.configuration?.configuration[name: $0] != nil } }
        guard host.features.needsAdministrator else { return }
        let known = host.configuration?.configuration.members.map(\.name) ?? []
        let expected = isAutomatic ? settings.founders.map(\.name) + known : []
        admissions = followers.filter { !expected.contains($0.name) }.map { follower in
            let standing = follower.configuration?.configuration[follower.from]?.standing
            let isLearner = standing.map { $0 == .learner } ?? follower.features.role?.isLearner ?? false
            return "\(isLearner ? "--learner " : "")\(follower.name) \(follower.address)"
        }
        if followers.isEmpty, !isAutomatic { admissions = ["NAME PEER-ADDRESS"] }
    }
}
