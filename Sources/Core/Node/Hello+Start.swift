public import Consensus

extension Hello {
    /// A feature: the sender has loaded its data, but runs no Raft yet. The value identifies its process.
    public static let startingFeature = "starting="

    public var isStarting: Bool { feature(Self.startingFeature) != nil }
    /// See `Advertisement.owner`.
    public var owner: String? { feature(Rendezvous.tokenFeature) }
    /// Whether the sender runs with `--bootstrap auto`, and knows a leader.
    public var isLed: Bool { AutoState(self) == .led }
}
