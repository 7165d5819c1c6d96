import Base
import Testing

@testable import Keyspace

@Suite struct RateLimitTests {
    private let client = RateLimits.Client(User("api", quota: Quota(requests: 2, bytes: 0)))!

    private func rate(_ prefix: Bytes, isForEach: Bool = false) -> PrefixQuota {
        var quota = PrefixQuota(prefix, isForEach: isForEach)
        quota.requests = 5
        return quota
    }

    private func prefixes(_ rights: Right..., under quotas: PrefixQuota...) -> [Bytes] {
        RateLimits.rules(for: rights, of: nil, PrefixRates(table: QuotaTable(quotas.map { QuotaUse($0) }))).compactMap {
            if case .prefix(let prefix, _) = $0 { prefix } else { nil }
        }
    }

    @Test("A request counts once for each prefix that holds some of its keys, and a wider range for none")
    func scopes() {
        #expect(prefixes(.write(.key("x")), .read(.key("a/1")), .write(.key("a/b/2")), under: rate("a/"), rate("a/b/")) == ["a/", "a/b/"])
        #expect(prefixes(.read(.prefix("a/")), under: rate("a/")) == ["a/"])
        #expect(prefixes(.read(.span(from: "a/5", before: "b")), .read(.span(from: "a/", before: nil)), under: rate("a/")) == [])
    }

    @Test("A folder's rule replaces only the kind of limit that it sets")
    func inheritance() {
        #expect(prefixes(.write(.key("a/b/1")), under: rate("a/", isForEach: true), PrefixQuota("a/b/", keys: 1)) == ["a/b/"])
        let table = QuotaTable([QuotaUse(PrefixQuota("a/", keys: 1, isForEach: true)), QuotaUse(rate("a/b/"))])
        #expect(table.scopes(of: "a/b/1", at: .newest).map(\.rule) == [0])
    }

    @Test("Probes and Kubernetes' leases pass a broader rule, but take no other key along")
    func exemptions() {
        let lease = Right.write(.key("/registry/leases/n/1"))
        #expect(prefixes(lease, .read(.key("/registry/health")), .read(.key("health")), under: rate(""), rate("/registry/")) == [])
        #expect(prefixes(lease, under: rate(""), rate("/registry/leases/")) == ["/registry/leases/"])
        #expect(RateLimits.rules(for: [lease, .read(.key("health"))], of: client, nil) == [])
        for other in [Right.write(.key("health")), .read(.span(from: "/registry/leases/", before: nil))] {
            #expect(RateLimits.rules(for: [lease, other], of: client, nil) == [.client(client, hasKeys: true)])
        }
        let sized = QuotaTable([QuotaUse(PrefixQuota("/registry/", keys: 1))])
        #expect([FeatureLevel.prefixQuotas, .prefixRates].map { sized.scopes(of: "/registry/masterleases/a", at: $0).count } == [1, 0])
    }

    @Test("Under another prefix, probes and leases each have a bounded allowance of their own")
    func otherKubernetesPrefix() {
        func passed(_ rights: Right..., of client: RateLimits.Client? = nil, under quota: PrefixQuota?) -> [Int] {
            var limits = RateLimits()
            let rates = quota.map { PrefixRates(table: QuotaTable([QuotaUse($0)])) }
            return rights.map { right in
                (0..<500).count { _ in limits.admit(under: RateLimits.rules(for: [right], of: client, rates), at: .zero) == nil }
            }
        }
        let (pod, probe, lease) = (Right.read(.key("/a/pods/x")), Right.read(.key("/a/health")), Right.write(.key("/a/leases/n/1")))
        for quota in [rate("/a/"), rate("/", isForEach: true)] {
            #expect(passed(pod, lease, probe, .read(.prefix("/a/masterleases/")), under: quota) == [5, 100, 100, 0])
        }
        #expect(passed(pod, probe, lease, of: client, under: nil) == [2, 100, 100])
        #expect(passed(lease, under: rate("/a/leases/")) == [5])
        #expect(passed(pod, .write(.key("/a/health")), .read(.span(from: "/a/leases/", before: "/a/z")), under: rate("/a/")) == [5, 0, 0])
        #expect(QuotaTable([QuotaUse(PrefixQuota("/a/", keys: 1))]).scopes(of: "/a/leases/n/1", at: .newest).count == 1)
    }

    @Test("An unlock is a command that can only delete one key")
    func unlocks() {
        let guarded = Transaction(if: [Condition(.key("k"), .equal, .created(1))], [.deleteRange(.key("k"))], otherwise: [.get(key: "x")])
        let unlocks: [Command] = [.single(.delete(key: "k")), .single(.deleteRange(.key("k"))), .transaction(guarded)]
        let others: [Command] = [
            .single(.deleteRange(.prefix("k"))), .single(.set(key: "k", value: .data("v"))), .transaction([.get(key: "k")]),
            .transaction([.delete(key: "k"), .delete(key: "x")]), .transaction([.transact(guarded), .set(key: "k", value: .data("v"))]),
        ]
        #expect(unlocks.allSatisfy { $0.soleDeletion == "k" } && others.allSatisfy { $0.soleDeletion == nil })
    }

    @Test("A second's worth passes at once, and a refused request uses up no other rule")
    func counting() {
        var limits = RateLimits()
        func passed(_ rules: RateLimits.Rule..., at second: UInt64) -> Int {
            (0..<20).count { _ in limits.admit(under: rules, at: .zero + .seconds(second)) == nil }
        }
        let prefix = RateLimits.Rule.prefix("a/", requests: 5)
        #expect([passed(prefix, .client(client, hasKeys: true), at: 1), passed(prefix, at: 1), passed(prefix, at: 9)] == [2, 3, 5])
    }

    @Test("A rate needs the new entry version, and a snapshot keeps it")
    func encoding() throws {
        let quota = rate("a/")
        #expect(Entry.neededLevel(.prefixQuota, version: quota.version) == .prefixRates)
        #expect(throws: Command.Failure.self) { try PrefixQuota(decoding: quota.encode(), version: 1) }
        var writer = ByteWriter(capacity: 64)
        QuotaTable([QuotaUse(quota)]).encode(into: &writer)
        var fields = FieldReader(writer.finish())
        let table = try QuotaTable(from: &fields)
        #expect(table.hasRates && table.rules.map(\.quota) == [quota])
    }
}
