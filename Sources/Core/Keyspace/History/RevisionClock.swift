/// Chooses the revision at which a restored store continues (docs/internals/decisions/migration.md).
///
/// The clock counts faster than a cluster writes on average. So it is ahead of the lost cluster, and of every cluster restored earlier.
public enum RevisionClock {
    /// Lua writes numbers with 14 digits, so its clients round revisions from here on. The clock gets here in 2038.
    public static let exactLimit: UInt64 = 100_000_000_000_000

    /// 2026-01-01.
    private static let epochMs: UInt64 = 1_767_225_600_000
    private static let revisionsPerMs: UInt64 = 250
    /// The jump when the system's clock shows no time since the backup.
    static let blindStep: UInt64 = 1_000_000_000
    /// Earlier releases restored to the microseconds since 1970. Such a store must stay ahead of its earlier restores.
    private static let microsecondRevisions: UInt64 = 1_000_000_000_000_000

    /// A revision that a store cannot have reached by `nowMs` if it was at `revision` at `timeMs` (0: at an unknown time).
    public static func revision(after revision: UInt64, at timeMs: UInt64, nowMs: UInt64) -> UInt64 {
        let (then, now) = (reading(timeMs), reading(nowMs))
        let aged = revision + (now > then ? now - then : blindStep)
        return max(aged, revision >= microsecondRevisions ? nowMs * 1000 : now)
    }

    private static func reading(_ timeMs: UInt64) -> UInt64 { min(max(timeMs, epochMs) - epochMs, 1 << 48) * revisionsPerMs }
}
