@_spi(Sabotage) import Base
import Consensus
import DequeModule
import Keyspace

/// A request that a replica has taken and not yet answered.
struct HeldRequest {
    var request: Request
    /// Until when a leader may appear.
    var expiry: Instant
}

/// Requests that wait for a leader to be known, or for its answer.
struct Forwarder: ~Copyable {
    /// Writes that the leader was asked to propose: no answer from it yet.
    private var forwarded: [RequestID: HeldRequest] = [:]
    /// Requests that wait for a leader to be known, oldest first.
    private var held = Deque<HeldRequest>()
    /// When `held` may be tried again after a leader that said it was none.
    private var redispatchAt = Instant.zero
    /// Who led when one of `held` was refused.
    private var refusedBy: MemberID?
    /// The newest revision that the leader's answers have shown to clients. This member may not have applied it yet.
    private(set) var newestRevision: UInt64 = 0
    /// The same for compactions and changes of users, which have no revision: until when one may be unapplied here.
    private(set) var mayLagUntil = Instant.zero

    var count: Int { forwarded.count + held.count }

    func deadline(_ core: borrowing ReplicaCore) -> Instant {
        guard !held.isEmpty else { return .never }
        if core.raft.leader != nil { return mayRedispatch(core) ? core.now : redispatchAt }
        return waitsInVain(core) ? core.now : held[0].expiry
    }

    /// Passes a request on to the leader, as soon as there is one.
    mutating func forward(
        _ proposal: Proposal, of request: Request, _ expiry: Instant, _ core: borrowing ReplicaCore, into effects: inout ReplicaEffects
    ) {
        guard let leader = core.raft.leader, leader != core.raft.id else { return hold(request, until: expiry) }
        forwarded[request.id] = HeldRequest(request: request, expiry: expiry)
        let left = request.deadline == .never ? nil : request.deadline - core.now
        effects.forwards.append((leader, Forward(id: request.id, deadlineLeft: left, proposal: proposal)))
    }

    /// What became of writes that the leader was asked to propose.
    mutating func settle(_ results: inout [ForwardResult], _ core: inout ReplicaCore, into effects: inout ReplicaEffects) {
        for result in results {
            guard let waiting = forwarded.removeValue(forKey: result.id) else { continue }
            let size = waiting.request.size
            switch result.result {
            case .success(let outcome):
                newestRevision = max(newestRevision, outcome.revision)
                if Self.restrictsWatches(waiting.request) { mayLagUntil = core.now + core.limits.backlogPatience }
                core.answer(result.id, size: size, .outcome(outcome), into: &effects)
            case .failure(let failure)
            where failure.code == .unavailable && (failure.notApplied || core.limits.sabotage == .forwardRetried)
                && waiting.expiry > core.now && !isRefusedByMirror(waiting.request, core),
                .failure(let failure)
            where failure.code == .unknown && core.limits.sabotage == .forwardRetried && waiting.expiry > core.now:
                // Certain that nothing was applied, so asking the next leader cannot apply it twice.
                retry(waiting.request, until: waiting.expiry, core)
            case .failure(let failure) where failure.code == .unknown && waiting.request.body.isQuestion && waiting.expiry > core.now:
                // To ask the leader again does no harm.
                retry(waiting.request, until: waiting.expiry, core)
            case .failure(let failure):
                core.answer(result.id, size: size, .failed(failure), into: &effects)
            }
        }
        results.clear()
    }

    private static func restrictsWatches(_ request: Request) -> Bool {
        guard case .propose(let proposal, _) = request.body else { return false }
        guard proposal.kind == .auth else { return proposal.kind == .compaction || proposal.kind == .historyLimits }
        switch try? AuthChange(decoding: proposal.data, version: proposal.version) {
        case .signIn, .renew: return false
        default: return true
        }
    }

    /// No leader will take it, as long as the store follows another one.
    private func isRefusedByMirror(_ request: Request, _ core: borrowing ReplicaCore) -> Bool {
        guard core.keyspace.isMirror else { return false }
        if case .propose(let proposal, _) = request.body { return proposal.kind == .command || proposal.kind == .lease }
        return request.body.isQuestion
    }

    /// Keeps a request until there is a leader that takes it.
    mutating func hold(_ request: Request, until expiry: Instant) {
        held.append(HeldRequest(request: request, expiry: expiry))
    }

    /// Dispatches a request again after a pause.
    mutating func retry(_ request: Request, until expiry: Instant, _ core: borrowing ReplicaCore) {
        pauseDispatch(core)
        hold(request, until: expiry)
    }

    /// A write that was gathered by a leader that is none any more, and so was never proposed.
    mutating func giveBack(_ write: HeldRequest, _ core: inout ReplicaCore, into effects: inout ReplicaEffects) {
        guard !write.request.body.isForwarded, write.expiry > core.now else {
            core.answer(write.request.id, size: write.request.size, .failed(.notLeader), into: &effects)
            return
        }
        pauseDispatch(core)
        hold(write.request, until: write.expiry)
    }

    /// Pauses before this leader is asked again; a new leader is asked at once.
    mutating func pauseDispatch(_ core: borrowing ReplicaCore) {
        redispatchAt = core.now + core.limits.redispatchPause
        refusedBy = core.raft.leader
    }

    mutating func popExpired(_ core: borrowing ReplicaCore) -> HeldRequest? {
        !held.isEmpty && (held[0].expiry <= core.now || waitsInVain(core)) ? held.removeFirst() : nil
    }

    /// The held requests, if a leader may be asked now.
    mutating func takeHeld(_ core: borrowing ReplicaCore) -> [HeldRequest] {
        guard !held.isEmpty, core.raft.leader != nil, mayRedispatch(core) else { return [] }
        return Array(exchange(&held, with: []))
    }

    private func mayRedispatch(_ core: borrowing ReplicaCore) -> Bool { core.now >= redispatchAt || core.raft.leader != refusedBy }
    /// Nobody will tell a member that was removed who leads now: those who wait here ask another.
    func waitsInVain(_ core: borrowing ReplicaCore) -> Bool { core.raft.isRemoved && core.raft.leader == nil }
}
