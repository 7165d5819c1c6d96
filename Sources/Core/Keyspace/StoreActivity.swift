/// Counts what a keyspace has applied since it was created or loaded. For metrics only: it is in no snapshot and no digest.
public struct StoreActivity: Sendable {
    /// Operations, including those in transactions. A failed command counts nothing.
    public internal(set) var puts = 0
    public internal(set) var deletes = 0
    public internal(set) var transactions = 0
    public internal(set) var leasesGranted = 0
    /// Revoked or expired.
    public internal(set) var leasesEnded = 0
    public internal(set) var leasesExpired = 0

    mutating func note(_ operation: Operation) {
        switch operation.traits.effect {
        case .puts, .editsQueue: puts += 1
        case .deletes: deletes += 1
        case .reads, .nests: break
        }
    }

    mutating func note(transaction steps: StoreActivity) {
        (puts, deletes, transactions) = (puts + steps.puts, deletes + steps.deletes, transactions + 1)
    }
}

extension Keyspace {
    public var activity: StoreActivity { contents.activity }
}
