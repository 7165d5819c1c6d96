/// The voters that keep the store's quota from rising. It is that of the smallest voter, and an absent one may be the smallest.
public struct QuotaLimits: Equatable, Sendable {
    /// They allow no more than the quota, although other voters do.
    public var small: [String] = []
    public var absent: [String] = []

    public init() {}

    /// Whole sentences, for the verdict and the log.
    public var advice: [String] {
        var sentences: [String] = []
        if !small.isEmpty { sentences.append("The quota is held down by \(small.listed): raise --memory or --quota there.") }
        if !absent.isEmpty {
            let step = absent.count == 1 ? "is away: bring it back, or remove it" : "are away: bring them back, or remove them"
            sentences.append("The quota cannot rise while \(absent.listed) \(step).")
        }
        return sentences
    }
}
