/// When a cluster began, and from which clusters it was forced or restored. Members tell it in `Hello`, and keep it in their directories
/// and in the archive. Times are milliseconds since 1970.
public struct Lineage: Sendable, Equatable {
    public struct Ancestor: Sendable, Equatable {
        public let cluster: ClusterID
        /// When the next cluster of the line began.
        public var forkMs: UInt64
    }

    /// So that `text` fits into a file name.
    private static let mostAncestors = 6

    /// 0 if it is unknown, or the cluster has yet to start.
    public private(set) var beganMs: UInt64 = 0
    /// The last entry that it inherited.
    private var base: Index = 0
    /// When the youngest cluster of the line began that has taken a client's write.
    private var writerMs: UInt64 = 0
    /// Parent first.
    public private(set) var ancestors: [Ancestor] = []

    public init() {}

    /// For a cluster that continues `parent`, whose lineage this is. It proves nothing before `begin`.
    public func child(of parent: ClusterID, after base: Index) -> Lineage {
        var child = Lineage()
        child.base = base
        child.writerMs = writerMs
        let notBeforeMs = max(beganMs, ancestors.first?.forkMs ?? 0)
        child.ancestors = [Ancestor(cluster: parent, forkMs: notBeforeMs)] + ancestors.prefix(Self.mostAncestors - 1)
        // A parent that never started has not dated its own fork, so it leaves that to `begin`.
        if beganMs == 0, !ancestors.isEmpty { child.ancestors[1].forkMs = 0 }
        return child
    }

    /// The clock's time, unless that is behind the data's. The old members would then seem to have outlived the fork. They may have
    /// stored their last write a moment later than this copy.
    public static func timeOfFork(after dataMs: UInt64, atMs wallMs: UInt64) -> UInt64 {
        min(dataMs < wallMs ? wallMs : min(dataMs, timeLimit) + 1_000, timeLimit - 1)
    }

    /// Makes `begin` date the fork after the restored data, on whatever host the cluster first starts.
    public mutating func postpone(past dataMs: UInt64, atMs wallMs: UInt64) {
        guard !ancestors.isEmpty else { return }
        let notBeforeMs = dataMs < wallMs ? dataMs : Self.timeOfFork(after: dataMs, atMs: wallMs) - 1
        ancestors[0].forkMs = max(ancestors[0].forkMs, notBeforeMs)
    }

    /// A cluster always begins after its parent, whatever the clock says.
    public mutating func begin(atMs wallMs: UInt64) {
        beganMs = max(wallMs, (ancestors.first?.forkMs ?? 0) + 1)
        for place in ancestors.indices where place == 0 || ancestors[place].forkMs == 0 { ancestors[place].forkMs = beganMs }
    }

    /// Counts clusters as ancestors that an operator has given up for this one, so that no later restore asks about them again.
    public mutating func replace(_ others: [ClusterID]) {
        let added = others.map { Ancestor(cluster: $0, forkMs: beganMs) }
        ancestors = Array((ancestors.prefix(1) + added + ancestors.dropFirst()).prefix(Self.mostAncestors))
    }

    public mutating func note(writeAt index: Index) { if index > base { writerMs = max(writerMs, beganMs) } }

    /// Adds what another member of the same cluster knows.
    public mutating func merge(_ other: Lineage) {
        if beganMs == 0 { self = other } else if other.hasWrites(since: other.beganMs) { writerMs = beganMs }
    }

    public func forkMs(from cluster: ClusterID) -> UInt64? { beganMs == 0 ? nil : ancestors.first { $0.cluster == cluster }?.forkMs }

    /// Whether the line has taken writes in a cluster that began at this time or later.
    public func hasWrites(since forkMs: UInt64) -> Bool { forkMs > 0 && writerMs >= forkMs }

    /// Whether it descends from that cluster, and has taken no writes since it first left it.
    public func addsNothing(to cluster: ClusterID) -> Bool {
        beganMs > 0 && ancestors.last { $0.cluster == cluster }.map { !hasWrites(since: $0.forkMs) } == true
    }

    /// The ancestors since whose forks no client has written.
    public var unchangedAncestors: [ClusterID] { ancestors.filter { !hasWrites(since: $0.forkMs) }.map(\.cluster) }

    /// Hexadecimal numbers, joined by hyphens: `beganMs`, `base`, `writerMs`, and each ancestor's ID and fork time.
    public var text: String {
        let numbers: [UInt64] = [beganMs, base.rawValue, writerMs] + ancestors.flatMap { [$0.cluster.rawValue, $0.forkMs] }
        return numbers.map { String($0, radix: 16) }.joined(separator: "-")
    }

    public init?(text: some StringProtocol) {
        let fields = text.split(separator: "-")
        let numbers = fields.compactMap { UInt64($0, radix: 16) }
        guard numbers.count == fields.count, (3...3 + 2 * Self.mostAncestors).contains(numbers.count), numbers.count % 2 == 1,
            stride(from: 0, to: numbers.count, by: 2).allSatisfy({ numbers[$0] < Self.timeLimit })
        else { return nil }
        beganMs = numbers[0]
        base = Index(numbers[1])
        writerMs = numbers[2]
        ancestors = stride(from: 3, to: numbers.count, by: 2).map { Ancestor(cluster: ClusterID(numbers[$0]), forkMs: numbers[$0 + 1]) }
    }

    /// Later times are malformed.
    public static let timeLimit: UInt64 = 1 << 48
}
