@_spi(Sabotage) public import Base
import Keyspace
import Replica

/// The state of the lane that stores bases and removes expired objects.
struct BaseLane: Sendable {
    struct Draft: Sendable {
        let object: ArchiveObject
        let term: Term
        /// The log lane waits for it, and continues from it.
        let isStart: Bool
    }

    enum Step: Sendable {
        case idle
        /// The end of the log when it was asked for.
        case freezing(Index)
        /// A base in mid-timeline waits until the log has reached it. Then a hole before any such base proves a loss.
        case waiting(Draft, BackupEncoder)
        case uploading(Draft)
        case pruning
    }

    /// Longer than any setting, so that nothing expires.
    static let unknownRetention = Interval.seconds(200 * 365 * 86_400)

    var step = Step.idle
    var newest: ArchivePoint?
    /// Of the segments after `newest`.
    var replayCost = 0
    var due = Instant.zero
    var pruneDue = Instant.zero
    /// See `Archiver.retain`.
    var retention = Interval.zero
    var failures = 0
    var problem: ArchiveError?
    var pruneProblem: ArchiveError?

    /// The entry of a base that is under way and that the log lane will continue from.
    var start: Index? { if case .uploading(let draft) = step, draft.isStart { draft.object.end.index } else { nil } }
}

extension Archiver {
    /// Whether it still needs the version of the store that it was last given.
    public var holdsVersion: Bool {
        switch bases.step {
        case .waiting, .uploading: true
        case .idle, .freezing, .pruning: false
        }
    }

    /// Takes `VoterRetentions.period`. The host calls it before `advance`.
    public mutating func retain(for period: Interval?) {
        let retention = period ?? BaseLane.unknownRetention
        if retention < bases.retention { bases.pruneDue = .zero }
        bases.retention = retention
    }

    /// That version retains too much memory. Its runner ends an upload that has begun.
    public mutating func giveUpVersion(at moment: Moment) {
        guard case .waiting = bases.step else { return }
        bases.step = .idle
        failBase(ArchiveError(.unavailable, Self.versionTooOld), at: moment)
    }

    public static let versionTooOld = "the values overwritten since the base began do not fit in --memory"

    mutating func advanceBases(_ replica: borrowing Replica, _ times: borrowing AppliedTimes, at moment: Moment) {
        if duty != nil, let end, end.index.next < replica.firstIndex { needsBase = true }
        if duty != nil, bases.problem != nil, !isBaseDue(replica, at: moment) { bases.problem = nil }
        switch bases.step {
        case .waiting(let draft, let encoder):
            guard duty == draft.term, timeline == draft.object.timeline, needsBase == draft.isStart else { return bases.step = .idle }
            guard draft.isStart || end?.index ?? 0 >= draft.object.end.index else { return }
            bases.step = .uploading(draft)
            // No segment brings the steps that lie in a gap.
            let steps = unstoredSteps(times).filter { $0.index < draft.object.end.index }
            run(.base(draft.object, encoder, steps), on: .base)
        case .idle where duty != nil && isClaimed && !needsSurvey && moment.now >= bases.due && isBaseDue(replica, at: moment):
            bases.step = .freezing(replica.logEnds.last)
            orders.append(.ask(.base, .freeze(.local, for: .inspect)))
        // Also while nothing can be stored: this is what frees a full archive.
        case .idle where !isFinishing && moment.now >= bases.pruneDue:
            guard let timeline, ledTerm != nil, claim?.term == ledTerm else { return }
            (bases.step, bases.pruneDue) = (.pruning, moment.now + limits.prunePause)
            let period = limits.sabotage == .ownRetentionApplies ? limits.retention : max(limits.retention, bases.retention)
            let retention = Retention(
                periodMs: period.milliseconds, nowMs: moment.wallMs, lastIndex: end?.index ?? 0, logMs: end?.logMs ?? 0,
                oldThrough: times.lastIndex(olderThan: period, at: moment.now), sabotage: limits.sabotage)
            run(.prune(timeline, retention), on: .base)
        default: break
        }
    }

    private func isBaseDue(_ replica: borrowing Replica, at moment: Moment) -> Bool {
        guard !needsBase, !isFinishing, let newest = bases.newest, let end else { return needsBase }
        // A base that is dated in the future would otherwise stay the newest until that time.
        let isOld = moment.wallMs.minus(newest.wallMs).magnitude >= limits.baseAge.milliseconds
        let storeBytes = replica.space.usedBytes + replica.space.historyBytes
        return end.index > newest.index && (isOld || bases.replayCost >= max(limits.replayCost, 2 * storeBytes))
    }

    mutating func freeze(_ result: Answer.Result, _ replica: borrowing Replica, _ times: borrowing AppliedTimes, at moment: Moment) {
        guard case .freezing(let requested) = bases.step else { preconditionFailure("the base lane got an answer that it did not ask for") }
        (bases.step, bases.due) = (.idle, moment.now + limits.firstBackoff)
        if case .failed(let failure) = result, duty != nil {
            return failBase(ArchiveError(.unavailable, "cannot take a base: \(failure.message)"), at: moment)
        }
        guard case .frozen(let store) = result, let duty, let timeline, let content = replica.encoder(of: store, chunkBytes: 128 << 10)
        else { return }
        let head = content.head
        let index = limits.sabotage == .baseMisnamed ? requested : head.index
        let wallMs = times.wallMs(of: index) ?? times.clock.wallMs(at: moment.now)
        let point = ArchivePoint(index: index, term: head.term, logMs: head.timeMs, wallMs: wallMs, revision: head.revision)
        let object = ArchiveObject(.base, of: timeline, after: needsBase ? min(end?.index ?? 0, index) : index, end: point)
        let encoder = BackupEncoder(content, cluster: cluster, member: replica.id, takenMs: point.wallMs)
        bases.step = .waiting(BaseLane.Draft(object: object, term: duty, isStart: needsBase), encoder)
    }

    mutating func finishOnBaseLane(_ done: ArchiveJob.Done, at moment: Moment) {
        let begun = bases.step
        bases.step = .idle
        switch (begun, done) {
        case (.uploading(let draft), .stored(let object)):
            if bases.problem != nil { events.append(.recovered) }
            events.append(.storedBase(object))
            (bases.failures, bases.problem, bases.pruneDue) = (0, nil, moment.now)
            guard duty == draft.term, timeline == object.timeline else { return }
            (bases.newest, bases.replayCost) = (object.end, 0)
            guard draft.isStart, needsBase else { return }
            if let end, end.index < object.end.index { events.append(.gap(after: end, until: object.end)) }
            (end, needsBase, expected) = (object.end, false, ExpectedTail(after: object.end.index))
            succeed()
        case (.uploading, .failed(let error)): failBase(error, at: moment)
        case (.pruning, .failed(let cause)):
            let error = ArchiveError(cause.kind, "cannot remove expired objects: \(cause)")
            (bases.pruneProblem, bases.pruneDue) = (error, min(bases.pruneDue, moment.now + limits.lookPause))
            events.append(.failed(error))
        case (.pruning, .pruned):
            if bases.pruneProblem.take() != nil { events.append(.recovered) }
            // The duty stays, so that a member that stops before the survey still ships its last entries.
            needsSurvey = true
        default: preconditionFailure("the base lane got a result that it did not ask for")
        }
    }

    private mutating func failBase(_ error: ArchiveError, at moment: Moment) {
        bases.failures += 1
        // A base is costly, so the pauses are longer.
        let pause = Interval(nanoseconds: 4 * limits.backoff(afterFailures: bases.failures).nanoseconds)
        (bases.problem, bases.due) = (error, moment.now + pause)
        events.append(.failed(error))
    }
}
