/// Bytes that all connections hold together, and when to look for connections to drop.
///
/// A look walks all connections. A total that stays at its limit must not cause one for each request, so the next look waits until the
/// total has grown by a 32nd of the limit. The limit can be exceeded by that much.
struct ByteBudget {
    let limit: Int
    private(set) var total = 0
    /// Invariant: at least `limit`.
    private var nextLook: Int

    init(limit: Int) { (self.limit, nextLook) = (limit, limit) }

    /// Adds bytes, or takes them away when negative. Returns whether a look is due.
    mutating func add(_ bytes: Int) -> Bool {
        total += bytes
        let (isDue, later) = (total > nextLook, max(limit, total + limit / 32))
        nextLook = isDue ? later : min(nextLook, later)
        return isDue
    }
}
