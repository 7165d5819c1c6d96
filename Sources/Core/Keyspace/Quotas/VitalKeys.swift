import Base

/// Keys without which a Kubernetes control plane fails: the one that its health checks read, and its leases. Under `/registry/` no rate
/// applies to them. Under another `--etcd-prefix` they are known only by their names, which any client may imitate, so they get a
/// separate allowance.
public enum VitalKeys: Hashable, Sendable {
    case probe, lease

    /// Enough for the leases of 1,000 nodes.
    static let leastRequests: UInt64 = 100

    private static let probeName: Bytes = "/health"
    private static let leaseFolders: [Bytes] = ["/leases/", "/masterleases/"]

    /// The kind of a right's keys, and the length of the name that makes them so. A rule that includes this name applies as usual.
    static func of(_ keys: KeyRange, isRead: Bool) -> (kind: VitalKeys, length: Int)? {
        let start = keys.only ?? keys.bounds.start
        guard start.hasPrefix("/") else { return nil }
        for offset in 0..<start.count where start[offset] == UInt8(ascii: "/") {
            let rest = start[offset..<start.count]
            if isRead, keys.only != nil, rest == probeName { return (.probe, start.count) }
            guard let folder = leaseFolders.first(where: rest.hasPrefix) else { continue }
            return keys.isUnder(start[0..<offset + folder.count]) ? (.lease, offset + folder.count - 1) : nil
        }
        return nil
    }
}
