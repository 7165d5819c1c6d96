import Base
import Consensus
import Keyspace
import LogFormat
import Storage

/// Keeps snapshots on the disk while other members read them.
struct SnapshotSender: ~Copyable {
    /// Which snapshots are being sent: they stay on the disk.
    private var sending: [(token: SnapshotToken, index: Index)] = []
    /// Snapshots that damaged members fetch: they stay, too.
    private var lent: [(index: Index, until: Instant)] = []

    mutating func send(_ core: inout ReplicaCore, into effects: inout ReplicaEffects) {
        if core.raft.role != .leader, !sending.isEmpty {
            sending.removeAll()
            removeOldSnapshots(&core)
        }
        for send in core.raftEffects.snapshots {
            guard let snapshot = core.storage.snapshot else { preconditionFailure("Raft knows a snapshot that the disk has not") }
            sending.append((send.token, snapshot.index))
            effects.snapshotsToSend.append(
                SnapshotToSend(
                    token: send.token, to: send.to, term: send.term, index: snapshot.index, indexTerm: snapshot.term,
                    length: snapshot.length))
        }
    }

    mutating func settle(_ sent: inout [SnapshotSent], _ scrubber: inout Scrubber, _ core: inout ReplicaCore) {
        guard !sent.isEmpty else { return }
        for end in sent { sending.removeAll { $0.token == end.token } }
        if sent.contains(where: { $0.installed == nil }) { scrubber.suspectSnapshot(core) }
        swap(&core.input.snapshotsSent, &sent)
        sent.clear()
        removeOldSnapshots(&core)
    }

    mutating func keep(_ index: Index, _ core: borrowing ReplicaCore) {
        lent = lent.filter { $0.index != index } + [(index, core.now + core.limits.lendingPatience)]
    }

    mutating func removeOldSnapshots(_ core: inout ReplicaCore) {
        lent.removeAll { $0.until <= core.now }
        core.storage.removeSnapshots(except: sending.map(\.index) + lent.map(\.index))
    }
}
