import Base

/// How fresh a read must be.
public enum Freshness: Sendable, Equatable {
    /// It sees every write that was acknowledged before it began (dissertation 6.4).
    case linearizable
    /// The same, as far as clocks can be trusted: without a question to others where this member leads and holds a lease
    /// (6.4.1). Elsewhere it is `linearizable`.
    case lease
    /// It sees what this member has applied.
    case local
}

/// How old the answer to a local read may be.
public struct LocalAge: Sendable, Equatable {
    /// The last entry that the member had applied.
    public var appliedIndex: Index
    /// How long ago it heard from a leader; zero on a leader, nil when it has heard from none since it started.
    public var leaderHeard: Interval?

    public init(appliedIndex: Index, leaderHeard: Interval?) { (self.appliedIndex, self.leaderHeard) = (appliedIndex, leaderHeard) }
}
