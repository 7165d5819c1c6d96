public import Base

/// Describes the data directory of one stopped etcd member.
public struct EtcdCopy: Sendable, Equatable {
    public enum Stage: UInt64, Sendable {
        /// `etcdutl snapshot restore` wrote it, and it has seen no election.
        case restored
        /// It has seen an election since the restore, but no entry.
        case restoredAndStarted
        case used
    }

    public var member: MemberID
    /// The log's last entry.
    public var end: LogPosition
    /// May lag behind acknowledged writes.
    public var committed: Index
    public var stage: Stage
    /// A voter counts from when it is added until its removal is known to be committed.
    public var voterCount: Int
    /// The voters that this copy must be compared with, its own member included.
    public var awaited: [MemberID]

    /// Voters that never started have no copy, and are not awaited if the others are a stable majority.
    public init(
        member: MemberID, end: LogPosition, committed: Index, stage: Stage, voters: [MemberID], unstarted: [MemberID] = [],
        isChangePending: Bool = false
    ) {
        self.member = member
        self.end = end
        self.committed = committed
        self.stage = stage
        voterCount = voters.count
        let started = voters.filter { !unstarted.contains($0) }
        awaited = !isChangePending && started.contains(member) && 2 * started.count > voters.count ? started : voters
    }

    public var isVoter: Bool { awaited.contains(member) }
}

/// Which copy a cluster was converted from.
public struct ConversionOrigin: Sendable, Equatable {
    public var end: LogPosition
    /// The members whose logs went no further at that time.
    public var compared: [MemberID]

    public init(end: LogPosition, compared: [MemberID]) {
        self.end = end
        self.compared = compared
    }
}

/// What a member that started on etcd's files tells its peers.
public struct ConversionClaim: Sendable, Equatable {
    public enum State: Sendable, Equatable {
        case holds(EtcdCopy)
        case converted(ConversionOrigin)
    }

    /// etcd's id for the cluster.
    public let cluster: ClusterID
    public let state: State

    public init(_ state: State, in cluster: ClusterID) {
        self.state = state
        self.cluster = cluster
    }
}

/// What a member that started on the output of `etcdutl snapshot restore` tells its peers.
public struct RestoreClaim: Sendable, Equatable {
    /// Covers the snapshot's content and the list of members.
    public var digest: UInt64
    public var revision: UInt64
    /// The cluster that the member has founded or joined; 0 before.
    public var cluster: ClusterID

    public init(digest: UInt64, revision: UInt64, cluster: ClusterID = 0) {
        self.digest = digest
        self.revision = revision
        self.cluster = cluster
    }
}
