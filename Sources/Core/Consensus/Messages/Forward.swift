public import Base

/// A write that a follower passes on to the leader (ProposeRequest).
public struct Forward: Sendable, Equatable {
    /// Chosen by the follower; its result bears the same.
    public var id: RequestID
    /// What is left of the client's time; nil when it named none. Clocks of two members have nothing in common.
    public var deadlineLeft: Interval?
    public var proposal: Proposal

    public init(id: RequestID, deadlineLeft: Interval?, proposal: Proposal) {
        self.id = id
        self.deadlineLeft = deadlineLeft
        self.proposal = proposal
    }
}
