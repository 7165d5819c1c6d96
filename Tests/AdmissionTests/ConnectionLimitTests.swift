import Base
import Testing

@testable import Admission

@Suite("Connections within the memory budget")
struct ConnectionLimitTests {
    /// Watchers connect in bursts between measurements, beside `store` MiB of other memory.
    private func ledger(watchers: Int, budget: Int, store: Int) -> Ledger {
        let ledger = Ledger(memory: budget << 20)
        for number in 0..<watchers {
            let measured = store << 20 + ledger.used(.connections) * ledger.bytesPerConnection
            if number.isMultiple(of: 5_000) { ledger.fit(into: MemoryUse(budget: budget << 20, measured: measured)) }
            guard ledger.admits(.connections, holding: 0), ledger.take(.watchers, for: Flow(tenant: 1, connection: UInt64(number))) else {
                continue
            }
            ledger.add(.connections, 1)
        }
        return ledger
    }

    @Test("10,000 clients fit a member with 512 MiB, or a full one with 4 GiB", arguments: [(512, 100), (1_024, 550), (4_096, 3_100)])
    func many(budget: Int, store: Int) { #expect(ledger(watchers: 10_000, budget: budget, store: store).used(.watchers) == 10_000) }

    @Test("A small member admits what fits, and 1,000 watchers beside a full store", arguments: [40, 110, 195])
    func small(store: Int) {
        let ledger = ledger(watchers: 8_000, budget: 256, store: store)
        #expect(ledger.used(.watchers) >= 1_000 && store << 20 + ledger.limit(.connections) * ledger.bytesPerConnection <= 228 << 20)
        #expect(ledger.explainRefusal(.watchers).hasSuffix("raise --memory"))
    }

    @Test("Watchers leave places for writers after the limit has fallen")
    func writers() {
        let ledger = ledger(watchers: 4_000, budget: 256, store: 40)
        ledger.fit(into: MemoryUse(budget: 256 << 20, measured: 240 << 20))
        #expect(ledger.admits(.connections, 100, holding: 0) && !ledger.admits(.pinnedConnections, holding: 0))
    }
}
