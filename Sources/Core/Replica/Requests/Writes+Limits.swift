@_spi(Sabotage) import Base
import Consensus
import Keyspace
import Storage

extension Writes {
    /// What a leader refuses to propose. Its limits are judged here and nowhere else: once in the log, an entry is
    /// applied whatever this process was started with (pitfall: replicas that diverge by their flags).
    func judge(_ proposal: Proposal, _ room: borrowing DiskRoom, _ core: borrowing ReplicaCore) -> Failure? {
        if room.isDiskFull(core) { return .diskFull }
        if core.raft.hasFullQuorum { return .disksFull }
        guard proposal.data.count + Entry.headroom <= core.storage.maxEntryBytes else { return .tooLarge }
        if core.keyspace.isMirror, proposal.kind == .command || proposal.kind == .lease {
            return .mirrors
        }
        do {
            switch proposal.kind {
            case .mirror:
                let batch = try MirrorBatch(decoding: proposal.data, version: proposal.version)
                if core.keyspace.space.isFull, batch.changes.contains(where: { $0.now != nil }) { return .noSpace }
                return core.keyspace.isMirror || batch.begins || !batch.released.isEmpty ? nil : .mirrorsNothing
            case .command:
                guard proposal.sessionID == 0 || proposal.sequence > 0 else {
                    return Failure(.invalidArgument, "a session's sequence numbers begin at 1")
                }
                return try core.keyspace.refusal(encoded: proposal.data, version: proposal.version, limits: core.limits.keyspace)
                    ?? quotaRefusal(of: proposal, core)
            case .prefixQuota:
                _ = try PrefixQuota(decoding: proposal.data, version: proposal.version)
                return nil
            case .openSession:
                _ = try SessionLimits(decoding: proposal.data, version: proposal.version)
                return nil
            case .closeSession, .featureLevel:
                return nil
            case .compaction:
                guard let revision = try Compaction.decode(proposal.data) else { return .noRequest }
                // A leader that has not applied an entry of its own term may be behind what clients have seen: then the entry is judged
                // when it is applied.
                guard revision > core.keyspace.revision, core.raft.term(at: core.keyspace.appliedIndex) == core.raft.term else {
                    return nil
                }
                return OperationFailure(operation: 0, reason: .revisionAhead(newest: core.keyspace.revision)).refusal(inTransaction: false)
            case .auth:
                _ = try AuthChange(decoding: proposal.data, version: proposal.version)
                return nil
            case .historyLimits:
                let isAgeless = try HistoryChange(decoding: proposal.data).ageMs == 0
                return isAgeless && core.keyspace.featureLevel < .quotas ? .needsFinalizing("history without an age limit") : nil
            case .lease:
                let change = try LeaseChange(decoding: proposal.data, version: proposal.version)
                if case .grant(_, let ttlMs) = change, !Lease.timesToLive.contains(ttlMs), core.keyspace.featureLevel < .quotas {
                    return .needsFinalizing("a lease of over 365 days")
                }
                if case .end = change, core.limits.sabotage != .oldLeaderEndsLeases { return .noRequest }
                return nil
            default:
                return .noRequest
            }
        } catch {
            return Failure(.invalidArgument, "the command cannot be read: \(error)")
        }
    }

    /// A new leader may not have applied a deletion that was acknowledged. It leaves the decision to the entry.
    private func quotaRefusal(of proposal: Proposal, _ core: borrowing ReplicaCore) -> Failure? {
        guard let refusal = core.keyspace.quotaRefusal(ofEncoded: proposal.data, version: proposal.version) else { return nil }
        return core.raft.term(at: core.keyspace.appliedIndex) == core.raft.term ? refusal : nil
    }
}
