/// One measurement of a member's memory. The limits on connections and on scratch memory follow from it (docs/operate/sizing.md).
public struct MemoryUse: Sendable {
    /// One password hash, or the largest request of default size.
    public static let largestScratch = 32 << 20

    let budget: Int
    let measured: Int
    /// The part of `measured` that the replica frees when memory is short: history, and the old values that readers retain.
    let reclaimable: Int

    public init(budget: Int, measured: Int, reclaimable: Int = 0) {
        self.budget = budget
        self.measured = measured
        self.reclaimable = reclaimable
    }

    /// The margin is for small requests, which reserve nothing.
    public var freeBytes: Int { max(0, budget - budget / 64 - measured) }
    var canShrink: Bool { reclaimable > budget / 64 }

    /// How many bytes of connections must close, so that a full inbound buffer and one scratch reservation fit. Negative: none.
    func excess(beside ledger: Ledger) -> Int {
        measured - reclaimable - ledger.used(.inbound) - ledger.used(.outbound) - ledger.used(.scratch) - ceiling(beside: ledger)
    }

    /// How many bytes new connections may take. They leave the store room to grow before any of them is closed, and take the place of
    /// history only as fast as the replica drops it.
    func roomForConnections(beside ledger: Ledger) -> Int {
        let forStore = max(24 << 20, budget / 32)
        return min(ceiling(beside: ledger) - forStore + reclaimable, budget - budget / 12) - measured
    }

    /// How many bytes of requests may still arrive. They leave memory to decode one, and half as much again for a snapshot's buffers.
    var roomForRequests: Int { freeBytes - Self.largestScratch * 3 / 2 }

    private func ceiling(beside ledger: Ledger) -> Int { budget - max(budget / 8, ledger.limit(.inbound) + Self.largestScratch) }
}
