import Base
import Keyspace

// The key by which a `mirror --to-etcd` claims etcd. Its value is the store's cluster ID and a number that identifies the process.
extension KeyEntry {
    static let claimKey: Bytes = "swiftwater/mirror"

    static func newClaim(by cluster: ClusterID) -> KeyEntry {
        let value = Bytes(utf8: "\(cluster) \(UInt64.random(in: 0 ... .max))")
        return KeyEntry(key: claimKey, value: .data(value), created: 0, modified: 0, version: 0)
    }

    func isClaim(by cluster: ClusterID) -> Bool {
        guard case .data(let text) = value else { return false }
        return text.hasPrefix(Bytes(utf8: "\(cluster) "))
    }
}
