import Base
import Consensus
import LogFormat
import Testing

@testable import Start

@Suite("Empty members with --bootstrap auto")
struct AutoBootstrapTests {
    private func member(_ name: String, id: MemberID, token: String = "") -> Seeker {
        Seeker(name, id: id, .auto, of: ["a=a:1", "b=b:1"], token: token)
    }

    private static let findings: [EarlierData] = [.nothing, .restorable, .blocking("unreadable")]

    @Test("The first name founds or restores, and only if all have found the same", arguments: findings, findings)
    func agreement(first: EarlierData, second: EarlierData) {
        var (a, b) = (member("a", id: 1), member("b", id: 2))
        for _ in 0..<2 {
            a.ask([b.hello], at: 10, finding: first)
            b.ask([a.hello], at: 10, finding: second)
        }
        let agrees = first == second && first != .blocking("unreadable")
        #expect(a.first?.voters == (agrees ? [1, 2] : nil))
        #expect(a.mustRestore == (agrees && first == .restorable) && b.isSearching)
    }

    @Test("A member with another token is no founder")
    func otherToken() {
        var (a, b) = (member("a", id: 1), member("b", id: 2, token: "other"))
        b.ask([a.hello], at: 10)
        #expect(a.ask([b.hello], at: 10) == nil)
    }

    @Test("It stays empty until the cluster knows its id, if only as removed", arguments: [false, true])
    func removedUnawares(isRemoved: Bool) {
        var a = member("a", id: 1)
        let known = Configuration(members: [.init(id: 2, name: "b", address: "b:1")], removed: isRemoved ? [1] : [])
        let placed = PlacedConfiguration(index: 9, configuration: known)
        a.ask([Hello(cluster: 7, from: 2, to: 1, name: "b", address: "b:1", configuration: placed, version: "")], at: 10)
        #expect(a.identity?.cluster == (isRemoved ? 7 : nil))
    }
}
