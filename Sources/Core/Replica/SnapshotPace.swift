import Base
import Consensus
import Keyspace
import Storage

/// How far a snapshot must be by how much the log has grown: its work is spread over the writes, so that none of them meets more
/// of it than others do.
struct SnapshotPace {
    /// Of the snapshot, by an estimate.
    var bytes: Int
    /// Bytes of the log when it began.
    var logBytes: Int
    /// It is to be done when the log has grown by so many.
    var span: Int
    /// When work was last handed out.
    var lastPiece: Instant
    /// When a piece last found that the log had grown, and to what.
    private var lastGrowth: (at: Instant, bytes: Int)

    init(bytes: Int, logBytes: Int, span: Int, now: Instant) {
        self.bytes = bytes
        self.logBytes = logBytes
        self.span = max(1, span)
        lastPiece = now
        lastGrowth = (now, logBytes)
    }

    mutating func notePiece(logBytes: Int, now: Instant) {
        lastPiece = now
        if logBytes != lastGrowth.bytes { lastGrowth = (now, logBytes) }
    }

    var timeWithoutWrites: Interval { lastPiece - lastGrowth.at }

    func isDue(bytesDone: Int, logBytes now: Int) -> Bool {
        Double(min(bytesDone, bytes)) * Double(span) <= Double(now - logBytes) * Double(bytes)
    }
}

// How long the log may become (docs/decisions/snapshots.md).
extension Replica {
    /// Two snapshots, S of the old state and S + f L of the one to come, the log L between them and what else there is of it
    /// (R) are to take no more than p (S + f L), where f is the part of the log that made new keys:
    /// L <= ((p - 2) S - R) / (1 - (p - 1) f). A store that only grows takes no more with a long log than without; a restart
    /// has to read it, though. A small store may have more than p times its size: D - q (S + f L), and so
    /// L <= (D - (q + 2) S - R) / (1 + (q + 1) f).
    var allowedLogBytes: Int {
        let most = max(limits.snapshotLogBytes, limits.growingLogBytes, snapshotBytes + pastInSnapshot)
        let rest = 2 * snapshotBytes + keptLogBytes + 3 * storage.usualSegmentBytes
        let fresh = freshPerMille
        let weight = 1_000 - fresh * (limits.diskPercent - 100) / 100
        let large = weight > 0 ? (wantedDiskBytes - rest) / weight * 1_000 : most
        let small = (leastDiskBytes - rest) / (1_000 + fresh * (Self.leastDiskPercent + 100) / 100) * 1_000
        return min(max(limits.snapshotLogBytes, min(max(large, small), most)), logBytesThatFit)
    }

    /// While the log grows by L, the disk must keep room for the next snapshot beside the last one, of S + f L as above. But a store
    /// has a snapshot for each eighth of its size that is written at most, however little room there is.
    private var logBytesThatFit: Int {
        guard let room = storage.diskRoomBytes else { return .max }
        // Overwrites add no key, but their past makes the next snapshot larger.
        let rest = snapshotBytes + max(0, keyspace.pastBytes - pastInSnapshot) + keptLogBytes + 3 * storage.usualSegmentBytes
        return max((room - rest) / (1_000 + freshPerMille) * 1_000, storage.usualSegmentBytes, snapshotBytes / 8)
    }

    /// An estimate: the keys of the last snapshot, the new ones, and the history.
    var nextSnapshotBytes: Int {
        max(0, snapshotBytes - pastInSnapshot) + storage.logBytesSinceSnapshot / 1_000 * freshPerMille + keyspace.pastBytes
    }

    /// Writes must wait for the snapshot. If the log took its room, no snapshot could ever be written, and the log never be cut.
    var isSnapshotShortOfRoom: Bool {
        guard let bytes = snapshotting?.pace.bytes else { return false }
        return storage.wouldLogCrowdOut(snapshotOf: bytes)
    }

    /// Whether a snapshot taken now would let whole segments go.
    var logWorthGivingBack: Bool { storage.logBytesSinceSnapshot > storage.usualSegmentBytes }

    /// The part of the log since the snapshot that made new keys.
    private var freshPerMille: Int {
        let covered = raft.snapshotIndex
        guard keyspace.appliedIndex > covered else { return 0 }
        let entries = Int(keyspace.appliedIndex.rawValue - covered.rawValue)
        return min(1_000, max(0, keyspace.count - keysInSnapshot) * 1_000 / entries)
    }

    /// What is past may stand in the log once more: else a small store that changes much is written again and again for its past.
    private var wantedDiskBytes: Int { snapshotBytes / 100 * limits.diskPercent + keyspace.pastBytes }

    /// What a small store may have; less and less as it grows, so that it is never three times one of some size.
    private var leastDiskBytes: Int { limits.leastDiskBytes - snapshotBytes / 100 * Self.leastDiskPercent }
    /// Of the state: q.
    private static let leastDiskPercent = 250

    /// What stays of the log behind a snapshot: of what a small store may have and does not need, a quarter.
    var keptLogBytes: Int {
        let unneeded = (leastDiskBytes - wantedDiskBytes) / 4
        let kept = min(limits.keptLogBytes, max(limits.leastKeptLogBytes, snapshotBytes / 16, unneeded))
        return min(kept, (storage.diskRoomBytes ?? .max) / 8)
    }

    /// The log that is kept for members that lag. A member with a hung disk lags for ever, and must not fill this disk.
    var keptLogBytesForOthers: Int { min(limits.keptLogBytesForOthers, (storage.diskRoomBytes ?? .max) / 4) }

    /// From how many bytes of log on a snapshot is due, and over how many more its work is spread: no more than it is worth.
    var snapshotSpan: (start: Int, length: Int) {
        let allowed = allowedLogBytes
        let length = min(allowed / 8 * 3, max(limits.snapshotLogBytes / 8 * 3, snapshotBytes))
        return (allowed / 8 * 7 - length, length)
    }

    /// How long the log is when a snapshot is done, with what is kept behind it.
    var usualLogBytes: Int { snapshotSpan.start + snapshotSpan.length + keptLogBytes }

    /// Whether the log is so long that this member begins a snapshot without waiting for a mark: it is alone, its disk is smaller
    /// than the leader's, or the leader is of an earlier version.
    var isSnapshotDue: Bool {
        let (bytes, start) = (storage.logBytesSinceSnapshot, snapshotSpan.start)
        guard hasOtherMembers else { return bytes >= start || isSnapshotDueByWork }
        return !isMarkUnderWay && bytes >= start + allowedLogBytes / 8
    }

    /// Whether a restart would take long to apply the log. A few bytes of it can ask for much work.
    var isReplayLong: Bool { effort - effortInSnapshot >= max(limits.snapshotAfterWork, snapshotBytes / 8) }

    /// Such a snapshot only saves time, so it needs ample room on all disks: one that fails costs the past (`relieveDisks`).
    var isSnapshotDueByWork: Bool { isReplayLong && raft.leastDiskRoom / 2 > nextSnapshotBytes + storage.logBytesSinceSnapshot }

    /// When the next piece of a snapshot is handed out though nothing is written.
    var nextSnapshotPiece: Instant {
        guard let current = snapshotting, current.rest != nil else { return .never }
        return current.pace.lastPiece + (current.pace.timeWithoutWrites >= limits.snapshotQuiet ? .zero : limits.snapshotPause)
    }
}
