public import Base
public import Consensus
public import Keyspace
public import LogFormat
public import Storage

/// How etcd's files become this member's first snapshot.
public struct ConversionPlan: Sendable {
    /// A rebuild continues at an index and a revision that the old cluster cannot have reached.
    struct Jump {
        let base: Index
        let nowMs: UInt64
    }

    public let identity: Identity
    /// Every member converts its own copy. The snapshots must be identical, so they use neither the clock nor the member's quota.
    /// Otherwise the other members download the result.
    public let isShared: Bool
    /// The other members that have answered.
    public let peers: [Hello]
    /// What this member tells its peers from now on.
    public let claims: HelloFeatures
    var jump: Jump?

    /// The position of the first snapshot. `term` is that of etcd's last vote.
    public func base(after end: LogPosition, term: Term) -> LogPosition {
        isShared ? end : LogPosition(index: end.index.next, term: term.next)
    }

    /// `keyspace` has ended its replay at the base. Blocking.
    public func write(
        _ keyspace: consuming Keyspace, term: Term, in directory: some DirectoryImage, limits: StorageLimits = StorageLimits(),
        progress: (Int) -> Void = { _ in }
    ) throws(RecoveryFailure) {
        if let jump {
            keyspace.beginAnew(at: jump.base, revision: RevisionClock.revision(after: keyspace.revision, at: 0, nowMs: jump.nowMs))
        }
        // Members that were restored from different snapshots see each other as forks.
        let base = keyspace.appliedIndex
        var succession = Succession(after: base.previous)
        succession.add(.init(Entry(term: term, index: base, kind: .noOperation, timeMs: keyspace.revision, data: Bytes())))
        succession.through = base
        try RestoredCluster.fill(
            directory, as: identity, with: keyspace, term: term, succession: succession, limits: limits, progress: progress)
    }
}

/// How a member with etcd's files gets the converted store, so that it never votes or serves without the data.
public struct DownloadPlan: Sendable {
    public struct Source: Sendable {
        public let member: MemberID
        public let name: String
        public let endpoint: String
    }

    public let identity: Identity
    public let source: Source
    /// Nil for a member that the cluster has only reserved a place for. It begins empty.
    public let snapshot: (base: LogPosition, state: HardState)?
    public let claims: HelloFeatures
}
