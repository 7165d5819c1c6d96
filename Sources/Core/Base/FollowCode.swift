/// The recovery choice `follow-…`. It names the cluster to join, and the data that is given up for it.
public struct FollowCode: Equatable, Sendable, CustomStringConvertible {
    private static let prefix = "follow-"

    public let cluster: ClusterID
    /// A digest, which keeps the code short.
    private let replaced: String

    /// `replaced` is 0 if it is not known. `fork`: only the members give up their data that left `cluster` at this entry.
    public init(_ cluster: ClusterID, replacing replaced: ClusterID, fork: Index? = nil) {
        self.cluster = cluster
        self.replaced = String(hexadecimal(Bytes(utf8: "\(replaced) \(fork ?? 0)").sha1Prefix).prefix(8))
    }

    public init?(_ text: some StringProtocol) {
        let digits = text.dropFirst(Self.prefix.count)
        guard text.hasPrefix(Self.prefix), digits.count == 24, let id = UInt64(digits.prefix(16), radix: 16) else { return nil }
        cluster = ClusterID(id)
        replaced = String(digits.dropFirst(16))
    }

    public func replaces(_ other: ClusterID, fork: Index? = nil) -> Bool { self == FollowCode(cluster, replacing: other, fork: fork) }

    public var description: String { Self.prefix + hexadecimal(cluster.rawValue) + replaced }
}
