public import Base
import Consensus

/// The cluster that a member follows. It stays on the disk until the member belongs to that cluster, so that the member founds no other
/// after a crash, even if its code has been removed. Under `--bootstrap auto`, it is only an address at which to look for members.
public struct Destination: Sendable, Equatable {
    public let cluster: ClusterID
    /// Where a member of that cluster has answered.
    let endpoint: String
    /// Nil if the member had no place in its former cluster.
    let role: HelloFeatures.Role?

    init(cluster: ClusterID, endpoint: String, role: HelloFeatures.Role?) {
        self.cluster = cluster
        self.endpoint = endpoint
        self.role = role
    }

    public var line: String { "\(cluster) \(role?.text ?? "-") \(endpoint)" }

    public init?(line: String) {
        let fields = line.split(separator: " ", maxSplits: 2)
        guard fields.count == 3, let id = UInt64(fields[0], radix: 16) else { return nil }
        self.init(cluster: ClusterID(id), endpoint: String(fields[2]), role: HelloFeatures.Role(text: fields[1]))
    }
}
