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

    /// The reason of an error from another member or from a server. A name from a newer release becomes `other`.
    ///
    /// Older releases send no name, so this function, and no other, reads their messages. It matches from the first character: a message
    /// may quote a user's key.
    public init(wireName: String?, message: String) {
        if let wireName {
            self = Self(rawValue: wireName) ?? .other
        } else if message.hasPrefix("this member is at its limit of ") {
            self = .atLimit
        } else if message == "this member is starting" || message.hasPrefix("this member is converting etcd's data") {
            self = .starting
        } else if message.hasPrefix("this member is repairing its damaged disk") {
            self = .repairing
        } else {
            self = Self.olderMessages.first { $0.key == message }?.value ?? .other
        }
    }

    /// As those releases word them. They also recognize this release's errors by these words.
    private static let olderMessages: KeyValuePairs<String, ErrorReason> = [
        "no leader is known: a majority of the members must be up and reach each other": .noLeader,
        "no leader is known: ask another member; a majority of them must be up and reach each other": .noLeader,
        "this member does not lead": .notLeader,
        "this member was removed from the cluster: ask another": .removed,
        "this member lags behind the leader and has not caught up in time: ask another one": .behind,
        "this member is shutting down": .stopping,
        "this member cannot find out who you are without a leader: ask another": .unjudged,
        "too many requests are in flight at this member: try again with fewer at a time": .tooManyWaiting,
        "this user asks more than its quota allows: slow down": .rateLimited,
        "too many attempts to sign in: wait a second": .tooManySignIns,
        "the leader's disk is full: reads go on, writes resume when space returns": .diskFull,
        "the disks of so many members are full that no majority can write: reads go on, writes resume when space returns": .diskFull,
        "the store has reached its quota: delete keys, or raise --memory or --quota on every member": .noSpace,
        "the request is larger than one log entry can be: send it in parts": .requestTooLarge,
        "request is too large: split it, or raise --max-request-size": .requestTooLarge,
        "too many operations in txn request: split it, or raise --max-txn-ops": .tooManyOperations,
        "sign in (swiftwater login), or show a user's certificate": .anonymous,
        "the token has ended, or the certificate names no user: sign in (swiftwater login)": .unknownCaller,
        "permission denied: no role of yours allows this (swiftwater whoami shows them)": .denied,
        "wrong name or password": .wrongPassword,
        "authentication is off: nobody needs to sign in": .authIsOff,
        "there is no user 'root' yet: swiftwater user add root": .noRootUser,
        "the user 'root' lacks the role 'root': swiftwater user grant root root": .noRootRole,
        "the user 'root' and its role 'root' stay while authentication is on": .needsRoot,
        "the user's name is empty": .emptyUser,
        "there is a user of this name already": .userExists,
        "there is no user of this name": .userMissing,
        "the role's name is empty": .emptyRole,
        "there is a role of this name already": .roleExists,
        "there is no role of this name": .roleMissing,
        "the user does not have this role": .roleNotGranted,
        "no key lies in this range": .emptyRange,
        "the role has no permission for exactly these keys": .permissionNotGranted,
        "no member has this id": .memberMissing,
        "another member, started or not, has this peer address": .peerURLTaken,
        "the member is not a learner": .notLearner,
        "the learner has not caught up with the leader": .learnerBehind,
        "the cluster has as many learners as --max-learners allows": .tooManyLearners,
        "too few voters have started: the cluster would have no quorum": .tooFewStarted,
        "too few voters are connected: the cluster would have no quorum": .tooFewConnected,
    ]
}
