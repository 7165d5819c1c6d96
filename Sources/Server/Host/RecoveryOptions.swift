public import Archive

/// What a member may do to its data directory as it starts.
public struct RecoveryOptions: Sendable {
    /// Converts etcd's files if the directory has them. As etcd does, keeps new data in `member`, and tolerates other files.
    public var convertsEtcdData = false
    /// Removes all other members, without a quorum.
    public var forcesNewCluster = false
    public var choice = RecoveryChoice()
    public var etcdOnly = EtcdOnlyFeatures()

    public init() {}
}

/// Features that etcd's settings turn on, and that Swiftwater lacks. A conversion is refused if clients depend on one.
/// Each is named by the setting that turns it on, as the operator wrote it.
public struct EtcdOnlyFeatures: Sendable {
    /// The v2 API, with keys of its own.
    public var v2Store: String?
    /// The v2 API, served from v3 keys.
    public var v2Emulation: String?
    /// Tokens are JWTs that etcd verifies but cannot sign, so all of them come from an outside issuer.
    public var outsideTokens: String?
    /// Tokens are JWTs, and certificates name no users. So a user without a password can have a token only from an outside issuer.
    public var passwordlessTokens: String?

    public init() {}
}
