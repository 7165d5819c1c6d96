@_spi(Sabotage) import Base

/// What one member has acknowledged to etcd's clients. A follower passes on the leader's answer before it has applied the write, and an
/// etcd member applies first. So a client that then reads locally at the same member expects to find its write.
public struct OwnWrites: Sendable {
    private var revision: UInt64 = 0
    private var compacted: UInt64 = 0
    @_spi(Sabotage) public var sabotage: Sabotage?

    public init() {}

    public mutating func note(revision: UInt64, compacted: UInt64 = 0) {
        (self.revision, self.compacted) = (max(self.revision, revision), max(self.compacted, compacted))
    }

    /// A local read becomes linearizable while the member's store, at `revision` and `compacted`, lacks an acknowledged write.
    public func freshness(for wanted: Freshness, revision: UInt64, compacted: UInt64) -> Freshness {
        let isBehind = revision < self.revision && sabotage != .ownWriteUnseen || compacted < self.compacted
        return wanted == .local && isBehind ? .linearizable : wanted
    }
}
