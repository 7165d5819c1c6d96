import Base
import Consensus
import EventLoop
import Keyspace
import Node
import Replica
import Wire

/// Applies `RateLimits` to calls. A call for data is judged when its keys are known, and any other at the gate.
final class Throttle {
    private let engine: Engine
    private var limits = RateLimits()
    private(set) var refusalCount: UInt64 = 0
    /// Also for the refusals by quotas on size.
    var unlogged = RefusalTally()

    init(_ engine: Engine) { self.engine = engine }

    /// Nil lets the visit in.
    func judge(entering visit: Visit) -> Dismissal? {
        guard engine.node.replica.hasRateLimits, visit.isCounted else { return nil }
        guard visit.clearance != .data else {
            visit.awaitsThrottle = true
            return nil
        }
        return client(of: visit).flatMap { judge(visit, under: [.client($0, hasKeys: false)]) }
    }

    enum Verdict {
        case admitted
        case refused(Dismissal)
        /// It may release a lock that this member has yet to hear of. Catch up, and ask again with `isCurrent`.
        case undecided
    }

    /// The first request that a call for data makes of the store.
    func judge(_ request: Request, of visit: Visit, isCurrent: Bool) -> Verdict {
        // The keys follow with the next request.
        if case .slot = request.body { return .admitted }
        visit.awaitsThrottle = false
        // The list of quotas.
        if case .freeze(_, for: .signedIn) = request.body { return .admitted }
        let rates = engine.node.replica.prefixRates
        guard !request.isUrgent, rates != nil || client(of: visit) != nil else { return .admitted }
        // Clients release a lock by revoking its lease or deleting its key, and most do not try again.
        let isUnlock = isUnlock(request.body)
        if isUnlock == true { return .admitted }
        var rights: [Right] = []
        func note(_ right: Right) -> Bool {
            rights.append(right)
            return true
        }
        _ = request.command?.besideFinishing.allRights(note) ?? request.body.allRights(note)
        let rules = RateLimits.rules(for: rights, of: client(of: visit), rates)
        if isUnlock == false, !isCurrent, limits.refusal(under: rules, at: Loop.now) != nil { return .undecided }
        return judge(visit, under: rules).map(Verdict.refused) ?? .admitted
    }

    /// Nil for a request of another form. False if its lease or leased key is not known here.
    private func isUnlock(_ body: Request.Body) -> Bool? {
        guard case .propose(let proposal, _) = body else { return nil }
        if proposal.kind == .lease, case .revoke(let id) = try? LeaseChange(decoding: proposal.data, version: proposal.version) {
            return engine.node.replica.hasLease(id)
        }
        guard proposal.kind == .command, let command = try? Command(decoding: proposal.data, version: proposal.version) else { return nil }
        return command.soleDeletion.map { engine.node.replica.isLeased($0) }
    }

    /// Counts a watch that names its start revision, or says how long it has to wait.
    func delay(ofResumingOn call: Call) -> Interval? {
        guard engine.node.replica.hasRateLimits, let client = client(of: call) else { return nil }
        return limits.admit(under: [.resuming(client)], at: Loop.now)?.wait
    }

    /// A new watch. The stream may be older than the limit, and then has no visit.
    func judge(watching keys: KeyRange, on call: Call) -> Dismissal? {
        guard engine.node.replica.hasRateLimits else { return nil }
        call.visit?.awaitsThrottle = false
        let rules = RateLimits.rules(for: [.read(keys)], of: client(of: call), nil)
        if let visit = call.visit { return judge(visit, under: rules) }
        return admit(under: rules)
    }

    func judge(signingIn user: User) -> Dismissal? { admit(under: RateLimits.rules(for: [], of: RateLimits.Client(user), nil)) }

    func end(_ visit: Visit, bytes: UInt64) {
        if let (rule, since) = visit.charged { limits.charge(bytes, over: Loop.now - since, under: rule, at: Loop.now) }
    }

    /// The visit was admitted, but its client has to repeat it.
    func refund(_ visit: Visit) { limits.refund(under: visit.rules) }

    func sweep() { limits.sweep(at: Loop.now) }

    private func client(of visit: Visit) -> RateLimits.Client? {
        let auth = engine.node.replica.auth
        return auth.hasLimits ? auth[user: visit.clientName].flatMap(RateLimits.Client.init) : nil
    }

    private func client(of call: Call) -> RateLimits.Client? {
        if let visit = call.visit { return client(of: visit) }
        return engine.node.replica.auth[user: call.record.client.text].flatMap(RateLimits.Client.init)
    }

    private func judge(_ visit: Visit, under rules: [RateLimits.Rule]) -> Dismissal? {
        if let dismissal = admit(under: rules) { return dismissal }
        visit.rules = rules
        if visit.charged == nil, let rule = rules.last { visit.charged = (rule, Loop.now) }
        return nil
    }

    private func admit(under rules: [RateLimits.Rule]) -> Dismissal? {
        guard let refusal = limits.admit(under: rules, at: Loop.now) else { return nil }
        let (rule, retryAfter) = (refusal.rule.description, refusal.wait.nanoseconds / 1_000_000_000 + 1)
        refusalCount += 1
        unlogged.note(rule)
        // Released clients know a user's refusal by its words. `whoami` shows that rule.
        if refusal.rule.isOfClient, engine.node.replica.isAuthOn { return Dismissal(failure: .overQuota, retryAfter: retryAfter) }
        return Dismissal(
            failure: Failure(.resourceExhausted, rule, notApplied: false, reason: .rateLimited), retryAfter: retryAfter, namesRule: true)
    }
}
