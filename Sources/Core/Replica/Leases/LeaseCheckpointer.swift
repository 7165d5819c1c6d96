@_spi(Sabotage) import Base
import Consensus
import Keyspace
import Storage

/// Logs what is left of the leases that this leader inherited and that nobody renews, so that the next one does not restart their time
/// (docs/internals/decisions/clients.md). It lasts for one term, and has one entry under way at a time.
struct LeaseCheckpointer: ~Copyable {
    private let start: Instant
    private var survey: LeaseSurvey
    /// The checkpoints of earlier leaders are void, and the log does not say so yet.
    private var clearsAll: Bool
    /// Up to when the log has been told of the time that passed.
    private var countedThrough: Instant
    /// Renewed leases whose checkpoints are still to be cleared.
    private var renewed: [UInt64] = []
    private var latest = (index: Index(0), at: Instant.zero, silent: [Lease]())
    /// During Raft's step: the entry's place among the proposals.
    private var proposed: (place: Int, silent: [Lease])?
    private var retryAt = Instant.zero

    init(start: Instant = .zero, survey: LeaseSurvey = LeaseSurvey(), clearsAll: Bool = false) {
        (self.start, countedThrough, self.survey, self.clearsAll) = (start, start, survey, clearsAll)
    }

    func deadline(_ core: borrowing ReplicaCore) -> Instant {
        guard core.keyspace.appliedIndex >= latest.index, core.keyspace.featureLevel >= .leaseCheckpoints else { return .never }
        guard renewed.isEmpty, !clearsAll else { return retryAt }
        let next = max(retryAt, min(survey.deadline, core.keyspace.hasLeaseCheckpoints ? tickAt : .never))
        return next == .never || core.storage.isFull || core.raft.hasFullQuorum ? .never : next
    }

    private var tickAt: Instant { countedThrough + LeaseSurvey.pause(afterTenure: countedThrough - start) }

    /// Returns whether the renewal may be acknowledged. If not, it will be once the lease's checkpoint or end is cleared.
    mutating func allowsRenewal(of id: UInt64, _ core: borrowing ReplicaCore) -> Bool {
        let isUnderWay = core.keyspace.appliedIndex < latest.index && latest.silent.contains { $0.id == id }
        guard isUnderWay || Self.isLogged(id, core) else { return true }
        // A renewal that finds no place asks again.
        if renewed.count < LeaseCheckpoint.most, !renewed.contains(id) { renewed.append(id) }
        return false
    }

    /// Whether the log tells a new leader to end the lease before its time to live is over.
    private static func isLogged(_ id: UInt64, _ core: borrowing ReplicaCore) -> Bool {
        core.keyspace.checkpoint(ofLease: id) != nil || core.limits.sabotage != .renewalKeepsEnd && core.keyspace.endMs(ofLease: id) != nil
    }

    /// The log has long taken no entry.
    func isStuck(_ core: borrowing ReplicaCore) -> Bool {
        core.keyspace.appliedIndex < latest.index && core.now - latest.at >= core.limits.leaderWait
    }

    /// Before Raft's step, at `deadline`. Returns hints for the followers when a survey ends.
    mutating func propose(_ deadlines: borrowing LeaseDeadlines, _ core: inout ReplicaCore) -> [SilentLease]? {
        var checkpoint = LeaseCheckpoint()
        var hints: [SilentLease]?
        if core.now >= survey.deadline, !clearsAll { (checkpoint.silent, hints) = survey.step(deadlines, core) }
        if !checkpoint.silent.isEmpty {
            let granted = unappliedGrants(core)
            checkpoint.silent.removeAll { granted?.contains($0.id) ?? true }
        }
        checkpoint.clearsAll = clearsAll
        checkpoint.renewed = exchange(&renewed, with: []).filter { Self.isLogged($0, core) }
        guard checkpoint != LeaseCheckpoint() || core.keyspace.hasLeaseCheckpoints && core.now >= tickAt else { return hints }
        checkpoint.elapsedMs = (core.now - countedThrough).nanoseconds / 1_000_000
        proposed = (core.input.proposals.count, checkpoint.silent)
        core.input.proposals.append(Proposal(kind: .leaseCheckpoint, caller: .member, data: checkpoint.encode()))
        return hints
    }

    /// After Raft's step.
    mutating func settle(_ core: borrowing ReplicaCore) {
        guard let (place, silent) = proposed.take() else { return }
        guard case .accepted(_, let first, _) = core.raftEffects.proposals else { return retryAt = core.now + core.limits.redispatchPause }
        latest = (first.advanced(by: place), core.now, silent)
        (countedThrough, clearsAll) = (core.now, false)
    }

    /// A lease that is granted again under its old id must not get the old lease's checkpoint. Nil: any lease may be.
    private func unappliedGrants(_ core: borrowing ReplicaCore) -> Set<UInt64>? {
        guard let changes = core.unappliedLeaseChanges else { return nil }
        var ids = Set<UInt64>()
        for case .grant(let id, _) in changes { ids.insert(id) }
        return ids
    }
}
