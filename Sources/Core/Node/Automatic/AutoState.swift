import Consensus

/// What a member with `--bootstrap auto` says about itself in its `Hello`.
enum AutoState: String {
    /// Its directory is empty, and it has not agreed to a new cluster.
    case empty
    /// Its directory is empty, and it agrees to a new cluster without data.
    case mayFound
    /// Its directory is empty, and it agrees to a new cluster from the archive.
    case mayRestore
    /// It belongs to a cluster, and knows its leader.
    case led
    case leaderless

    private static let prefix = "auto="

    var feature: String { Self.prefix + rawValue }

    init?(_ hello: Hello) { self.init(rawValue: hello.feature(Self.prefix) ?? "") }
}
