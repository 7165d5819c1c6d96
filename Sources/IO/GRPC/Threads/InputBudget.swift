/// Bounds the input that an I/O thread has recorded and the server's loop has not handled. Further input waits in the kernel.
///
/// A connection's window shrinks as the budget fills, so busy connections leave room for quiet ones.
struct InputBudget {
    /// The server's loop may delay acknowledgements that add up to less: they cannot be all that fills a window.
    static let leastWindow = 4 << 10
    /// A peer's input does not count in the budget.
    static let peerWindow = 4 << 20

    let limit: Int
    var used = 0

    /// `inbound`: the ledger's limit for unfinished requests.
    init(inbound: Int, threads: Int) { limit = min(max(inbound / 8 / threads, 1 << 20), 8 << 20) }

    var window: Int { max((limit - used) / 32, Self.leastWindow) }
    var isSpent: Bool { used >= limit }
}
