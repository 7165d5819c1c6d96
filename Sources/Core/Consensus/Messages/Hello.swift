public import Base

/// How members introduce themselves: HelloRequest and HelloResponse alike.
public struct Hello: Equatable, Sendable, PeerLocation {
    /// What this program speaks.
    public static let protocolVersion: UInt32 = 1
    /// What this program can apply, for members that know no feature levels.
    public static let knownEntryKinds: [Entry.Kind] = [
        .noOperation, .command, .configuration, .openSession, .closeSession, .featureLevel, .compaction, .historyLimits,
    ]

    public var cluster: ClusterID
    public var group: UInt64
    public var from: MemberID
    public var to: MemberID
    public var protocolVersions: [UInt32]
    public var features: HelloFeatures
    /// Kinds of entries that the member can apply, those that we do not know included.
    public var entryKinds: [Entry.Kind]
    public var name: String
    /// HOST:PORT.
    public var address: String
    public var peerURLs: [String] = []
    public var clientURLs: [String] = []
    /// The newest in the member's log, with the index of its entry; nil before the members have met.
    public var configuration: PlacedConfiguration?
    /// The software's version, for people.
    public var version: String
    /// NAME=HOST:PORT of each member that it was told to begin a cluster with; none once it belongs to one.
    public var founders: [String]
    /// Up to which one the member can follow.
    public var featureLevel: FeatureLevel
    /// A committed change, up to `configuration`, has taken the receiver out of the cluster.
    public var isReceiverRemoved: Bool
    public var succession: Succession
    /// Nil while the member starts, and before 0.6.0.
    public var archive: ArchiveSettings?

    public init(
        cluster: ClusterID, group: UInt64 = 0, from: MemberID, to: MemberID,
        protocolVersions: [UInt32] = [Hello.protocolVersion], features: HelloFeatures = HelloFeatures(),
        entryKinds: [Entry.Kind] = Hello.knownEntryKinds, name: String, address: String,
        configuration: PlacedConfiguration?, version: String, founders: [String] = [],
        featureLevel: FeatureLevel = .newest, isReceiverRemoved: Bool = false, succession: Succession = Succession()
    ) {
        self.cluster = cluster
        self.group = group
        self.from = from
        self.to = to
        self.protocolVersions = protocolVersions
        self.features = features
        self.entryKinds = entryKinds
        self.name = name
        self.address = address
        self.configuration = configuration
        self.version = version
        self.founders = founders
        self.featureLevel = featureLevel
        self.isReceiverRemoved = isReceiverRemoved
        self.succession = succession
    }

    /// The sender, as it describes itself.
    public var sender: Configuration.Member {
        var member = Configuration.Member(id: from, name: name, address: address)
        (member.peerURLs, member.clientURLs) = (peerURLs, clientURLs)
        return member
    }
}
