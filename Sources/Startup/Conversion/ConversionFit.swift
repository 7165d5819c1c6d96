import Node
import Platform
import Server

/// Whether etcd's data fits the members, and what they need if it does not. The dry run and the conversion judge by the same rules.
public struct ConversionFit: Sendable {
    private let memory: MemoryBudget
    let room: ConversionRoom

    init(_ room: ConversionRoom, memory: MemoryBudget) { (self.room, self.memory) = (room, memory) }

    /// For this member alone.
    public init(_ options: MemberOptions) {
        self.init(ConversionRoom(own: options.name ?? "this member", quota: options.safeQuota), memory: options.memory)
    }

    /// The largest store that this member can load, history included.
    var loadableBytes: Int { max(memory.quota / 8 * 9 + (2 << 20), memory.bytes / 2) }

    /// The least memory that leaves `usedBytes` room to grow, and can load `peakBytes`.
    public static func memoryNeeded(usedBytes: Int, peakBytes: Int) -> MemoryBudget {
        MemoryBudget(forQuota: max(ConversionRoom.quota(for: usedBytes), peakBytes / 9 * 8))
    }

    /// Nil if the data fits. `peakBytes`: the most that is in memory while it is loaded.
    public func refusal(usedBytes: Int, peakBytes: Int) -> String? {
        let (quota, needed) = (ConversionRoom.quota(for: usedBytes), Self.memoryNeeded(usedBytes: usedBytes, peakBytes: peakBytes).bytes)
        let lacking = room.lacking(quota).map { "\($0.name) (\(mebibytes($0.quota)))" }
        guard lacking.isEmpty else {
            return """
                etcd's keys and leases take \(mebibytes(usedBytes)) in Swiftwater, which would fill the quota of \
                \(lacking.joined(separator: " and ")). Give every member at least \(mebibytes(needed)) of memory (its container's limit, \
                or --memory), and if --quota is set, at least \(quota) bytes; or delete keys under etcd first
                """
        }
        guard peakBytes > loadableBytes else { return nil }
        return """
            etcd's data takes \(mebibytes(peakBytes)) with its history, which does not fit this member's memory budget of \
            \(mebibytes(memory.bytes)). Give every member at least \(mebibytes(needed)) of memory (its container's limit, or --memory), \
            or compact under etcd first
            """
    }
}

/// Rounded up.
public func mebibytes(_ bytes: Int) -> String { "\((bytes + (1 << 20) - 1) >> 20) MiB" }
