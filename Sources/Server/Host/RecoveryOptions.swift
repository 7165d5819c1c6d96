/// What a member may do to its data directory as it starts.
public struct RecoveryOptions: Sendable {
    /// Converts etcd's files if the directory has them, and tolerates other files there, as etcd does.
    public var convertsEtcdData = false
    /// Removes all other members, without a quorum.
    public var forcesNewCluster = false

    public init() {}
}
