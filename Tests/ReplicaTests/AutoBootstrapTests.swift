import Base
import Consensus
import LogFormat
import Node
import Testing

@Suite("Empty members with --bootstrap auto")
struct AutoBootstrapTests {
    private let later = Instant.zero + .seconds(10)

    private func member(_ name: String, id: MemberID, token: String = "") -> AutoBootstrap {
        func listing(_ name: String) -> Founder { Founder(NamedAddress(name: name, address: HostPort(host: name, port: 1))) }
        let founders = ["a", "b"].map(listing)
        return AutoBootstrap(
            Identity(member: id, name: name), as: listing(name), founders: founders, Advertisement(token: token), now: .zero)
    }

    private func ask(_ asker: inout AutoBootstrap, _ other: AutoBootstrap, finding earlier: AutoBootstrap.EarlierData) {
        _ = asker.heard(.success(other.hello(to: 0)), from: 0, now: later)
        if asker.needsInspection(now: later) { _ = asker.inspected(earlier, now: later) }
    }

    private static let findings: [AutoBootstrap.EarlierData] = [.nothing, .restorable, .blocking("unreadable")]

    @Test("The first name founds or restores, and only if all have found the same", arguments: findings, findings)
    func agreement(first: AutoBootstrap.EarlierData, second: AutoBootstrap.EarlierData) throws {
        var (a, b) = (member("a", id: 1), member("b", id: 2))
        for _ in 0..<2 {
            ask(&a, b, finding: first)
            ask(&b, a, finding: second)
        }
        let agrees = first == second && first != .blocking("unreadable")
        #expect(try a.result?.get().configuration.voters == (agrees ? [1, 2] : nil))
        #expect(a.mustRestore == (agrees && first == .restorable) && b.result == nil)
    }

    @Test("A member with another token is no founder")
    func otherToken() {
        var (a, b) = (member("a", id: 1), member("b", id: 2, token: "other"))
        ask(&b, a, finding: .nothing)
        ask(&a, b, finding: .nothing)
        #expect(a.result == nil)
    }

    @Test("It stays empty until the cluster knows its id, if only as removed", arguments: [false, true])
    func removedUnawares(isRemoved: Bool) throws {
        var a = member("a", id: 1)
        let known = Configuration(members: [.init(id: 2, name: "b", address: "b:1")], removed: isRemoved ? [1] : [])
        let placed = PlacedConfiguration(index: 9, configuration: known)
        _ = a.heard(
            .success(Hello(cluster: 7, from: 2, to: 1, name: "b", address: "b:1", configuration: placed, version: "")), from: 0, now: later)
        #expect(try a.result?.get().cluster == (isRemoved ? 7 : nil))
    }
}
