import Base

/// What a member keeps about the leader it follows.
struct Following: Sendable {
    /// When a leader was last heard, and which.
    var lastContact = Instant.zero
    var heard: MemberID?
    /// Until when that leader is taken to lead (4.2.3); over at once when its connection ends.
    var trustedUntil = Instant.zero
    /// What the leader was promised when it was last heard (6.4.1).
    var silence = Interval.zero
    /// This log agrees with that of the term's leader up to here. Never falls within a term: a leader only appends
    /// (3.6, leader append-only).
    var verified: Index = 0
    /// The largest commit index that any leader told; the entries may still be on their way.
    var leaderCommit: Index = 0
    /// The commit index, and when it last rose or was the leader's.
    var advanced: (index: Index, at: Instant) = (0, .zero)
    /// A commit index that a leader told, and when. Once this member has reached it, the newest one takes its place.
    var owed: (index: Index, since: Instant) = (0, .zero)
    /// Reaching the one before took `stallPatience` or longer.
    var wasLate = false
    /// What was acknowledged to the term's leader.
    var acknowledged: Index = 0
    var repliedAt = Instant.zero
    /// When the leader last said that nothing can be written.
    var stallHeardAt = Instant.zero
    /// See `AppendEntries.asksForProbe`.
    var isAskedToProbe = false
    /// See `AppendEntries.cannotCommit`.
    var leaderCannotCommit = false
    /// When a reply next carries a `ClockReading`.
    var clocksDueAt = Instant.zero
    /// The term that this member campaigns for because an operator has chosen it.
    var chosenFor: Term = 0
    /// The newest round of heartbeats, and whether it was answered.
    var round: UInt64 = 0

    /// A new term: of its leader's log is known that it has all that is committed (3.6.3, leader completeness).
    mutating func startTerm(committed: Index) {
        verified = committed
        acknowledged = 0
        round = 0
        silence = .zero
        clocksDueAt = .zero
    }
}

/// What only a leader keeps, beside what it knows of its peers.
struct Leading: Sendable {
    /// When the commit index last rose.
    var committedAt = Instant.zero

    struct Transfer: Sendable {
        var target: MemberID
        var deadline: Instant
        /// TimeoutNow is on its way.
        var isSent = false
        /// The leader's own idea; nobody waits to hear of its end.
        var isOwn = false
        /// An operator has named the target.
        var isChosen = false
    }

    /// What the followers' disks do with an entry while the leader's own finishes nothing.
    struct DiskTrial: Sendable {
        var index: Index
        var begun: Instant
        /// How long it took until a quorum had it on disk.
        var took: Interval?
    }

    /// The index of this term's first entry: nothing before it is committed by counting copies (3.6.2).
    var termStart: Index = 0
    /// Counts rounds of heartbeats in this term (6.4).
    var round: UInt64 = 0
    var heartbeatDeadline = Instant.never
    /// When a round for reads that went to a bare quorum goes to all voters.
    var askAllAt = Instant.never
    /// By then a quorum must have been heard (6.2).
    var quorumDeadline = Instant.never
    var transfer: Transfer?
    var diskTrial: DiskTrial?
    var speedReviewAt = Instant.zero
    /// Of this leader itself.
    var suspicion: Suspicion?
    /// When to look for a better leader, and how long to wait when that comes to nothing.
    var priorityDeadline = Instant.never
    var priorityPause = Interval.zero
    /// An operator has chosen this leader, so it ignores priorities until then.
    var chosenUntil = Instant.zero
    /// See `AppendEntries.asksForProbe`.
    var asksForProbe = false
    /// The entry that a quorum with full disks refuses, and since when.
    var refusal: (index: Index, since: Instant)?
    /// Whether it tried to hand over for good: it was removed, or its disk hangs.
    var hasTriedToHandOver = false
    /// Until when reads need no round (6.4.1).
    var leaseUntil = Instant.zero
    /// The round of heartbeats that is to extend the lease, and when it began.
    var leaseRound: (number: UInt64, start: Instant)?
    /// As long as somebody reads by lease.
    var leaseWantedUntil = Instant.zero
    /// The first round whose messages all ask for silence; nil while nobody reads by lease.
    var silentSince: UInt64?
    /// Whether a TimeoutNow left in this term: it ends all leases.
    var toldToCampaign = false

    func deadline(alone: Bool) -> Instant {
        let own = alone ? Instant.never : min(heartbeatDeadline, quorumDeadline, askAllAt)
        return min(own, transfer?.deadline ?? .never)
    }
}
