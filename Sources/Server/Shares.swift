import Synchronization

/// Counts places or bytes in named shares, such as all watches and the watches of one host. Any thread may use it.
public final class Shares: Sendable {
    /// Counts in its shares until it is released.
    public final class Place: Sendable {
        private let shares: Shares
        private let names: [String]
        private let amount: Int

        fileprivate init(_ amount: Int, in shares: Shares, _ names: [String]) {
            (self.amount, self.shares, self.names) = (amount, shares, names)
        }

        deinit { shares.giveBack(amount, to: names) }
    }

    private let taken = Mutex<[String: Int]>([:])

    public init() {}

    /// Takes the amount from each of the shares. Nil when that would exceed the limit of one of them.
    public func take(_ amount: Int = 1, of limits: KeyValuePairs<String, Int>) -> Place? {
        taken.withLock { taken in
            guard limits.allSatisfy({ taken[$0.key, default: 0] + amount <= $0.value }) else { return nil }
            for (name, _) in limits { taken[name, default: 0] += amount }
            return Place(amount, in: self, limits.map(\.key))
        }
    }

    public func count(_ name: String) -> Int { taken.withLock { $0[name, default: 0] } }

    private func giveBack(_ amount: Int, to names: [String]) {
        taken.withLock { taken in
            for name in names { taken[name] = taken[name].flatMap { $0 > amount ? $0 - amount : nil } }
        }
    }
}
