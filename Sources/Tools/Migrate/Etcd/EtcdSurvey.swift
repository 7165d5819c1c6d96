import Base
import Console
import Keyspace

/// The keys of etcd that a mirror would delete or overwrite, and the evidence that the store descends from that etcd.
struct EtcdSurvey {
    private(set) var deleted = 0
    private(set) var overwritten = 0
    private var examples: [String] = []
    /// The highest modification revision among etcd's keys.
    private(set) var lastWrite: UInt64 = 0
    /// The newest write that both sides show, and the oldest that only the store shows.
    private var lastShared: UInt64 = 0
    private var firstOwn = UInt64.max
    /// The newest write to a key of etcd's, among the keys that the store lacks or has created again.
    private var lastMissing: UInt64 = 0

    private static let mostExamples = 10
    /// See `RevisionClock`.
    private static let leastJump: UInt64 = 1_000_000_000

    var isLossless: Bool { deleted + overwritten == 0 }

    /// Takes one key, as each side has it.
    mutating func add(etcd theirs: KeyEntry?, store own: KeyEntry?) {
        guard (theirs ?? own)?.key != KeyEntry.claimKey else { return }
        guard let theirs else {
            // Leases expire in etcd once its alarm is disarmed.
            if let own, own.lease == 0 { firstOwn = min(firstOwn, own.created) }
            return
        }
        lastWrite = max(lastWrite, theirs.modified)
        if own?.value != theirs.value {
            if own == nil { deleted += 1 } else { overwritten += 1 }
            if examples.count < Self.mostExamples { examples.append("  \(own == nil ? "delete   " : "overwrite") \(theirs.key.brief)") }
        }
        if own == theirs {
            lastShared = max(lastShared, theirs.modified)
        } else if let own, own.created == theirs.created, own.version > theirs.version {
            lastShared = max(lastShared, theirs.created)
            firstOwn = min(firstOwn, own.modified)
        } else {
            lastMissing = max(lastMissing, theirs.modified)
            firstOwn = min(firstOwn, own?.created ?? .max)
        }
    }

    /// For a store whose history no longer reaches `lastWrite`. A descendant shares writes with etcd, and made all its own writes later.
    func showsDescent(storeRevision: UInt64) -> Bool {
        guard lastShared > 0, firstOwn > lastWrite else { return false }
        // Revisions jump when a store opens without a switch-over. etcd stayed writable then, so a missing key may be new there.
        let hasJumped = storeRevision >= lastWrite + Self.leastJump
        return !hasJumped || lastMissing <= lastShared
    }

    var preview: String {
        let rest = deleted + overwritten - examples.count
        let heading =
            "etcd has data that is not known to have been in this store: the mirror would delete \(countedKeys(deleted)) "
            + "and overwrite \(countedKeys(overwritten)) in etcd"
        return ([heading] + examples + (rest > 0 ? ["  and \(grouped(UInt64(rest))) more"] : [])).joined(separator: "\n")
    }
}
