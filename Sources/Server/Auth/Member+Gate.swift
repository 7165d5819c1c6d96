import Base
import Consensus
import EventLoop
import GRPC
public import Keyspace
import LogFormat
import Node
import Replica
import TLS
import Wire

/// What the gate remembers.
struct Gate {
    /// By user.
    fileprivate var limiters: [Bytes: (requests: RateLimiter, bytes: RateLimiter)] = [:]
    /// Tokens that are in use, and due for renewal.
    fileprivate var usedTokens: Set<Caller> = []
    /// Visits that wait for this member to catch up; the first `asking` of them came before it asked the leader.
    fileprivate var doubtful: [(Bool) -> Void] = []
    fileprivate var asking = 0
    /// Visits over HTTP that go on by a call of this member's own services.
    var handedOver = Slots<Visit>()
    /// False from the start until this member knows the present users. It may be replaying a log in which authentication is turned on later.
    fileprivate var isSettled = false
    var timer: EventLoop.Timer?

    fileprivate static let mostDoubtful = 10_000
    fileprivate static let handoverName = "swiftwater-visit"
}

/// Why a visit ends at the gate.
public struct Dismissal: Error, Sendable {
    public var failure: Failure
    /// Of a user over its quota: after so many seconds it may ask again.
    public var retryAfter: UInt64?
}

// Every call and every request over HTTP passes here: it must name a user with the method's clearance, who is within its quota.
extension Member {
    func openGate() {
        // Without TLS, roles keep no attacker out anyway.
        gate.isSettled = options.credentials == nil
        if !gate.isSettled { catchUp { _ in } }
        server.gate = { [unowned self] in admits($0) }
        server.onCallEnd = { [unowned self] call, status in
            if let visit = call.visit, !call.isOwn { end(visit, outcome: status.countedCode.name, bytes: call.movedBytes) }
        }
        gate.timer = EventLoop.Timer(loop) { [unowned self] in sweepGate() }
        gate.timer?.start(after: .seconds(60), repeating: .seconds(60))
    }

    /// False: the call was refused, or waits.
    private func admits(_ call: ServerCall) -> Bool {
        if call.isOwn {
            // The gateway has let it in, with the clearance of this method.
            let visit = call.metadata(Gate.handoverName).flatMap { UInt64($0) }.flatMap { gate.handedOver.take($0) }
            (call.context, call.caller) = (visit, visit?.caller ?? .anonymous)
            return true
        }
        if call.isMember, let name = call.certificate?.name,
            node.replica.configuration[name: name] != nil || call.method == MethodPath(Wire.Path.clusterAddServer)
        {
            call.caller = .member
        }
        guard node.replica.isAuthOn || call.caller.isStranger || audit.hasData || call.clearance.isAlwaysAudited || !gate.isSettled else {
            return true
        }
        let visit = Visit(call)
        call.context = visit
        judge(visit) { dismissal in
            if let dismissal { return call.fail(dismissal) }
            if visit.clearance.right != nil { call.vouchForConnection() }
            call.admit()
        }
        return visit.isAdmitted
    }

    /// The same for a request over HTTP. `end` must be called, whether or not it throws.
    public func admit(_ visit: Visit, traceparent: String?) async throws(Dismissal) {
        visit.trace = tracer?.context(under: traceparent)
        if let dismissal = await withCheckedContinuation({ continuation in judge(visit) { continuation.resume(returning: $0) } }) {
            throw dismissal
        }
    }

    /// For streams that go on for long.
    public func stillAdmits(_ visit: Visit) -> Bool {
        noteUse(by: visit.caller)
        return refusal(of: visit) == nil
    }

    private func judge(_ visit: Visit, _ decide: @escaping (Dismissal?) -> Void) {
        visit.isAudited = visit.clearance.isAlwaysAudited || audit.hasData && visit.clearance == .data
        let showsKeys = [.data, .backup, .polledLog].contains(visit.clearance)
        let refusal = refusal(of: visit)
        if refusal == nil, gate.isSettled || !showsKeys { return decide(enter(visit)) }
        if let refusal, visit.caller == Caller.anonymous.asStranger { return decide(Dismissal(failure: refusal.failure)) }
        // The token or the role may be newer than what this member has applied.
        catchUp { [self] isCurrent in
            guard gate.isSettled else { return decide(Dismissal(failure: .unjudged)) }
            guard let refusal = self.refusal(of: visit) else { return decide(enter(visit)) }
            if let user = node.replica.auth[visit.caller] { visit.name = user.name }
            decide(Dismissal(failure: isCurrent || refusal == .anonymous ? refusal.failure : .unjudged))
        }
    }

    private func refusal(of visit: Visit) -> AuthRefusal? {
        let needsUser = visit.caller.isStranger && (visit.clearance == .client || visit.clearance == .page && !node.replica.isAuthOn)
        return (needsUser ? .signedIn : visit.clearance.right).flatMap { node.replica.refusal(of: $0, to: visit.caller) }
    }

    /// Lets a visit in, unless its user is over its quota.
    private func enter(_ visit: Visit) -> Dismissal? {
        if node.replica.isAuthOn, let user = node.replica.auth[visit.caller] {
            visit.name = user.name
            noteUse(by: visit.caller)
            // Root can always lift its own limit.
            if user.quota != Quota(), ![.root, .page, .signIn].contains(visit.clearance) {
                if let dismissal = countRequest(of: user.name, user.quota) { return dismissal }
                (visit.quota, visit.since) = (user.quota, loop.now)
            }
        }
        visit.isAdmitted = true
        return nil
    }

    /// Nil while the user is within its quota.
    func countRequest(of user: Bytes, _ quota: Quota) -> Dismissal? {
        guard quota != Quota() else { return nil }
        var left = gate.limiters[user] ?? (RateLimiter(), RateLimiter())
        if let wait = [left.requests, left.bytes].compactMap({ $0.wait(at: loop.now, burst: .seconds(1)) }).max() {
            counters.overQuota += 1
            return Dismissal(failure: .overQuota, retryAfter: wait.nanoseconds / 1_000_000_000 + 1)
        }
        left.requests.use(1, of: quota.requests, at: loop.now)
        gate.limiters[user] = left
        return nil
    }

    /// The same for a request on a stream.
    func countRequest(on call: ServerCall) -> Dismissal? {
        node.replica.isAuthOn ? node.replica.auth[call.caller].flatMap { countRequest(of: $0.name, $0.quota) } : nil
    }

    /// `outcome`: the name of a status code of gRPC's. `bytes`: of the request and the answer.
    func end(_ visit: Visit, outcome: String, bytes: UInt64) {
        // A long stream has paid with its time.
        let seconds = (loop.now - visit.since).nanoseconds / 1_000_000_000
        if visit.quota.bytes > 0, bytes / visit.quota.bytes >= seconds {
            let bytes = bytes - seconds * visit.quota.bytes
            gate.limiters[visit.name, default: (RateLimiter(), RateLimiter())].bytes.use(bytes, of: visit.quota.bytes, at: loop.now)
        }
        if outcome == "UNAUTHENTICATED" { counters.unauthenticated += 1 }
        if outcome == "PERMISSION_DENIED" { counters.denied += 1 }
        audit.record(visit, at: node.identity.name, outcome: visit.outcome ?? outcome, now: loop.now)
        visit.forgetRequest()
    }

    /// Waits until this member has applied all that was acknowledged; false when it cannot find that out. All who wait share one read, so
    /// strangers cannot fill the replica with theirs.
    func catchUp(then goOn: @escaping (_ isCurrent: Bool) -> Void) {
        guard gate.doubtful.count < Gate.mostDoubtful else { return goOn(false) }
        gate.doubtful.append(goOn)
        askForDoubtful()
    }

    private func askForDoubtful() {
        guard gate.asking == 0, !gate.doubtful.isEmpty else { return }
        gate.asking = gate.doubtful.count
        let waiter = PendingCalls.Waiter.then { [unowned self] answer in
            let settled = Array(gate.doubtful.prefix(gate.asking))
            gate.doubtful.removeFirst(gate.asking)
            gate.asking = 0
            askForDoubtful()
            let isCurrent = if case .failed = answer { false } else { true }
            if !gate.isSettled { gate.isSettled = isCurrent || hasReplayedAlone }
            for goOn in settled { goOn(isCurrent) }
        }
        ask(Self.presentRevision, deadline: nil, as: .member, for: waiter)
    }

    /// There is no leader to ask, and this member has applied all that it knows to be committed: LOCAL reads must work then.
    private var hasReplayedAlone: Bool {
        let view = node.replica.view
        return view.leader == nil && view.configuration[view.id] != nil && node.replica.appliedIndex >= view.commitIndex
            && !node.replica.mayTurnAuthOn
    }

    /// What lets a call of this member's own services go on as this visit. Its number is to be taken out of `handedOver` at the call's end.
    func handOver(_ visit: Visit?) -> (number: UInt64?, metadata: Metadata) {
        var metadata = Metadata()
        let number = visit.map { gate.handedOver.add($0) }
        if let number { metadata.add(Gate.handoverName, "\(number)") }
        return (number, metadata)
    }

    func noteUse(by caller: Caller) { if node.replica.needsRenewal(caller) { gate.usedTokens.insert(caller.credential) } }

    private func sweepGate() {
        passwords.sweep()
        audit.sweep()
        gate.limiters = gate.limiters.filter { !$0.value.requests.isRested(at: loop.now) || !$0.value.bytes.isRested(at: loop.now) }
        guard node.replica.isAuthOn else { return }
        // A watch is a use, however quiet it is.
        server.forEachCall { noteUse(by: $0.caller) }
        if !gate.usedTokens.isEmpty { ask(.change(.renew(Array(gate.usedTokens))), deadline: nil, as: .member, for: .none) }
        gate.usedTokens = []
    }
}

extension Failure {
    // The gate does not know whether a request repeats one that was applied.
    public static let overQuota = Failure(.resourceExhausted, "this user asks more than its quota allows: slow down", notApplied: false)
    static let unjudged = Failure(.unavailable, "this member cannot find out who you are without a leader: ask another")
    public static let tooManyAttempts = Failure(.resourceExhausted, "too many attempts to sign in: wait a second")
}

extension ServerCall {
    /// In the words of the client's API.
    func fail(_ dismissal: Dismissal) {
        var trailers = dismissal.failure.notApplied ? Metadata.notApplied : Metadata()
        if let seconds = dismissal.retryAfter { trailers.add("retry-after", "\(seconds)") }
        // To etcd's clients a certificate without a user lacks permission, and an unknown token is a reason to sign in again.
        let isNoUser = dismissal.failure == AuthRefusal.unknownCaller.failure && !hasToken
        fail(
            speaksEtcd ? Status(etcd: isNoUser ? AuthRefusal.denied.failure : dismissal.failure) : Status(dismissal.failure),
            trailers: trailers)
    }
}
