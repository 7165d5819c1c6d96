import Files
import Glibc
import Keyspace

/// The memory that a member may use. Its quota and its buffers derive from it (docs/operate/sizing.md).
public struct MemoryBudget: Sendable, Equatable {
    public let bytes: Int

    /// For the program, its threads and its small buffers.
    public static let baseBytes = 48 << 20
    /// The smallest budget that a member starts with.
    public static let leastBytes = 64 << 20

    public init(bytes: Int) { self.bytes = bytes }

    /// The smallest budget, in whole MiB, that has this quota.
    public init(forQuota quota: Int) {
        let mebibytes = (Self.baseBytes + (quota + 2) / 3 * 5 + (1 << 20) - 1) >> 20
        bytes = max(Self.leastBytes, mebibytes << 20)
    }

    /// The allocator may round the store up by a quarter. The rest is for buffers and frozen versions, which the replica bounds.
    public var quota: Int { min(max((bytes - Self.baseBytes) / 5 * 3, bytes / 16), StoreSettings.mostQuota) }

    /// The quota of a cluster below `FeatureLevel.largerQuotas`, whose members may go back to a release that needs this much room.
    package var quotaBeforeFinalizing: Int { min(max((bytes - (128 << 20)) / 4, bytes / 16), StoreSettings.mostQuota) }

    /// One `divisor`th of the budget, for a buffer that is of no use beyond `most`.
    public func share(_ divisor: Int, atMost most: Int) -> Int { min(bytes / divisor, most) }

    /// The smallest of this machine's RAM, the limits of this process's control groups, and its resource limits.
    public static func detected() -> MemoryBudget {
        let ram = sysconf(Int32(_SC_PHYS_PAGES)) * sysconf(Int32(_SC_PAGESIZE))
        // Resource limits also count what is mapped and not resident: stacks, free extents, and for RLIMIT_AS the libraries.
        let limits = [limit(RLIMIT_DATA) / 8 * 7, limit(RLIMIT_AS) / 3 * 2, controlGroupLimit(reading: lines(of:)) ?? .max]
        return MemoryBudget(bytes: limits.reduce(ram, min))
    }

    /// The budget now, if it differs. A limit's file that cannot be read for a moment must not count as no limit.
    public func changed() -> MemoryBudget? {
        let now = Self.detected()
        guard now != self, now.bytes < bytes || !Self.lines(of: "/proc/self/cgroup").isEmpty && Self.detected() == now else { return nil }
        return now
    }

    /// Beyond this, the kernel kills the process. Nil if it has no limit, or may swap.
    public static func fatalLimit() -> Int? {
        let groups = ControlGroup.all(for: "memory", reading: lines(of:))
        guard lines(of: "/proc/swaps").count <= 1 || groups.contains(where: { lines(of: $0.directory + "memory.swap.max") == ["0"] }) else {
            return nil
        }
        return groups.flatMap { lines(of: $0.directory + ($0.isUnified ? "memory.max" : "memory.limit_in_bytes")) }.compactMap { Int($0) }
            .min()
    }

    /// The resident memory that no file backs.
    public static func anonymousBytes() -> Int {
        let pages = lines(of: "/proc/self/statm").first?.split(separator: " ").compactMap { Int($0) } ?? []
        return pages.count > 2 ? (pages[1] - pages[2]) * sysconf(Int32(_SC_PAGESIZE)) : 0
    }

    /// The smallest limit of this process's control group and its ancestors, in either version of the hierarchy. In a container the
    /// group is the root of what is mounted.
    static func controlGroupLimit(reading lines: (String) -> [String]) -> Int? {
        let files = ControlGroup.all(for: "memory", reading: lines).flatMap { group in
            (group.isUnified ? ["memory.max", "memory.high"] : ["memory.limit_in_bytes"]).map { group.directory + $0 }
        }
        return files.flatMap(lines).compactMap { Int($0) }.filter { $0 > 0 }.min()
    }

    package static func limit(_ resource: __rlimit_resource) -> Int {
        var limit = rlimit()
        return getrlimit(Int32(resource.rawValue), &limit) == 0 ? Int(clamping: limit.rlim_cur) : .max
    }

    /// Empty when the file cannot be read.
    package static func lines(of path: String) -> [String] {
        ((try? File.read(path)) ?? []).split(separator: UInt8(ascii: "\n")).map { String(decoding: $0, as: UTF8.self) }
    }
}
