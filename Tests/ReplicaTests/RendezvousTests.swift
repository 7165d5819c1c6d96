import Base
import Consensus
import Node
import Testing

@testable import Start

@Suite("Founding with a majority")
struct RendezvousTests {
    private func founder(_ name: String, id: MemberID, token: String = "") -> Seeker {
        Seeker(name, id: id, .majority, of: ["a=a:1", "b=b:1", "c=c:1"], token: token)
    }

    @discardableResult
    private func ask(_ asker: inout Seeker, _ running: [Seeker], at seconds: UInt64) -> Configuration? {
        asker.ask(running.map(\.hello), at: seconds)
    }

    @Test("Founders that start together all vote from the beginning, without waiting")
    func together() {
        var (a, b) = (founder("a", id: 1), founder("b", id: 2))
        let c = founder("c", id: 3)
        ask(&b, [a, c], at: 0)
        #expect(ask(&a, [b, c], at: 0)?.voters == [1, 2, 3])
    }

    @Test("A founder is listed under the id that etcd gives it")
    func listedID() {
        let own = Founder(
            NamedAddress(name: "default", address: HostPort(host: "localhost", port: 2380)), peerURLs: ["http://localhost:2380"])
        var alone = Seeker("a", id: 1, .majority, of: ["a=a:1"], token: "etcd-cluster")
        #expect(own.listedID(token: "etcd-cluster") == 0x8e9e_05c5_2164_694d)
        #expect(alone.ask([])?[listed: alone.search.own.listedID(token: "etcd-cluster")]?.id == 1)
    }

    @Test("A pledge holds against another majority, and survives the loss of its receiver's disk")
    func lostRoot() {
        var (b, c) = (founder("b", id: 2), founder("c", id: 3))
        for second: UInt64 in 0...1 { ask(&b, [founder("a", id: 1)], at: second) }
        for second: UInt64 in 2...5 {
            #expect(ask(&c, [b], at: second) == nil)
            #expect(ask(&b, [c], at: second) == nil)
        }
        var wiped = founder("a", id: 4)
        #expect(ask(&wiped, [b, c], at: 6)?.voters == [2, 3, 4])
    }

    @Test("A founder with another token counts as absent")
    func otherToken() {
        var (a, b) = (founder("a", id: 1), founder("b", id: 2))
        let c = founder("c", id: 3, token: "other")
        for second: UInt64 in 0...1 { ask(&b, [a, c], at: second) }
        #expect(ask(&a, [b, c], at: 1) == nil)
        #expect(ask(&a, [b, c], at: 2)?.reservations.map(\.name) == ["c"])
    }
}
