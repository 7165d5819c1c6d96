import Admission
import Testing

@Suite("The ledger")
struct LedgerTests {
    private func flow(_ connection: Int) -> Flow { Flow(tenant: 1, connection: UInt64(connection)) }

    @Test("keeps a fifth beyond the limit for connections that hold little, even of the same host")
    func reserve() {
        let ledger = Ledger(limits: [.watchers: 1_000])
        let taken = (1...4).map { connection in (0..<2_000).count { _ in ledger.take(.watchers, for: flow(connection)) } }
        #expect(taken == [1_000, 128, 72, 0])
        #expect(ledger.used(.watchers) == 1_200 && ledger.refusals(.watchers) == 6_800)
        #expect(ledger.explainRefusal(.watchers).contains("limit of 1000 watchers"))
        ledger.release(.watchers, for: flow(2))
        #expect(!ledger.take(.watchers, for: flow(1)))
        #expect(ledger.take(.watchers, for: flow(2)))
    }

    @Test("pins a connection until its last watch or lock waiter ends, and only so many connections")
    func pins() {
        let ledger = Ledger(limits: [.pinnedConnections: 1])
        #expect(ledger.take(.watchers, for: flow(1)) && ledger.take(.lockWaiters, for: flow(1)))
        ledger.release(.watchers, for: flow(1))
        #expect(ledger.isPinned(flow(1)) && !ledger.take(.watchers, for: flow(2)))
        #expect(ledger.explainRefusal(.watchers).contains("connections with a watch"))
        ledger.release(.lockWaiters, for: flow(1))
        #expect(!ledger.isPinned(flow(1)) && ledger.take(.watchers, for: flow(2)))
    }

    @Test("fits 10,000 watchers of one host into a small member, with connections left for writers")
    func manyWatchers() {
        let ledger = Ledger(memory: 700 << 20, descriptors: 16_384)
        let taken = (1...16_384).count { ledger.take(.watchers, for: flow($0)) }
        #expect(taken >= 10_000 && taken + 1_000 < ledger.limit(.connections))
    }

    @Test("admits more watches with more memory, and never fewer than 100,000")
    func watchesByMemory() {
        #expect([64 << 20, 1 << 30, 8 << 30].map { Ledger(memory: $0).limit(.watchers) } == [100_000, 131_072, 1_048_576])
    }

    @Test("has room for two of the largest messages, however small the memory", arguments: [Ledger.Account.inbound, .outbound])
    func floor(account: Ledger.Account) {
        #expect(Ledger(memory: 64 << 20, maxMessageBytes: 16 << 20).admits(account, 32 << 20, holding: .max))
    }
}
