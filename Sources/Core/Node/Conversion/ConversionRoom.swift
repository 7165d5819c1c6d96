public import Consensus

/// Decides whether etcd's data leaves every voter room to write. The cluster's quota will be the smallest of theirs.
public struct ConversionRoom: Sendable {
    private let voters: [(name: String, quota: Int)]

    /// Learners do not count, and neither do peers that announce no quota.
    public init(own name: String, quota: Int, peers: [Hello] = [], isVoter: (Hello) -> Bool = { _ in true }) {
        voters = [(name, quota)] + peers.filter(isVoter).compactMap { peer in peer.largerQuota.map { (peer.name, $0) } }
    }

    public var quota: Int { voters.map(\.quota).min() ?? 0 }

    /// A store counts as full from 95% of its quota on, where etcd's critical alert fires.
    public static func quota(for usedBytes: Int) -> Int { usedBytes + usedBytes / 19 + 1 }

    /// The voters whose quota is less than `needed`.
    public func lacking(_ needed: Int) -> [(name: String, quota: Int)] { voters.filter { $0.quota < needed } }
}
