import Archive
@_spi(Sabotage) import Base
import Consensus

// When the member's cluster was last active. A cluster without a leader is *waking*. With one, it is *awake* once it takes a client's
// write, or `StartRules.wakes` says so. Only a waking member gives way to a successor; an awake one outlives it.
extension Evidence {
    struct Activity: Sendable {
        fileprivate var saved: StartRecord
        fileprivate var saveAt = Instant.zero
        fileprivate(set) var isAwake = false
        fileprivate(set) var lastLedAt: Instant
        /// Since when it has had a leader, apart from short gaps.
        fileprivate var ledSinceMs = UInt64.max
        fileprivate var notedWrite: Index = 0

        init(saved: StartRecord, lastLedAt: Instant) {
            self.saved = saved
            self.lastLedAt = lastLedAt
        }
    }

    /// A time further ahead than this comes from a wrong clock, and would outlive every successor.
    static let mostSkewMs: UInt64 = 600_000

    /// `forkMs` may be as far ahead as the time, if the same clock gave both.
    private func isPlausible(_ timeMs: UInt64, beside forkMs: UInt64 = 0) -> Bool {
        timeMs <= max(wallMs, forkMs) + Self.mostSkewMs || limits.sabotage == .futureTimeTrusted
    }

    func hasOutlived(forkMs: UInt64) -> Bool {
        [record.activeMs, archive.relatives?.ownMs ?? 0].contains { forkMs <= $0 && isPlausible($0, beside: forkMs) }
            && limits.sabotage != .laterWritesIgnored
    }

    /// It has had no leader for longer than an election takes.
    var isLeaderless: Bool { now >= activity.lastLedAt + limits.leaderless }

    /// The latest time that a copy of the cluster's data shows: this member's, a fellow's, or the archive's. The record counts
    /// too, because a run with the wrong clock may have touched the log's file.
    var latestDataMs: UInt64 {
        guard limits.sabotage != .forkDatedByClock else { return 0 }
        return max(outset.dataMs, record.activeMs, reachableCopies.map(\.state.writtenMs).max() ?? 0, archive.copy?.writtenMs ?? 0)
    }

    mutating func noteActivity(atMs timeMs: UInt64, orUpTo forkMs: UInt64 = 0) {
        if isPlausible(timeMs, beside: forkMs) { record.activeMs = max(record.activeMs, timeMs) }
    }

    /// The log's own time skips outages, so it is a lower bound. The file's time is an upper one, and counts only for writes that the
    /// record does not account for, such as those under etcd or 0.3.0. Under `--bootstrap auto`, that version saved the time too.
    mutating func recallActivity(lastWriteMs: UInt64) {
        noteActivity(atMs: record.lineage.beganMs)
        if isPlausible(lastWriteMs) { noteActivity(atMs: min(lastWriteMs, wallMs)) }
        guard outset.storedWrite > record.activeThrough, !settings.isAutomatic || own.form == .etcd else { return }
        noteActivity(atMs: own.copy.writtenMs)
        record.activeThrough = own.heldThrough
    }

    /// Follows the running node.
    mutating func keepTime(wakes: (Evidence) -> Bool) {
        // This comes first, because a machine that was frozen still believes in its leader.
        if isLeaderless {
            if activity.isAwake, archive.dueAt != .never { archive.dueAt = now }
            activity.isAwake = false
            activity.ledSinceMs = .max
        }
        record.lineage.note(writeAt: own.node.lastWrite)
        let hasWritten = exchange(&activity.notedWrite, with: own.node.lastWrite) != own.node.lastWrite && own.node.hasFreshWrite
        guard own.isLed else { return }
        activity.lastLedAt = now
        activity.ledSinceMs = min(activity.ledSinceMs, wallMs)
        let forks = forks
        if activity.isAwake, !isPlausible(record.activeMs, beside: forks.map(\.forkMs).max() ?? 0) {
            record.activeMs = wallMs
            activity.saveAt = now
        }
        if hasWritten {
            record.activeMs = max(record.activeMs, wallMs)
            record.activeThrough = own.node.lastIndex
        }
        if !activity.isAwake, hasWritten || wakes(self) { activity.isAwake = true }
        for fork in forks
        where own.reachesQuorum && (activity.isAwake || activity.ledSinceMs < fork.forkMs) && record.activeMs < fork.forkMs {
            record.activeMs = fork.forkMs
            activity.saveAt = now
        }
    }

    /// A later time alone is saved only now and then, and only beside an intact log.
    mutating func takeUnsaved() -> StartRecord? {
        let isUrgent = record.lineage != activity.saved.lineage || record.hold != activity.saved.hold
        guard isUrgent || own.form == .intact && record != activity.saved && now >= activity.saveAt else { return nil }
        activity.saved = record
        activity.saveAt = now + limits.savePause
        return record
    }
}
