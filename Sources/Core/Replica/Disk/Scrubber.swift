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

/// A member reads its disk before the data is needed. It needs no other member to mend what it finds: its store is in memory, and a new
/// snapshot of it replaces a damaged snapshot as well as a damaged log.
struct Scrubber: ~Copyable {
    private(set) var health = DiskHealth()
    private var scrub = Scrub()
    /// When the next scrub begins, and from when on one may begin out of turn.
    private var nextScrub: Instant
    private var suspectsAt = Instant.zero

    init(firstScrub: Instant) { nextScrub = firstScrub }

    var deadline: Instant { scrub.isReading ? .never : scrub.at == .never ? nextScrub : scrub.at }

    /// Another member refused the snapshot, or depends on it now.
    mutating func suspectSnapshot(_ core: borrowing ReplicaCore) {
        guard core.now >= suspectsAt, !scrub.isReading else { return }
        // And a second for each 10 MB: a follower whose disk is full refuses it again and again.
        suspectsAt = core.now + core.limits.suspicionPause + .microseconds(UInt64(core.snapshotBytes / 10))
        guard !scrub.isUrgent else { return }
        (scrub.at, scrub.isUrgent, scrub.snapshot, scrub.chain) = (core.now, true, core.storage.snapshot?.index ?? 0, SnapshotChain())
    }

    mutating func step(_ diskReads: inout DiskReads, _ snapshotter: inout Snapshotter, _ core: inout ReplicaCore) {
        guard core.now >= deadline else { return }
        if scrub.at == .never {
            nextScrub = core.now + core.limits.scrubInterval
            scrub = Scrub(totalBytes: core.keptBytes, snapshot: core.storage.snapshot?.index ?? 0, last: core.keyspace.appliedIndex)
            core.storage.rewriteHardState()
            // The members compare that snapshot.
            if core.raft.role == .leader, snapshotter.isMarkWorthwhile(core) { snapshotter.wantsSnapshotMark = true }
        }
        scrub.at = .never
        scrub.isReading = true
        if scrub.snapshot == core.storage.snapshot?.index, !scrub.chain.isAtEnd {
            return diskReads.readSnapshot(.scrub, scrub.snapshot, offset: scrub.chain.offset, &core)
        }
        scrub.isUrgent = false
        scrub.next = max(scrub.next, core.firstIndex)
        if scrub.next <= min(scrub.last, core.storage.durableIndex) {
            return diskReads.read(.scrub, from: scrub.next, through: scrub.last, maxBytes: core.limits.scrubBytes, &core)
        }
        scrub.isReading = false
        if scrub.last > 0 { health.scrubs += 1 }
        scrub.last = 0
    }

    mutating func scrubbed(_ entries: [Entry], _ core: borrowing ReplicaCore) {
        if let last = entries.last { scrub.next = last.index.next }
        pauseScrub(after: entries.reduce(0) { $0 + $1.packed.count }, core)
    }

    mutating func scrubbed(snapshot bytes: Bytes, _ core: borrowing ReplicaCore, into effects: inout ReplicaEffects) {
        let whole = scrub.chain.follow(bytes)
        pauseScrub(after: whole.count, core)
        guard whole.isEmpty, scrub.snapshot == core.storage.snapshot?.index else { return }
        let offset = SnapshotHeader.contentStart + scrub.chain.offset
        note(Damage(.snapshot(scrub.snapshot.rawValue), at: offset, "a chunk cannot be read, or has changed"), core, into: &effects)
        health.isSnapshotDamaged = true
        scrub.snapshot = 0
    }

    private mutating func pauseScrub(after bytes: Int, _ core: borrowing ReplicaCore) {
        health.scrubbedBytes += bytes
        let share = scrub.isUrgent ? 0 : min(1, Double(bytes) / Double(max(1, scrub.totalBytes)))
        scrub.at = core.now + Interval(nanoseconds: UInt64(share * Double(core.limits.scrubInterval.nanoseconds)))
        scrub.isReading = false
    }

    mutating func noteDamage(_ damage: Damage, atEntry index: Index, _ core: borrowing ReplicaCore, into effects: inout ReplicaEffects) {
        note(damage, core, into: &effects)
        health.damagedEntry = max(health.damagedEntry ?? 0, index)
    }

    /// The snapshot that mends the damage covers the rest, unless one does already.
    mutating func skipDamage(at index: Index, _ core: borrowing ReplicaCore) {
        scrub.next = index <= core.raft.snapshotIndex ? core.raft.snapshotIndex.next : scrub.last.next
    }

    private mutating func note(_ damage: Damage, _ core: borrowing ReplicaCore, into effects: inout ReplicaEffects) {
        guard !health.isDamaged else { return }
        health.damages += 1
        if core.isWatched { effects.events.append(.damageFound(damage.summary)) }
    }

    /// A new snapshot would replace damaged data.
    func needsSnapshotToMend(_ core: borrowing ReplicaCore) -> Bool {
        health.isSnapshotDamaged || health.damagedEntry.map { core.raft.snapshotIndex < $0 && $0 <= core.keyspace.appliedIndex } ?? false
    }

    mutating func noteNewSnapshot(_ core: borrowing ReplicaCore, into effects: inout ReplicaEffects) {
        if health.isSnapshotDamaged {
            health.isSnapshotDamaged = false
            noteMended(core, into: &effects)
        }
    }

    /// Lets a damaged log go as soon as a snapshot covers it. Followers that needed it get the snapshot.
    mutating func dropDamagedLog(_ snapshotter: inout Snapshotter, _ core: inout ReplicaCore, into effects: inout ReplicaEffects) {
        guard let entry = health.damagedEntry, let covered = core.storage.snapshot?.index, entry <= covered else { return }
        core.input.compactThrough = covered
        health.damagedEntry = nil
        // A frame behind the damage tells the next start where the log ends, and the members have the same snapshot again.
        snapshotter.wantsSnapshotMark = core.raft.role == .leader
        noteMended(core, into: &effects)
    }

    private mutating func noteMended(_ core: borrowing ReplicaCore, into effects: inout ReplicaEffects) {
        if core.isWatched, !health.isDamaged { effects.events.append(.damageMended) }
    }
}
