/// Counts the bytes and places that clients hold in a member, against limits that derive from its memory and file descriptors.
///
/// Confined to the member's loop. It is `Sendable` only so that options can carry it there.
public final class Ledger: @unchecked Sendable {
    @usableFromInline struct Balance {
        @usableFromInline var limit: Int
        @usableFromInline var used = 0
        var refusals: UInt64 = 0
    }

    private struct Holding: Hashable {
        var account: Account
        var connection: UInt64
    }

    /// One for each account. Inline, because every request changes several.
    @usableFromInline var balances: InlineArray<17, Balance>
    /// What each connection has taken with `take`. Invariant: no value is zero.
    private var holdings: [Holding: Int] = [:]
    private var outboundLimits = (usual: 0, short: 0)
    /// The budget, and the limits that hold while memory is free.
    private var usual = (memory: 0, connections: 0, pinned: 0)
    private var affordableInbound = Int.max
    public var bytesPerConnection = Ledger.plainConnectionBytes
    /// Whether clients sign in, so that a password hash must fit.
    public var hasUsers = false
    private let fixed: (descriptors: Int, maxMessageBytes: Int, limits: [Account: Int])

    /// `limits` replaces the derived limits of some accounts.
    public init(memory: Int = 4 << 30, descriptors: Int = 1 << 20, maxMessageBytes: Int = 4 << 20, limits: [Account: Int] = [:]) {
        (balances, fixed) = (InlineArray(repeating: Balance(limit: 0)), (descriptors, maxMessageBytes, limits))
        resize(memory: memory)
    }

    public func resize(memory: Int) {
        for account in Account.allCases {
            balances[account.index].limit =
                fixed.limits[account]
                ?? account.limit(memory: memory, descriptors: fixed.descriptors, maxMessageBytes: fixed.maxMessageBytes)
        }
        outboundLimits = (limit(.outbound), min(limit(.outbound), max(limit(.outbound) / 4, 4 * fixed.maxMessageBytes)))
        usual = (memory, limit(.connections), limit(.pinnedConnections))
    }

    @inlinable public func used(_ account: Account) -> Int { balances[account.index].used }
    @inlinable public func limit(_ account: Account) -> Int { balances[account.index].limit }
    public func refusals(_ account: Account) -> UInt64 { balances[account.index].refusals }

    // MARK: Limits that follow the free memory

    /// Connections may always take an eighth of the budget, which fits beside a full store. A password hash takes up to half of that.
    var guaranteedConnections: Int {
        let forHash = hasUsers ? min(MemoryUse.largestScratch, usual.memory / 16) : 0
        return (usual.memory / 8 - forHash) / bytesPerConnection
    }

    /// Whether to take `more` bytes of a long request that has reserved nothing. While memory is short, such requests share a third of
    /// the inbound buffer, and a longer one is received alone. Counts a refusal when it returns false.
    public func hasMemory(toReceive more: Int, holding own: Int) -> Bool {
        let total = used(.inbound) + more
        if total <= max(affordableInbound, limit(.inbound) / 3) || total - own <= limit(.inbound) / 8 { return true }
        countRefusal(.scratch)
        return false
    }

    public var isLimitedByMemory: Bool { limit(.connections) < usual.connections }

    /// Whether this measurement would refuse some of the present connections.
    public func isShortOfConnections(_ memory: MemoryUse) -> Bool { used(.connections) >= affordableConnections(memory) / 6 * 5 }

    func fit(into memory: MemoryUse) {
        let affordable = affordableConnections(memory)
        // Watchers that were admitted under a higher limit must not lock out writers, who could free memory.
        let withWriters = max(affordable, used(.pinnedConnections) + guaranteedConnections / 6)
        balances[Account.connections.index].limit = min(usual.connections, withWriters)
        balances[Account.pinnedConnections.index].limit = min(usual.pinned, affordable - affordable / 6)
        balances[Account.scratch.index].limit = memory.freeBytes
        affordableInbound = used(.inbound) + memory.roomForRequests
    }

    private func affordableConnections(_ memory: MemoryUse) -> Int {
        max(guaranteedConnections, used(.connections) + memory.roomForConnections(beside: self) / bytesPerConnection)
    }

    // MARK: For callers that know what their connection holds

    /// The reserve rule: beyond the limit, a fifth more is kept for connections that hold little. It goes by connection and not by host,
    /// because a proxy is one host. Counts a refusal when it returns false.
    @inlinable
    public func admits(_ account: Account, _ amount: Int = 1, holding: @autoclosure () -> Int) -> Bool {
        used(account) + amount <= limit(account) || reserveAdmits(account, amount, holding: holding())
    }

    @usableFromInline
    func reserveAdmits(_ account: Account, _ amount: Int, holding: Int) -> Bool {
        if used(account) + amount - limit(account) <= limit(account) / 5, holding <= account.smallHolding - amount { return true }
        countRefusal(account)
        return false
    }

    /// Counts `amount` regardless of the limit. A negative amount is released.
    @inlinable public func add(_ account: Account, _ amount: Int) { balances[account.index].used += amount }

    /// While the member is short of memory, unread responses get a quarter of their usual limit.
    public func setShortOfMemory(_ isShort: Bool) {
        balances[Account.outbound.index].limit = isShort ? outboundLimits.short : outboundLimits.usual
    }

    public func countRefusal(_ account: Account) { balances[account.index].refusals += 1 }

    /// Whether to take more of a large request that holds no reservation. It is refused before the inbound buffer fills and connections
    /// are evicted.
    func admitsUnpacedUpload() -> Bool {
        if used(.inbound) <= limit(.inbound) / 3 * 2 { return true }
        countRefusal(.uploads)
        return false
    }

    /// The same for a request of a peer, which never waits. `holding`: the inbound bytes of its connection's other requests.
    public func admitsPeerUpload(holding: Int) -> Bool { holding <= limit(.inbound) / 8 || admitsUnpacedUpload() }

    // MARK: By flow

    /// Takes `amount` if the reserve rule allows it. Release it with the same flow, also after the connection has closed.
    public func take(_ account: Account, _ amount: Int = 1, for flow: Flow) -> Bool {
        guard amount > 0 else { return true }
        let holding = Holding(account: account, connection: flow.connection)
        let held = holdings[holding] ?? 0
        guard admits(account, amount, holding: held) else { return false }
        if held == 0, account.pinsConnection, !isPinned(flow) {
            guard admits(.pinnedConnections, holding: 0) else { return false }
            add(.pinnedConnections, 1)
        }
        holdings[holding] = held + amount
        add(account, amount)
        return true
    }

    public func release(_ account: Account, _ amount: Int = 1, for flow: Flow) {
        guard amount > 0 else { return }
        let holding = Holding(account: account, connection: flow.connection)
        let left = holdings[holding, default: 0] - amount
        precondition(left >= 0, "more \(account.name) released than taken")
        holdings[holding] = left > 0 ? left : nil
        add(account, -amount)
        if left == 0, account.pinsConnection, !isPinned(flow) { add(.pinnedConnections, -1) }
    }

    /// Whether the connection carries a watch or waits for a lock. It then never gives way to a new connection.
    public func isPinned(_ flow: Flow) -> Bool {
        holdings[Holding(account: .watchers, connection: flow.connection)] != nil
            || holdings[Holding(account: .lockWaiters, connection: flow.connection)] != nil
    }

    /// Names the limit that has just refused a request for `account`.
    public func explainRefusal(_ account: Account) -> String {
        let full = account.pinsConnection && used(account) < limit(account) ? .pinnedConnections : account
        let followsMemory = full == .scratch || isLimitedByMemory && [.connections, .pinnedConnections].contains(full)
        let remedy = followsMemory ? "retry later, use another member, or raise --memory" : "retry later or use another member"
        return "this member is at its limit of \(limit(full)) \(full.unit); \(remedy)"
    }
}
