import Admission
import Base
import Consensus
import GRPC
import Node
import Testing
import Wire

@testable import Gateway
@testable import Keyspace
@testable import Replica
@testable import Server

@Suite("What a failure becomes in each API, also when another member reported it")
struct ErrorReasonTests {
    private static let tooMany = "etcdserver: too many requests"
    private static let noSpace = "etcdserver: mvcc: database space exceeded"

    /// Each failure with its error in etcd's API, and its HTTP status in the native one.
    private static let known: [(failure: Failure, code: StatusCode, etcd: String, http: Int)] = [
        (.noLeader, .unavailable, "etcdserver: no leader", 503),
        (.notLeader, .unavailable, "etcdserver: no leader", 503),
        (.removed, .unavailable, "there is no connection available", 503),
        (.unjudged, .unavailable, "there is no connection available", 503),
        (.behind, .unavailable, "etcdserver: request timed out", 503),
        (.stopping, .unavailable, "etcdserver: server stopped", 503),
        (.leadershipLost, .unavailable, "etcdserver: request timed out, possibly due to previous leader failure", 503),
        (.tooManyWaiting, .resourceExhausted, tooMany, 429),
        (.overQuota, .resourceExhausted, tooMany, 429),
        (.tooManyAttempts, .resourceExhausted, tooMany, 429),
        (Ledger().refusal(.backups), .resourceExhausted, Ledger().explainRefusal(.backups), 429),
        (.diskFull, .resourceExhausted, noSpace, 503),
        (.disksFull, .resourceExhausted, noSpace, 503),
        (.noSpace, .resourceExhausted, noSpace, 503),
        (.tooLarge, .invalidArgument, "etcdserver: request is too large", 413),
        (.overRequestSize, .invalidArgument, "etcdserver: request is too large", 413),
        (.tooManyOperations, .invalidArgument, "etcdserver: too many operations in txn request", 400),
        (AuthRefusal.anonymous.failure, .invalidArgument, "etcdserver: user name is empty", 401),
        (AuthRefusal.unknownCaller.failure, .unauthenticated, "etcdserver: invalid auth token", 401),
        (AuthRefusal.denied.failure, .permissionDenied, "etcdserver: permission denied", 403),
        (AuthRefusal.wrongPassword.failure, .invalidArgument, "etcdserver: authentication failed, invalid user ID or password", 401),
        (AuthRefusal.isOff.failure, .failedPrecondition, "etcdserver: authentication is not enabled", 409),
        (AuthRefusal.noRootUser.failure, .failedPrecondition, "etcdserver: root user does not exist", 409),
        (AuthRefusal.noRootRole.failure, .failedPrecondition, "etcdserver: root user does not have root role", 409),
        (AuthRefusal.needsRoot.failure, .invalidArgument, "etcdserver: invalid auth management", 409),
        (AuthRefusal.emptyUser.failure, .invalidArgument, "etcdserver: user name is empty", 400),
        (AuthRefusal.userExists.failure, .failedPrecondition, "etcdserver: user name already exists", 409),
        (AuthRefusal.userMissing.failure, .failedPrecondition, "etcdserver: user name not found", 409),
        (AuthRefusal.emptyRole.failure, .invalidArgument, "etcdserver: role name is empty", 400),
        (AuthRefusal.roleExists.failure, .failedPrecondition, "etcdserver: role name already exists", 409),
        (AuthRefusal.roleMissing.failure, .failedPrecondition, "etcdserver: role name not found", 409),
        (AuthRefusal.roleNotGranted.failure, .failedPrecondition, "etcdserver: role is not granted to the user", 409),
        (AuthRefusal.emptyRange.failure, .invalidArgument, "etcdserver: invalid auth management", 400),
        (AuthRefusal.permissionNotGranted.failure, .failedPrecondition, "etcdserver: permission is not granted to the role", 409),
    ]

    private static let membership: [(failure: Failure, code: StatusCode, etcd: String)] = [
        (Failure(.unknownID), .notFound, "member not found"),
        (Failure(.peerURLTaken), .failedPrecondition, "Peer URLs already exists"),
        (Failure(.notLearner), .failedPrecondition, "can only promote a learner member"),
        (Failure(.learnerBehind), .failedPrecondition, "can only promote a learner member which is in sync with leader"),
        (Failure(.tooManyLearners), .failedPrecondition, "too many learner members in cluster"),
        (Failure(.tooFewStarted), .failedPrecondition, "re-configuration failed due to not enough started members"),
        (.tooFewConnected, .unavailable, "unhealthy cluster"),
    ]

    private static let nativeOnly: [Failure] = [
        .needsFinalizing("increment"),
        Failure(.failedPrecondition, "the key expires with a shared lease", reason: .sharedLease),
        OperationFailure(operation: 0, reason: .notCounter("k")).refusal(inTransaction: false),
        OperationFailure(operation: 0, reason: .counterOutOfBounds("k")).refusal(inTransaction: false),
        OperationFailure(operation: 0, reason: .claimLost("job")).refusal(inTransaction: true),
    ]

    private static let all = known.map(\.failure) + membership.map(\.failure)

    /// The failure as a follower decodes it from its leader's response, after `edit` has changed the bytes.
    private func forwarded(_ failure: Failure, edit: ([UInt8]) -> [UInt8] = { $0 }) throws -> Failure {
        let (codec, header) = (Wire.Codec(), Header(cluster: ClusterID(1), from: MemberID(2), to: MemberID(3)))
        let sent = codec.encode([ForwardResult(id: RequestID(1), result: .failure(failure))], header)
        let bytes = Bytes(edit(sent.withUnsafeBytes { Array($0) }))
        let results = try bytes.withSpan { (span) throws(Wire.DecodeFailure) in try codec.decodeProposeResponse(span) }
        return try #require(throws: Failure.self) { try results[0].result.get() }
    }

    private func reworded(_ failure: Failure) -> Failure { Failure(failure.code, "other words", reason: failure.reason) }
    private func httpStatus(_ failure: Failure) -> Int { Reply(Status(failure), Metadata(), in: .native).status }

    @Test("The reason decides etcd's error and the HTTP status, whatever the message says")
    func reasons() throws {
        for (failure, code, etcd, http) in Self.known {
            #expect(Status(etcd: try forwarded(failure)) == Status(code, etcd))
            let other = try forwarded(reworded(failure))
            #expect(httpStatus(other) == http, "\(failure)")
            #expect(Status(etcd: other) == Status(code, failure.reason == .atLimit ? "other words" : etcd))
        }
        for (failure, code, etcd) in Self.membership {
            #expect(Status(etcd: Status(reworded(failure))) == Status(code, "etcdserver: \(etcd)"))
        }
        #expect(Ledger.Account.allCases.allSatisfy { httpStatus(Ledger().refusal($0)) == 429 })
        // A member that has no node yet refuses calls before any API sees them.
        let others: Set<ErrorReason> = [.connectionRefused, .overPrefixQuota, .starting, .repairing]
        #expect(Set(ErrorReason.allCases).subtracting((Self.all + Self.nativeOnly).map(\.reason)) == others)
    }

    @Test("A refusal that etcd does not have keeps its reason and its words")
    func nativeRefusals() throws {
        for failure in Self.nativeOnly {
            #expect(try forwarded(failure) == failure && httpStatus(reworded(failure)) == 409)
            #expect(Status(etcd: failure) == Status(.failedPrecondition, failure.message))
        }
    }

    @Test("A write or a change of members that cannot finish has the error that etcd gives in its place")
    func unfinishedWrites() throws {
        let late: [Failure] = [.overtaken, .transferTimedOut, .changeNotBegun, .changeInProgress, .noAnswerInTime]
        for failure in late + [Failure(.transferring(to: MemberID(1)), Configuration(members: []))] {
            #expect(Status(etcd: try forwarded(failure)) == Status(.unavailable, "etcdserver: request timed out"), "\(failure)")
        }
        #expect(Status(etcd: OperationFailure(operation: 0, reason: .overAllowance(needed: 1))) == EtcdStatus.timedOut)
        for code in [StatusCode.unavailable, .deadlineExceeded, .cancelled, .internal] {
            #expect(Status(etcd: Status(code, "the connection to the leader broke")) == EtcdStatus.timedOut)
        }
        for refusal in [Consensus.Refusal.quorumSilent([MemberID(1)]), .quorumBehind([MemberID(1)])] {
            #expect(Status(etcd: Failure(refusal, Configuration(members: []))) == Status(.unavailable, "etcdserver: unhealthy cluster"))
        }
        for failure in [Failure.mirrors, .needsUpgrade, .leasesUnknown, .rangesUnknown, .usersUnknown, .pastUnknown] {
            #expect(Status(etcd: try forwarded(failure)) == Status(failure))
        }
    }

    /// The rules are in `unaryClientInterceptor` and `isSafeRetryMutableRPC` of etcd's Go client.
    @Test("No failure makes etcd's Go client repeat a write that may have been applied", arguments: ErrorReason.allCases)
    func writesInDoubt(reason: ErrorReason) {
        let ownWords = Set([.other, .atLimit, .overPrefixQuota, .starting, .repairing] + Self.nativeOnly.map(\.reason))
        for code in (0...16).compactMap(Failure.Code.init(rawValue:)) {
            let status = Status(etcd: Failure(code, "own words", notApplied: false, reason: reason))
            #expect(status.code != .deadlineExceeded && status.code != .cancelled && status != EtcdStatus.noConnection)
            #expect(status.message.hasPrefix("etcdserver: ") || ownWords.contains(reason))
            if reason == .other, [.unknown, .unavailable, .deadlineExceeded].contains(code) {
                #expect(status.code == .unavailable && status.message.hasPrefix("etcdserver: request timed out"))
            }
        }
    }

    @Test("A prefix quota is named in every API, and is not taken for overload or a full store")
    func prefixQuota() throws {
        let failure = QuotaExcess(prefix: "jobs/", limit: 5, isOfKeys: true).failure
        #expect(try forwarded(failure) == failure)
        #expect(Status(etcd: failure) == Status(.resourceExhausted, failure.message))
        #expect(httpStatus(reworded(failure)) == 413)
    }

    @Test("A reason from a newer member leaves the code to decide")
    func newerMember() throws {
        let failure = try forwarded(.tooManyWaiting) { $0.replacing(Array("tooManyWaiting".utf8), with: Array("fromNewRelease".utf8)) }
        #expect(failure == Failure(.resourceExhausted, Failure.tooManyWaiting.message))
    }

    @Test("A key that quotes another error does not change the status")
    func quotedPhrases() throws {
        for phrase in ["; retry later"] + Self.all.map(\.message) {
            let failure = OperationFailure(operation: 0, reason: .valueTooLarge(key: Bytes(utf8: phrase))).refusal(inTransaction: false)
            #expect(try [failure, forwarded(failure)].map(httpStatus) == [413, 413], "\(phrase)")
        }
    }

    @Test("Metrics count etcd's refusals of a caller under their native codes")
    func countedCodes() {
        let refusals: [AuthRefusal] = [.anonymous, .wrongPassword, .emptyUser]
        #expect(refusals.map { Status(etcd: $0).countedCode } == [.unauthenticated, .unauthenticated, .invalidArgument])
        #expect(Dialect.etcdLock.status(of: AuthRefusal.denied.failure).countedCode == .permissionDenied)
    }

    @Test("The names of reasons are a wire format")
    func names() {
        let released = """
            noLeader notLeader removed behind stopping unjudged tooManyWaiting atLimit rateLimited tooManySignIns diskFull noSpace \
            requestTooLarge tooManyOperations anonymous unknownCaller denied wrongPassword authIsOff noRootUser noRootRole needsRoot \
            emptyUser userExists userMissing emptyRole roleExists roleMissing roleNotGranted emptyRange permissionNotGranted \
            memberMissing peerURLTaken notLearner learnerBehind tooManyLearners tooFewStarted tooFewConnected \
            notFinalized notCounter counterOutOfBounds sharedLease claimLost
            """
        #expect(released.split(separator: " ").filter { ErrorReason(rawValue: String($0)) == nil } == [])
    }
}
