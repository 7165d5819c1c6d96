public import Archive
public import Start

/// What a member may do to its data directory as it starts.
public struct RecoveryOptions: Sendable {
    /// Converts etcd's files if the directory has them. As etcd does, keeps new data in `member`, and tolerates other files.
    public var convertsEtcdData = false
    /// Removes all other members, without a quorum.
    public var force: StartSettings.Force?
    public var choice = RecoveryChoice()

    public init() {}
}
