import Base

extension Failure {
    /// Of a write whose outcome nobody here knows.
    public static func inDoubt(_ cause: String) -> Failure {
        Failure(
            .unknown, "\(cause): it may or may not be applied; send it again with the same request_id, or read first",
            notApplied: false)
    }

    public static func needsFinalizing(_ feature: String) -> Failure {
        Failure(.failedPrecondition, "\(feature) needs a finalized upgrade: run `swiftwater upgrade finalize`", reason: .notFinalized)
    }

    /// For a request that needs a higher feature level than the cluster has.
    public static func unsupported(below level: FeatureLevel) -> Failure {
        switch level {
        case .history: .needsUpgrade
        case .leases: .leasesUnknown
        case .users: .usersUnknown
        default: level > .lastAutomatic ? .needsFinalizing(level.feature) : .rangesUnknown
        }
    }

    /// A repeat gets the first request's answer, which answers no other kind of request.
    public static let otherRequest = Failure(
        .failedPrecondition, "this request_id belongs to an earlier request of another kind: use each sequence for one request",
        notApplied: true)

    public static let noLeader = Failure(
        .unavailable, "no leader is known: ask another member; a majority of them must be up and reach each other", reason: .noLeader)
    public static let needsUpgrade = Failure(
        .unavailable,
        "comparisons and history are unavailable: a member runs an older version (upgrade all members), or this one is still catching up"
    )
    public static let leasesUnknown = Failure(
        .unavailable, "leases are unavailable: a member runs an older version (upgrade all members), or this one is still catching up")
    public static let rangesUnknown = Failure(
        .unavailable,
        "range reads and deletes in transactions are unavailable: a member runs an older version (upgrade all members), or "
            + "this one is still catching up"
    )
    public static let usersUnknown = Failure(
        .unavailable,
        "users and roles are unavailable: a member runs an older version (upgrade all members), or this one is still catching up")
    public static let mirrors = OperationFailure(operation: 0, reason: .mirrors).refusal(inTransaction: false)
    /// To whoever brings what changed there.
    public static let mirrorsNothing = Failure(
        .failedPrecondition, "this store is not mirroring an etcd cluster: it accepts client writes")
    public static let noRequest = Failure(.invalidArgument, "entries of this kind cannot be proposed")
    public static let behind = Failure(
        .unavailable, "this member lags behind the leader and has not caught up in time: ask another one", reason: .behind)
    public static let removed = Failure(
        .unavailable, "this member was removed from the cluster: ask another", reason: .removed)
    public static let notLeader = Failure(.unavailable, "this member does not lead", reason: .notLeader)
    public static let stopping = Failure(.unavailable, "this member is shutting down", reason: .stopping)
    public static let callEnded = Failure(.unavailable, "the call has ended")
    public static let leadershipLost = inDoubt("leadership was lost after the write was sent")
    public static let tooManyWaiting = Failure(
        .resourceExhausted, "too many requests are in flight at this member: try again with fewer at a time", reason: .tooManyWaiting)
    public static let diskFull = Failure(
        .resourceExhausted, "the leader's disk is full: reads go on, writes resume when space returns", reason: .diskFull)
    public static let disksFull = Failure(
        .resourceExhausted,
        "the disks of so many members are full that no majority can write: reads go on, writes resume when space returns", reason: .diskFull
    )
    public static let tooLarge = Failure(
        .resourceExhausted, "the request is larger than one log entry can be: send it in parts", reason: .requestTooLarge)
    public static let overtaken = Failure(
        .unavailable, "the write was not applied because a new leader replaced its entry: try again", reason: .behind)
    public static let transferTimedOut = Failure(
        .deadlineExceeded, "the target member did not take over in time; the leader has not changed")
}
