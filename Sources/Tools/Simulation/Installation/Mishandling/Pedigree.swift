import Archive
import Base

/// What has really become of each cluster of a mishandled `Installation`.
struct Pedigree {
    final class History {
        let cluster: ClusterID
        /// A copy under another peer secret has the original's ID, and a history of its own.
        let peerSecret: Int
        var parent: History?
        var beganAt: Instant
        /// When it last had a leader, and when it first and last acknowledged a write.
        var ledAt = Instant.zero
        var firstWrite: (at: Instant, through: Index)?
        var writtenAt = Instant.zero
        /// The members that its leaders have removed.
        var removed: Set<MemberID> = []
        /// Those of all members that its leaders have had.
        var addresses: Set<String> = []
        var wasAskedToWrite = false
        /// Of the keyspace after each entry.
        var digests: [Index: UInt64] = [:]
        /// The operator has put back so many volumes, or at so bad a time, that acknowledged writes may be lost.
        var isRolledBack = false
        /// Its members' records of their ancestry were lost, as under an earlier version.
        var isUnrecorded = false

        init(_ cluster: ClusterID, peerSecret: Int, at now: Instant) {
            (self.cluster, self.peerSecret, beganAt) = (cluster, peerSecret, now)
        }

        var ancestors: [History] { parent.map { [$0] + $0.ancestors } ?? [] }

        /// Whether its line left the other cluster when that had had no leader for longer than clocks differ, nor has had one since.
        func succeeds(_ other: History) -> Bool {
            var child = self
            while let parent = child.parent, !child.isUnrecorded {
                if parent === other { return other.ledAt + .seconds(1) < child.beganAt }
                child = parent
            }
            return false
        }
    }

    struct Archived {
        let timeline: Timeline
        let history: History
        let token: String?
        /// Since when it has held an acknowledged write of its own cluster.
        var writtenAt = Instant.never
        /// When its cluster had last acknowledged a write, as of its last idle mark or complete upload.
        var currentAt = Instant.zero
    }

    private var histories: [History] = []
    var archived: [Archived] = []

    mutating func history(of cluster: ClusterID, on machine: Machine, at now: Instant) -> History {
        if let known = histories.last(where: { $0.cluster == cluster && $0.peerSecret == machine.peerSecret }) { return known }
        histories.append(History(cluster, peerSecret: machine.peerSecret, at: now))
        return histories[histories.count - 1]
    }

    /// That of the machine's volume.
    subscript(machine: Machine) -> History? {
        histories.last { $0.cluster == machine.volume.cluster && $0.peerSecret == machine.peerSecret }
    }

    func isRolledBack(_ machine: Machine) -> Bool { self[machine]?.isRolledBack == true }

    func noteWrite(on machine: Machine, at now: Instant) {
        guard let history = self[machine] else { return }
        history.firstWrite = history.firstWrite ?? (now, machine.last.appliedIndex)
        history.writtenAt = now
    }
}
