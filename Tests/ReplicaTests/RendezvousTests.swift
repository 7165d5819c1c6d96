import Base
import Consensus
import LogFormat
import Node
import Testing

@Suite("Founding with a majority")
struct RendezvousTests {
    private func founder(_ name: String, id: MemberID, token: String = "") -> Rendezvous {
        func listing(_ name: String) -> Founder { Founder(NamedAddress(name: name, address: HostPort(host: name, port: 1))) }
        let others = ["a", "b", "c"].filter { $0 != name }.map(listing)
        return Rendezvous(Identity(member: id, name: name), as: listing(name), among: others, clientURLs: [], token: token)
    }

    /// One round of questions, which only `running` answer. Gives the first configuration, if `asker` has written one.
    @discardableResult
    private func ask(_ asker: inout Rendezvous, _ running: [Rendezvous], at seconds: UInt64) throws -> Configuration? {
        for place in 0..<2 {
            let hello = running.map { $0.hello(to: 0) }.first { $0.name == asker.contact(place).name }
            _ = asker.heard(
                hello.map { .success($0) } ?? .failure(CallFailure("down", isUndone: true)), from: place, now: .zero + .seconds(seconds))
        }
        asker.didSave()
        return try asker.result?.get().configuration
    }

    @Test("Founders that start together all vote from the beginning, without waiting")
    func together() throws {
        var (a, b) = (founder("a", id: 1), founder("b", id: 2))
        let c = founder("c", id: 3)
        try ask(&b, [a, c], at: 0)
        #expect(try ask(&a, [b, c], at: 0)?.voters == [1, 2, 3])
    }

    @Test("A founder is listed under the id that etcd gives it")
    func listedID() throws {
        let own = Founder(
            NamedAddress(name: "default", address: HostPort(host: "localhost", port: 2380)), peerURLs: ["http://localhost:2380"])
        let alone = Rendezvous(Identity(member: 1, name: own.name), as: own, among: [], clientURLs: [], token: "etcd-cluster")
        #expect(try alone.result?.get().configuration[listed: 0x8e9e_05c5_2164_694d]?.id == 1)
    }

    @Test("A pledge holds against another majority, and survives the loss of its receiver's disk")
    func lostRoot() throws {
        var (b, c) = (founder("b", id: 2), founder("c", id: 3))
        for second: UInt64 in 0...1 { try ask(&b, [founder("a", id: 1)], at: second) }
        for second: UInt64 in 2...5 {
            #expect(try ask(&c, [b], at: second) == nil)
            #expect(try ask(&b, [c], at: second) == nil)
        }
        var wiped = founder("a", id: 4)
        #expect(try ask(&wiped, [b, c], at: 6)?.voters == [2, 3, 4])
    }

    @Test("A founder with another token counts as absent")
    func otherToken() throws {
        var (a, b) = (founder("a", id: 1), founder("b", id: 2))
        let c = founder("c", id: 3, token: "other")
        for second: UInt64 in 0...1 { try ask(&b, [a, c], at: second) }
        #expect(try ask(&a, [b, c], at: 1) == nil)
        #expect(try ask(&a, [b, c], at: 2)?.reservations.map(\.name) == ["c"])
    }
}
