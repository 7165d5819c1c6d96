import Base
import EventLoop
import Keyspace
import Node
import Replica

/// Applies `RateLimits` to calls. A call for data is judged when its keys are known, and any other at the gate.
final class Throttle {
    /// Keep-alives, health checks, and what an operator needs to see a limit. Paths of gRPC and HTTP end with these.
    private static let exemptMethods: Set<Substring> = [
        "KeepAlive", "LeaseKeepAlive", "keep-alive", "keepalive", "Status", "status", "Alarm", "alarm", "metrics", "DescribeAuth", "whoami",
    ]

    private let engine: Engine
    private var limits = RateLimits()
    private(set) var refusalCount: UInt64 = 0
    /// Also for the refusals by quotas on size.
    var unlogged = RefusalTally()

    init(_ engine: Engine) { self.engine = engine }

    /// Nil lets the visit in.
    func judge(entering visit: Visit) -> Dismissal? {
        guard engine.node.replica.hasRateLimits else { return nil }
        switch visit.clearance {
        case .data:
            visit.awaitsThrottle = true
            return nil
        case .client, .user, .backup:
            guard client(of: visit) != nil else { return nil }
            let method = String(decoding: visit.method.array, as: UTF8.self).split(separator: "/").last ?? ""
            return Self.exemptMethods.contains(method) ? nil : judge(visit, needing: [], rates: nil)
        case .probe, .signIn, .page, .administer, .polledLog, .root, .peer: return nil
        }
    }

    /// The first request that a call for data makes of the store.
    func judge(_ request: Request, of visit: Visit) -> Dismissal? {
        // The keys follow with the next request.
        if case .slot = request.body { return nil }
        visit.awaitsThrottle = false
        // The list of quotas.
        if case .freeze(_, for: .signedIn) = request.body { return nil }
        let rates = engine.node.replica.prefixRates
        guard !request.isUrgent, rates != nil || client(of: visit) != nil else { return nil }
        var rights: [Right] = []
        _ = request.body.allRights {
            rights.append($0)
            return true
        }
        return judge(visit, needing: rights, rates: rates)
    }

    /// A new watch. The stream may be older than the limit, and then has no visit.
    func judge(watching keys: KeyRange, on call: Call) -> Dismissal? {
        guard engine.node.replica.hasRateLimits else { return nil }
        call.visit?.awaitsThrottle = false
        if let visit = call.visit { return judge(visit, needing: [.read(keys)], rates: nil) }
        let client = engine.node.replica.auth[user: call.record.client.text].flatMap(RateLimits.Client.init)
        return admit(under: RateLimits.rules(for: [.read(keys)], of: client, nil))
    }

    func judge(signingIn user: User) -> Dismissal? { admit(under: RateLimits.rules(for: [], of: RateLimits.Client(user), nil)) }

    func end(_ visit: Visit, bytes: UInt64) {
        if let (rule, since) = visit.charged { limits.charge(bytes, over: Loop.now - since, under: rule, at: Loop.now) }
    }

    func sweep() { limits.sweep(at: Loop.now) }

    private func client(of visit: Visit) -> RateLimits.Client? {
        let auth = engine.node.replica.auth
        return auth.hasLimits ? auth[user: visit.clientName].flatMap(RateLimits.Client.init) : nil
    }

    private func judge(_ visit: Visit, needing rights: [Right], rates: PrefixRates?) -> Dismissal? {
        let rules = RateLimits.rules(for: rights, of: client(of: visit), rates)
        if let dismissal = admit(under: rules) { return dismissal }
        if visit.charged == nil, let rule = rules.last { visit.charged = (rule, Loop.now) }
        return nil
    }

    private func admit(under rules: [RateLimits.Rule]) -> Dismissal? {
        guard let refusal = limits.admit(under: rules, at: Loop.now) else { return nil }
        let (rule, retryAfter) = (refusal.rule.description, refusal.wait.nanoseconds / 1_000_000_000 + 1)
        refusalCount += 1
        unlogged.note(rule)
        // Released clients know a user's refusal by its words. `whoami` shows that rule.
        if case .client = refusal.rule, engine.node.replica.isAuthOn { return Dismissal(failure: .overQuota, retryAfter: retryAfter) }
        return Dismissal(
            failure: Failure(.resourceExhausted, rule, notApplied: false, reason: .rateLimited), retryAfter: retryAfter, namesRule: true)
    }
}
