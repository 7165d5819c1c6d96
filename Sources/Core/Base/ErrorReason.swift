/// Why a request failed, where its gRPC code does not say enough. Programs decide by the code and the reason; messages are for people.
///
/// The names travel between members and to clients, so they never change. Releases add cases.
public enum ErrorReason: String, Sendable, CaseIterable {
    /// The code says all that is known.
    case other

    case noLeader, notLeader, removed, behind, stopping
    /// The member runs no node yet: it is loading, converting or waiting, or else repairing its disk.
    case starting, repairing
    /// The member cannot check the caller's credentials without a leader.
    case unjudged

    /// A queue of the scheduler is full.
    case tooManyWaiting
    /// An account of the ledger is full.
    case atLimit
    case rateLimited, tooManySignIns
    /// The disk of the leader, or the disks of a majority.
    case diskFull
    /// The store is at its quota.
    case noSpace
    /// A prefix is at its quota.
    case overPrefixQuota
    case requestTooLarge, tooManyOperations
    /// The request needs `swiftwater upgrade finalize`.
    case notFinalized
    case notCounter, counterOutOfBounds
    /// A key's expiry cannot be renewed, because its lease is not its own.
    case sharedLease
    /// A job cannot commit, because it was cancelled or its claim has ended.
    case claimLost

    // See `AuthRefusal`.
    case anonymous, unknownCaller, denied, wrongPassword, authIsOff, noRootUser, noRootRole, needsRoot
    case emptyUser, userExists, userMissing, emptyRole, roleExists, roleMissing, roleNotGranted, emptyRange, permissionNotGranted

    // Membership changes.
    case memberMissing, peerURLTaken, notLearner, learnerBehind, tooManyLearners, tooFewStarted, tooFewConnected

    /// Made by the client: nobody listens at the address.
    case connectionRefused
}

extension ErrorReason {
    /// Nil for `other`, which is not sent.
    public var wireName: String? { self == .other ? nil : rawValue }

    /// A name from a newer release becomes `other`.
    public init(wireName: String?) { self = wireName.flatMap(Self.init(rawValue:)) ?? .other }
}
