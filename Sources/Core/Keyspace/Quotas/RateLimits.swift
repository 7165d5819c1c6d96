import Base

/// The rates of prefixes, as of one moment.
public struct PrefixRates: Sendable {
    let table: QuotaTable
}

extension Keyspace {
    public var hasRateLimits: Bool { contents.quotas.hasRates || contents.auth.hasLimits }
    /// Nil if no prefix has a rate.
    public var prefixRates: PrefixRates? { contents.quotas.hasRates ? PrefixRates(table: contents.quotas) : nil }
}

/// What clients and prefixes have used of their rates at one member (docs/operate/quotas.md).
public struct RateLimits: Sendable {
    /// A client with a limit, by the name that `top` shows.
    public struct Client: Hashable, Sendable {
        public let name: Bytes
        public let requests: UInt64
        public let bytes: UInt64

        public init?(_ user: User) {
            guard user.quota != Quota() else { return nil }
            (name, requests, bytes) = (user.name, user.quota.requests, user.quota.bytes)
        }
    }

    /// A changed rule starts without the debt of the old one.
    public enum Rule: Hashable, Sendable {
        /// Requests without keys have an allowance of their own, so that a flood of reads keeps nobody from granting a lease.
        case client(Client, hasKeys: Bool)
        case prefix(Bytes, requests: UInt64)
        /// A client's watches that resume. They wait for this allowance, and leave the others to its requests.
        case resuming(Client)
        /// A separate allowance beside that of another rule.
        indirect case vital(VitalKeys, beside: Rule)
    }

    public struct Refusal: Equatable, Sendable {
        public let rule: Rule
        public let wait: Interval
    }

    private static let burst = Interval.seconds(1)
    /// A rule for each folder makes as many allowances as clients name folders.
    private static let mostAllowances = 20_000
    /// Read by `etcdctl endpoint health`, and by kube-apiserver's health checks.
    private static let probeKeys: [Bytes] = ["health", "/registry/health"]

    private var used: [Rule: (requests: RateLimiter, bytes: RateLimiter)] = [:]

    public init() {}

    /// The rules for a request that needs these rights. A range counts for a prefix only if it lies within it.
    public static func rules(for rights: [Right], of client: Client?, _ rates: PrefixRates?) -> [Rule] {
        var rules: [Rule] = []
        var seen = Set<Rule>()
        func add(_ rule: Rule) { if seen.insert(rule).inserted { rules.append(rule) } }
        var hasKeys = false
        // The kinds of keys that count for the client; nil stands for ordinary keys.
        var kinds: [VitalKeys?] = []
        for right in rights {
            guard let keys = right.keys else { continue }
            hasKeys = true
            if case .read(.key(let key)) = right, probeKeys.contains(key) { continue }
            let start = keys.bounds.start
            let vital = VitalKeys.of(keys, isRead: right == .read(keys))
            if QuotaTable.exemptFolder(of: start).map(keys.isUnder) != true, !kinds.contains(vital?.kind) { kinds.append(vital?.kind) }
            guard let table = rates?.table else { continue }
            for scope in table.scopes(of: start, .rate, at: .prefixRates) where keys.isUnder(scope.prefix) {
                let quota = table.rules[scope.rule].quota
                let name = scope.prefix[0..<min(scope.prefix.count, 2 * PrefixQuota.mostPrefixBytes)].compacted()
                let rule = Rule.prefix(name, requests: UInt64(quota.requests ?? 0))
                if let vital, quota.prefix.count < vital.length { add(.vital(vital.kind, beside: rule)) } else { add(rule) }
            }
        }
        guard let client else { return rules }
        let own = Rule.client(client, hasKeys: hasKeys)
        if !hasKeys || kinds.contains(nil) { add(own) } else { for case let kind? in kinds { add(.vital(kind, beside: own)) } }
        return rules
    }

    /// Whether `admit` would refuse a request now.
    public func refusal(under rules: [Rule], at now: Instant) -> Refusal? {
        for rule in rules {
            guard let used = used[rule], let wait = [used.requests, used.bytes].compactMap({ $0.wait(at: now, burst: Self.burst) }).max()
            else { continue }
            return Refusal(rule: rule, wait: wait)
        }
        return nil
    }

    /// Counts a request under all of its rules, or under none.
    public mutating func admit(under rules: [Rule], at now: Instant) -> Refusal? {
        if let refusal = refusal(under: rules, at: now) { return refusal }
        if used.count >= Self.mostAllowances {
            // Only the rules that are close to refusing are worth their memory.
            sweep(at: now + .milliseconds(500))
            if used.count >= Self.mostAllowances / 2 { used = used.filter { $0.key.isOfClient } }
        }
        for rule in rules { used[rule, default: (RateLimiter(), RateLimiter())].requests.use(1, of: rule.requests, at: now) }
        return nil
    }

    /// Undoes `admit`.
    public mutating func refund(under rules: [Rule]) {
        for rule in rules { used[rule]?.requests.refund(1, of: rule.requests) }
    }

    /// A call has ended after `time`. A long stream has paid with its time.
    public mutating func charge(_ bytes: UInt64, over time: Interval, under rule: Rule, at now: Instant) {
        let seconds = time.nanoseconds / 1_000_000_000
        guard case .client(let client, _) = rule, client.bytes > 0, bytes / client.bytes >= seconds else { return }
        used[rule, default: (RateLimiter(), RateLimiter())].bytes.use(bytes - seconds * client.bytes, of: client.bytes, at: now)
    }

    public mutating func sweep(at now: Instant) {
        used = used.filter { !$0.value.requests.isRested(at: now) || !$0.value.bytes.isRested(at: now) }
    }
}

extension RateLimits.Rule: CustomStringConvertible {
    fileprivate var requests: UInt64 {
        switch self {
        case .client(let client, _), .resuming(let client): client.requests
        case .prefix(_, let requests): requests
        case .vital(_, let rule): max(rule.requests, VitalKeys.leastRequests)
        }
    }

    public var isOfClient: Bool {
        switch self {
        case .client, .resuming: true
        case .prefix: false
        case .vital(_, let rule): rule.isOfClient
        }
    }

    public var description: String {
        let rate = "\(requests) request\(requests == 1 ? "" : "s")"
        switch self {
        case .prefix(let prefix, _): return "prefix \(prefix.brief) is limited to \(rate) a second (swiftwater quota set)"
        case .vital(let kind, let rule): return "\(rule), and its \(kind == .probe ? "health checks" : "leases") to \(rate)"
        case .client(let client, _), .resuming(let client):
            let limits = (requests > 0 ? [rate] : []) + (client.bytes > 0 ? ["\(client.bytes) bytes"] : [])
            return "client \(client.name.brief) is limited to \(limits.joined(separator: " and ")) a second (swiftwater user limit)"
        }
    }
}

extension Right {
    fileprivate var keys: KeyRange? {
        switch self {
        case .read(let keys), .write(let keys): keys
        default: nil
        }
    }
}

extension KeyRange {
    /// For a range that starts under the prefix.
    func isUnder(_ prefix: Bytes) -> Bool {
        guard case .span(_, let end) = self, let limit = KeyRange.prefix(prefix).bounds.end else { return true }
        return end.map { $0 <= limit } ?? false
    }
}
