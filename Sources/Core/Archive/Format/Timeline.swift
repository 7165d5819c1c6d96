public import Base

/// One unbroken history of one cluster under one key. Each has its own folder, so no cluster ever writes into another's.
public struct Timeline: Hashable, Comparable, Sendable, CustomStringConvertible {
    public let cluster: ClusterID
    /// Nil: not encrypted.
    public let keyID: String?
    /// Counts from 1. It rises when a cluster's log contradicts the archive, as after all its disks were put back to older copies.
    public let generation: UInt32

    public init(cluster: ClusterID, keyID: String?, generation: UInt32) {
        (self.cluster, self.keyID, self.generation) = (cluster, keyID, generation)
    }

    public init?(name: String) {
        let parts = name.split(separator: "-")
        guard parts.count == 3, let cluster = UInt64(parts[0], radix: 16), let generation = UInt32(parts[2]), generation < .max,
            parts[1] == "plain" || parts[1].count == 8 && parts[1].allSatisfy({ $0.isASCII && $0.isHexDigit })
        else { return nil }
        self.init(cluster: ClusterID(cluster), keyID: parts[1] == "plain" ? nil : String(parts[1]), generation: generation)
        guard description == name else { return nil }
    }

    public var description: String { "\(cluster)-\(keyID ?? "plain")-\(generation)" }

    public static func < (a: Timeline, b: Timeline) -> Bool {
        (a.cluster, a.keyID ?? "", a.generation) < (b.cluster, b.keyID ?? "", b.generation)
    }

    func folder(_ kind: ArchiveObject.Kind) -> String { "\(self)/\(kind.rawValue)" }
}
