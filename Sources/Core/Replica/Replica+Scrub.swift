import Base
import Consensus
import Keyspace
import LogFormat
import Storage

/// What a running member has found on its disk since its start.
public struct DiskHealth: Sendable, Equatable {
    public internal(set) var scrubbedBytes = 0
    public internal(set) var scrubs = 0
    /// How often damage was found.
    public internal(set) var damages = 0
    /// The log cannot be read from this entry on.
    var damagedEntry: Index?
    var isSnapshotDamaged = false

    public init() {}

    /// Damaged data has yet to be replaced.
    public var isDamaged: Bool { damagedEntry != nil || isSnapshotDamaged }
}

/// One reading of the newest snapshot and the log.
struct Scrub {
    /// When the next piece is read: `.never` while one is being read, and at the end.
    var at = Instant.never
    /// The snapshot is read without pauses.
    var isUrgent = false
    var totalBytes = 0
    var snapshot: Index = 0
    var chain = SnapshotChain()
    var next: Index = 0
    var last: Index = 0
    var isReading = false
}

// A member reads its disk before the data is needed. It needs no other member to mend what it finds: its store is in memory, and a new
// snapshot of it replaces a damaged snapshot as well as a damaged log.
extension Replica {
    /// A scrub begins twice in a period and is spread over half of it, so no byte stays unread for a whole one.
    var scrubInterval: Interval { Interval(nanoseconds: limits.scrubPeriod.nanoseconds / 2) }

    var scrubDeadline: Instant { scrub.isReading ? .never : scrub.at == .never ? nextScrub : scrub.at }

    /// Another member refused the snapshot, or depends on it now.
    mutating func suspectSnapshot() {
        guard now >= suspectsAt, !scrub.isReading else { return }
        // And a second for each 10 MB: a follower whose disk is full refuses it again and again.
        suspectsAt = now + limits.suspicionPause + .microseconds(UInt64(snapshotBytes / 10))
        guard !scrub.isUrgent else { return }
        (scrub.at, scrub.isUrgent, scrub.snapshot, scrub.chain) = (now, true, storage.snapshot?.index ?? 0, SnapshotChain())
    }

    mutating func continueScrub() {
        guard now >= scrubDeadline else { return }
        if scrub.at == .never {
            nextScrub = now + scrubInterval
            scrub = Scrub(totalBytes: keptBytes, snapshot: storage.snapshot?.index ?? 0, last: keyspace.appliedIndex)
            storage.rewriteHardState()
            // The members compare that snapshot.
            if raft.role == .leader, isMarkWorthwhile { wantsSnapshotMark = true }
        }
        scrub.at = .never
        scrub.isReading = true
        if scrub.snapshot == storage.snapshot?.index, !scrub.chain.isAtEnd {
            return readSnapshot(.scrub, scrub.snapshot, offset: scrub.chain.offset)
        }
        scrub.isUrgent = false
        scrub.next = max(scrub.next, firstIndex)
        if scrub.next <= min(scrub.last, storage.durableIndex) {
            return read(.scrub, from: scrub.next, through: scrub.last, maxBytes: limits.scrubBytes)
        }
        scrub.isReading = false
        if scrub.last > 0 { diskHealth.scrubs += 1 }
        scrub.last = 0
    }

    mutating func scrubbed(_ entries: [Entry]) {
        if let last = entries.last { scrub.next = last.index.next }
        pauseScrub(after: entries.reduce(0) { $0 + $1.packed.count })
    }

    mutating func scrubbed(snapshot bytes: Bytes, into effects: inout ReplicaEffects) {
        let whole = scrub.chain.follow(bytes)
        pauseScrub(after: whole.count)
        guard whole.isEmpty, scrub.snapshot == storage.snapshot?.index else { return }
        let offset = SnapshotHeader.contentStart + scrub.chain.offset
        note(Damage(.snapshot(scrub.snapshot.rawValue), at: offset, "a chunk cannot be read, or has changed"), into: &effects)
        diskHealth.isSnapshotDamaged = true
        scrub.snapshot = 0
    }

    private mutating func pauseScrub(after bytes: Int) {
        diskHealth.scrubbedBytes += bytes
        let share = scrub.isUrgent ? 0 : min(1, Double(bytes) / Double(max(1, scrub.totalBytes)))
        scrub.at = now + Interval(nanoseconds: UInt64(share * Double(scrubInterval.nanoseconds)))
        scrub.isReading = false
    }

    // MARK: Damage

    mutating func found(_ damage: Damage, atEntry index: Index, into effects: inout ReplicaEffects) {
        note(damage, into: &effects)
        diskHealth.damagedEntry = max(diskHealth.damagedEntry ?? 0, index)
    }

    private mutating func note(_ damage: Damage, into effects: inout ReplicaEffects) {
        guard !diskHealth.isDamaged else { return }
        diskHealth.damages += 1
        if isWatched { effects.events.append(.damageFound(damage.summary)) }
    }

    /// A new snapshot would replace damaged data.
    var needsSnapshotToMend: Bool {
        diskHealth.isSnapshotDamaged || diskHealth.damagedEntry.map { raft.snapshotIndex < $0 && $0 <= keyspace.appliedIndex } ?? false
    }

    /// Lets a damaged log go as soon as a snapshot covers it. Followers that needed it get the snapshot.
    mutating func dropDamagedLog(into effects: inout ReplicaEffects) {
        guard let entry = diskHealth.damagedEntry, let covered = storage.snapshot?.index, entry <= covered else { return }
        input.compactThrough = covered
        diskHealth.damagedEntry = nil
        // A frame behind the damage tells the next start where the log ends, and the members have the same snapshot again.
        wantsSnapshotMark = raft.role == .leader
        noteMended(into: &effects)
    }

    mutating func noteMended(into effects: inout ReplicaEffects) {
        if isWatched, !diskHealth.isDamaged { effects.events.append(.damageMended) }
    }
}
