@_spi(Sabotage) public import Base
import Consensus
import Keyspace
public import Replica

/// Decides what one member does for the archive (docs/internals/decisions/archive.md).
///
/// The leader ships the entries that it has applied. The others only watch the archive's end, so that their logs keep what they would
/// have to ship. Nothing here needs to be exclusive: every object holds committed state, and its name says which.
///
/// There are two lanes, so that a base does not hold up the log. Each has at most one order outstanding.
public struct Archiver: Sendable {
    public enum Lane: Sendable { case log, base }

    public enum Order: Sendable {
        /// Submit it as the member, and pass the result to `answer`.
        case ask(Lane, Request.Body)
        /// Run it on another thread, and pass the result to `finish`.
        case run(Lane, ArchiveJob)
    }

    public enum Event: Sendable {
        case failed(ArchiveError)
        case recovered
        case storedBase(ArchiveObject)
        /// The entries between the two points are not in the archive.
        case gap(after: ArchivePoint, until: ArchivePoint)
        /// The log contradicts the old timeline.
        case forked(Timeline)
    }

    public struct Moment: Sendable {
        public let now: Instant
        public let wallMs: UInt64
        public init(now: Instant, wallMs: UInt64) { (self.now, self.wallMs) = (now, wallMs) }
    }

    /// What the log lane waits for.
    enum Step {
        case idle
        /// The term in which this member led when it began.
        case survey(Term?)
        case confirmation(Term, Catalog)
        case comparison(Term, Catalog)
        case contentComparison(Term, Catalog)
        case entries(Batch)
        case upload(isFull: Bool)
    }

    /// The entries of the next segment, which may take several reads.
    struct Batch {
        /// What was applied when the first read began. Later entries may yet be replaced.
        let through: Index
        let revision: UInt64
        var entries: [Entry] = []
        var bytes = 0
    }

    /// The host takes these after each call.
    public var orders: [Order] = []
    public var events: [Event] = []
    public private(set) var timeline: Timeline?
    /// The archive's end, as far as this member knows.
    public internal(set) var end: ArchivePoint?

    let limits: ArchiveLimits
    let cluster: ClusterID
    var bases = BaseLane()
    /// The term in which this member found the archive to match its log. Nil: it may not write.
    var duty: Term?
    /// The archive cannot be continued from `end`.
    var needsBase = false
    /// The archive is to be listed again, to notice objects that somebody else has removed.
    var needsSurvey = false
    var due = Instant.zero
    private var isFinishing = false
    private var step = Step.idle
    private var ledTerm: Term?
    private var failures = 0
    private var logProblem: ArchiveError?

    public init(cluster: ClusterID, limits: ArchiveLimits) { (self.cluster, self.limits) = (cluster, limits) }

    public var problem: ArchiveError? { logProblem ?? bases.problem }

    /// The first entry that the log should keep. It is the last archived one, with which a new leader compares its log.
    public var neededEntry: Index { bases.start ?? end?.index ?? 0 }

    /// For how long the oldest entry that is not archived has been applied, in milliseconds.
    public func lagMs(_ times: borrowing AppliedTimes, at wallMs: UInt64) -> UInt64 {
        wallMs - min(wallMs, times.wallMs(of: end?.index.next ?? 0) ?? wallMs)
    }

    /// The member is about to stop. It ships what it has without a pause, also after it has handed its leadership over.
    public mutating func beginFinishing() { (isFinishing, due) = (true, .zero) }

    public func hasMoreToShip(_ replica: borrowing Replica) -> Bool { duty != nil && !needsBase && end?.index ?? 0 < replica.appliedIndex }

    /// Call it ten times a second, and after each `answer` and `finish`.
    public mutating func advance(_ replica: borrowing Replica, at moment: Moment) {
        let leading = replica.role == .leader ? replica.term : nil
        if leading != ledTerm, leading != nil { due = .zero }
        ledTerm = leading
        if duty != leading, !isFinishing { duty = nil }
        if !isFinishing { advanceBases(replica, isLeading: leading != nil, at: moment) }
        guard case .idle = step, moment.now >= due else { return }
        guard duty != nil, isFinishing || !needsSurvey else {
            // A follower has nothing to learn until it has applied more.
            guard !isFinishing, leading != nil || logProblem != nil || end?.index ?? 0 < replica.appliedIndex else { return }
            step = .survey(leading)
            return run(.survey(cluster), on: .log)
        }
        guard !needsBase, let end else { return }
        // An upload that seemed to fail may have arrived.
        guard hasMoreToShip(replica) else { return succeed() }
        due = isFinishing ? moment.now : moment.now + limits.shipPause
        let through = limits.sabotage == .uncommittedArchived ? replica.logEnds.last : replica.appliedIndex
        step = .entries(Batch(through: through, revision: replica.revision))
        orders.append(.ask(.log, .log(from: end.index.next, maxBytes: limits.segmentBytes)))
    }

    public mutating func answer(
        _ lane: Lane, with result: Answer.Result, _ replica: borrowing Replica, _ times: borrowing AppliedTimes, at moment: Moment
    ) {
        guard lane == .log else { return freeze(result, replica, times, at: moment) }
        let asked = step
        step = .idle
        switch (asked, result) {
        case (.confirmation(let term, let catalog), .outcome):
            // This member has now applied all that was committed when the archive was listed.
            guard let last = catalog.end, last.index >= replica.firstIndex, last.index <= replica.appliedIndex else {
                let isAhead = catalog.end.map {
                    $0.index > replica.appliedIndex || $0.term > replica.term || $0.revision > replica.revision
                }
                return take(catalog, in: term, isFork: isAhead ?? false)
            }
            step = .comparison(term, catalog)
            orders.append(.ask(.log, .log(from: last.index, maxBytes: 1)))
        case (.comparison(let term, let catalog), .log(let entries, _)):
            // Without an entry, it is not on this disk yet.
            guard let entry = entries.first, let last = catalog.end else { return due = moment.now + limits.firstBackoff }
            guard last.isEntry(entry), let segment = catalog.segments.last, segment.end.isEntry(entry) else {
                return take(catalog, in: term, isFork: entry.index == last.index && !last.isEntry(entry))
            }
            // A cluster that was rolled back repeats its terms and its log's times, so another write can get the same name.
            step = .contentComparison(term, catalog)
            run(.compare(segment, entry), on: .log)
        case (.entries(let batch), .log(let entries, _)): gather(entries, into: batch, times, at: moment)
        case (.confirmation, _): due = moment.now + limits.firstBackoff
        case (_, .failed(let failure)): fail(ArchiveError(.unavailable, failure.message), at: moment)
        default: preconditionFailure("the log lane got an answer that it did not ask for")
        }
    }

    public mutating func finish(_ lane: Lane, with done: ArchiveJob.Done, at moment: Moment) {
        guard lane == .log else { return finishOnBaseLane(done, at: moment) }
        let begun = step
        step = .idle
        if case .survey = begun { needsSurvey = false }
        switch (begun, done) {
        case (_, .failed(let error)): fail(error, at: moment)
        // It ends where this member left it, so there is nothing to compare.
        case (.survey(let term?), .surveyed(let catalog)) where duty == term && (catalog.timeline, catalog.end) == (timeline, end):
            take(catalog, in: term, isFork: false)
        case (.survey(let term?), .surveyed(let catalog)):
            (duty, timeline, end) = (nil, catalog.timeline, catalog.end)
            step = .confirmation(term, catalog)
            orders.append(.ask(.log, .read(.single(.ping), .linearizable)))
        case (.survey, .surveyed(let catalog)):
            (timeline, end, bases.problem) = (catalog.timeline, catalog.end, nil)
            if ledTerm == nil { due = moment.now + limits.lookPause }
            succeed()
        case (.contentComparison(let term, let catalog), .compared(let differs)): take(catalog, in: term, isFork: differs)
        case (.upload(let isFull), .stored(let object)):
            end = object.end
            bases.replayCost += limits.cost(of: object)
            if isFull { due = moment.now }
            succeed()
        default: preconditionFailure("the log lane got a result that it did not ask for")
        }
    }

    private mutating func take(_ found: Catalog, in term: Term, isFork: Bool) {
        var catalog = found
        if isFork {
            let next = Timeline(cluster: cluster, keyID: found.timeline.keyID, generation: found.timeline.generation + 1)
            catalog = Catalog(next, bases: [], segments: [])
            events.append(.forked(next))
        }
        (duty, timeline, end) = (term, catalog.timeline, catalog.end)
        needsBase = catalog.spans.isEmpty || catalog.spans.last?.hole != nil
        bases.newest = catalog.bases.last?.end
        bases.replayCost = catalog.chain.reduce(0) { $0 + limits.cost(of: $1) }
    }

    private mutating func gather(_ read: [Entry], into begun: Batch, _ times: borrowing AppliedTimes, at moment: Moment) {
        guard let end, let timeline else { return }
        var batch = begun
        let through = batch.through
        // The log has been cut, or the entries are not on this disk yet.
        let isNext = read.first?.index == (batch.entries.last?.index ?? end.index).next
        for entry in read.prefix(while: { isNext && $0.index <= through }) {
            batch.entries.append(entry)
            batch.bytes += entry.packed.count
        }
        guard let last = batch.entries.last else {
            if !read.isEmpty, !isNext { needsBase = true }
            return due = moment.now + limits.firstBackoff
        }
        let isFull = batch.bytes >= limits.segmentBytes
        if isNext, last.index < through, !isFull {
            orders.append(.ask(.log, .log(from: last.index.next, maxBytes: limits.segmentBytes - batch.bytes)))
            return step = .entries(batch)
        }
        let marks = times.marks(after: end.index, through: last.index)
        let point = ArchivePoint(
            index: last.index, term: last.term, logMs: last.timeMs, wallMs: times.wallMs(of: last.index) ?? moment.wallMs,
            revision: last.index == through ? batch.revision : marks.last?.revision ?? end.revision)
        let segment = Segment(
            previousTerm: end.term, previousLogMs: end.logMs, stamps: marks.map { .init(index: $0.index, wallMs: $0.wallMs) },
            entries: batch.entries)
        step = .upload(isFull: isFull)
        run(.ship(ArchiveObject(.segment, of: timeline, after: end.index, end: point), segment), on: .log)
    }

    mutating func run(_ work: ArchiveJob.Work, on lane: Lane) {
        orders.append(.run(lane, ArchiveJob(work: work, sabotage: limits.sabotage)))
    }

    /// A failed upload may have arrived, and the archive may have been emptied: the next attempt begins with a survey.
    private mutating func fail(_ error: ArchiveError, at moment: Moment) {
        failures += 1
        (duty, logProblem, due) = (nil, error, moment.now + limits.backoff(afterFailures: failures))
        events.append(.failed(error))
    }

    mutating func succeed() {
        if logProblem != nil { events.append(.recovered) }
        (failures, logProblem) = (0, nil)
    }
}
