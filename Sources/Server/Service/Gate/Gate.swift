import Admission
import Base
import Consensus
import EventLoop
import GRPC
import Keyspace
import LogFormat
import Node
import Replica
import Wire

/// Every call passes here: it must name a user who has the method's clearance and is within its quota.
public final class Gate {
    private let loop: Loop
    private let engine: Engine
    private let requests: Requests
    let catchUp: CatchUp
    private(set) var audit: AuditTrail
    /// Calls that were refused because of their callers.
    private(set) var counters: (unauthenticated: UInt64, denied: UInt64) = (0, 0)
    /// Tokens that are in use, and due for renewal.
    private var usedTokens: Set<Caller> = []
    private var renewsTokensAt = Instant.zero
    /// The callers of long-lived calls.
    private var streams = Slots<Caller>()
    private let signedIn = SignedInCalls()

    init(_ loop: Loop, _ engine: Engine, _ requests: Requests, audit: AuditTrail, keepsClientsFromRaft: Bool) {
        (self.loop, self.engine, self.requests, self.audit) = (loop, engine, requests, audit)
        // On a shared port without TLS, roles keep no attacker out anyway.
        catchUp = CatchUp(engine, requests, isSettled: !keepsClientsFromRaft)
    }

    /// Whether there is nothing to judge or audit, so that a call needs no `Visit`.
    public func isOpen(to caller: Caller, _ clearance: Clearance) -> Bool {
        !engine.node.replica.isAuthOn && !caller.isStranger && !audit.hasData && !clearance.isAlwaysAudited && catchUp.isSettled
            && !engine.requiresAuth && !engine.node.replica.hasRateLimits
    }

    /// For streams that go on for long.
    public func stillAdmits(_ visit: Visit) -> Bool {
        noteUse(by: visit.caller)
        return refusal(of: visit) == nil
    }

    /// `decide` gets nil for a visit that may go on. It runs at once, unless this member must catch up first.
    public func judge(_ visit: Visit, _ decide: @escaping (Dismissal?) -> Void) {
        if engine.awaitsRootPassword, visit.clearance != .probe { return decide(Dismissal(failure: .noRootPassword)) }
        visit.isAudited = visit.clearance.isAlwaysAudited || audit.hasData && visit.clearance == .data
        let showsKeys = [.data, .backup, .polledLog].contains(visit.clearance)
        let refusal = refusal(of: visit)
        if refusal == nil, catchUp.isSettled || !showsKeys { return decide(enter(visit)) }
        if let refusal, visit.caller == Caller.anonymous.asStranger { return decide(Dismissal(failure: refusal.failure)) }
        if refusal != nil, let failure = engine.obstacleToJudging { return decide(Dismissal(failure: failure)) }
        // The token or the role may be newer than what this member has applied.
        catchUp.wait { [self] isCurrent in
            guard catchUp.isSettled else { return decide(Dismissal(failure: .unjudged)) }
            guard let refusal = self.refusal(of: visit) else { return decide(enter(visit)) }
            if let user = engine.node.replica.auth[visit.caller] { visit.name = user.name }
            decide(Dismissal(failure: isCurrent || refusal == .anonymous ? refusal.failure : .unjudged))
        }
    }

    private func refusal(of visit: Visit) -> AuthRefusal? {
        let needsUser = visit.caller.isStranger && (visit.clearance == .client || visit.clearance == .page && !engine.node.replica.isAuthOn)
        return (needsUser ? .signedIn : visit.clearance.right).flatMap { engine.node.replica.refusal(of: $0, to: visit.caller) }
    }

    /// Lets a visit in, unless its client is over its rate limit.
    private func enter(_ visit: Visit) -> Dismissal? {
        if engine.node.replica.isAuthOn, let user = engine.node.replica.auth[visit.caller] {
            visit.name = user.name
            visit.tenant = Flow.member.of(user: engine.node.replica.auth.userID(of: visit.caller)).tenant
            noteUse(by: visit.caller)
        }
        if let dismissal = requests.throttle.judge(entering: visit) { return dismissal }
        visit.isAdmitted = true
        return nil
    }

    /// Nil while the client is within its rate limit.
    public func countWatch(of keys: KeyRange, on call: Call) -> Dismissal? {
        guard let dismissal = requests.throttle.judge(watching: keys, on: call) else { return nil }
        if call.record.isStream { call.store.load.count(1, as: .refused, for: call.record, under: LoadPrefix.name(of: keys)) }
        return dismissal
    }

    /// A rate delays a watch that names its start revision, because etcd's Go client gives up a resumed watch that is refused. Nil: the
    /// watch has been counted, and may begin.
    public func delay(ofResumingOn call: Call) -> Interval? { requests.throttle.delay(ofResumingOn: call) }

    /// `outcome`: the name of a status code of gRPC's. `bytes`: of the request and the answer.
    func end(_ visit: Visit, outcome: String, bytes: UInt64) {
        requests.throttle.end(visit, bytes: bytes)
        if outcome == "UNAUTHENTICATED" { counters.unauthenticated += 1 }
        if outcome == "PERMISSION_DENIED" { counters.denied += 1 }
        audit.record(visit, at: engine.node.identity.name, outcome: visit.outcome ?? outcome, now: loop.now)
        visit.forgetRequest()
    }

    // MARK: Rights of a call that is already in

    public func refusal(of right: Right, to call: Call) -> AuthRefusal? { engine.node.replica.refusal(of: right, to: call.caller) }

    /// See `Replica.plainlyGrants`.
    public func plainlyGrants(_ right: Right, to call: Call) -> Bool { engine.node.replica.plainlyGrants(right, to: call.caller) }

    /// Judges one watch of a stream. The stream may go on for days, so each watch has a line of its own in the audit trail.
    public func refusal(ofWatching keys: KeyRange, on call: Call) -> AuthRefusal? {
        let refusal = refusal(of: .read(keys), to: call)
        if let visit = call.visit?.part("watch \(keys.brief)") {
            end(visit, outcome: refusal.map { Status($0.failure).code.name } ?? "OK", bytes: 0)
        }
        return refusal
    }

    /// A right that the caller seems to lack may be newer than what this member has applied, or take many lookups to find.
    func check(_ right: Right, of call: Call, then: @escaping () -> Void) {
        guard !plainlyGrants(right, to: call) else { return then() }
        catchUp.wait { _ in
            call.postpone { [self] in
                guard !call.isClosed else { return }
                if let refusal = refusal(of: right, to: call) { call.fail(refusal.failure) } else { then() }
            }
        }
    }

    /// The caller as a user, whatever becomes of its token. The call then ends when that user's password changes.
    public func user(of call: Call) -> Caller {
        signedIn.add(call, engine.node.replica.auth)
        let user = engine.node.replica.auth.userID(of: call.caller)
        return call.caller.isStranger ? user.asStranger : user
    }

    /// Must run before a turn's news is delivered.
    func endCallsOfOldPasswords() { signedIn.endOutdated(engine.node.replica.auth) }

    // MARK: Tokens

    func noteUse(by caller: Caller) {
        guard let delay = engine.node.replica.renewalDelay(of: caller) else { return }
        usedTokens.insert(caller.credential)
        renewsTokensAt = min(renewsTokensAt, loop.now + delay)
    }

    /// A watch is a use, however quiet it is.
    func keepToken(of call: Call) {
        guard call.caller != .anonymous else { return }
        let number = streams.add(call.caller)
        call.whenEnded { [self] in _ = streams.take(number) }
    }

    /// Once a minute.
    func sweep() {
        audit.sweep()
        requests.throttle.sweep()
    }

    /// Call this several times a second.
    func renewTokensIfDue() {
        guard engine.node.replica.isAuthOn, loop.now >= renewsTokensAt else { return }
        if !usedTokens.isEmpty { requests.submitAsMember(.change(.renew(Array(usedTokens))), then: { _ in }) }
        (usedTokens, renewsTokensAt) = ([], loop.now + .seconds(60))
        streams.reduce(()) { noteUse(by: $1) }
    }
}

extension Failure {
    // The gate does not know whether a request repeats one that was applied.
    public static let overQuota = Failure(
        .resourceExhausted, "this user asks more than its quota allows: slow down", notApplied: false, reason: .rateLimited)
    static let unjudged = Failure(.unavailable, "this member cannot find out who you are without a leader: ask another", reason: .unjudged)
    static let noRootPassword = Failure(.unavailable, "the root password is not in force yet", reason: .unjudged)
    public static let tooManyAttempts = Failure(.resourceExhausted, "too many attempts to sign in: wait a second", reason: .tooManySignIns)
}

extension Engine {
    /// Nobody can sign in without a leader, so `status` could not show the obstacle otherwise. `/readyz` tells it to everybody anyway.
    var obstacleToJudging: Failure? { obstacle.map { Failure(.unavailable, $0, reason: .unjudged) } }
}
