import Admission
@_spi(Sabotage) import Base
import Consensus
import Keyspace
@_spi(Sabotage) import Replica

/// Passes requests through the `Scheduler`. A request may wait at three stages, in this order:
///
/// 1. for the scarce resource that it needs, if any: room in the log, a disk read, a worker;
/// 2. for a place among the requests in flight;
/// 3. for time on the loop, when the replica hands it back. A read has its read index by then.
///
/// Each stage keeps the order of a session's writes. Otherwise later ones would move the session's window past earlier ones.
struct Intake: ~Copyable {
    private let limits: SchedulerLimits
    private let bytesPerRequest: Int
    private let maxRequestBytes: Int
    private let leaderWait: Interval
    private let sabotage: Sabotage?
    private var scheduler: Scheduler
    private var jobs: [RequestID: Job] = [:]

    /// Results of the current turn.
    private var admitted: [Request] = []
    private var granted: [RequestID] = []
    private var failed: [(job: Job, failure: Failure)] = []
    private var queued: [RequestID] = []
    /// Writes whose allowance was too small. They start over in the next turn.
    private var retries: [Job] = []
    private var allowanceRetries = 0

    private var now = Instant.zero
    private(set) var leaderlessSince: Instant?
    private var stall = CommitStall()
    private var wasLeader = false
    private var isClosed = false

    /// Requests that leave one lane in a turn. Those that fail take no capacity, but still take time.
    private static let mostStartsPerTurn = 4_096
    /// Later stages first: their requests have waited longest.
    private static let lanesBeforeReplica = Lane.allCases.filter { !Lane.onLoop.contains($0) }

    init(_ limits: SchedulerLimits, beside replica: ReplicaLimits) {
        (self.limits, bytesPerRequest, sabotage) = (limits, replica.bytesPerRequest, replica.sabotage)
        (maxRequestBytes, leaderWait) = (replica.maxRequestBytes, replica.leaderWait)
        scheduler = Scheduler { limits.limits(of: $0, beside: replica) }
    }

    /// Whether the next turn is needed at once.
    var hasMore: Bool { !jobs.isEmpty && (!retries.isEmpty || scheduler.hasNext) }
    var hasJobs: Bool { !jobs.isEmpty }
    func requestClass(of id: RequestID) -> RequestClass { jobs[id]?.held?.lane.requestClass ?? .normal }

    var statistics: AdmissionStatistics {
        var statistics = scheduler.statistics
        statistics.allowanceRetries = allowanceRetries
        return statistics
    }

    // MARK: Before the replica's step

    mutating func hear(_ input: borrowing NodeInput, now: Instant) {
        self.now = now
        for id in input.released {
            guard let job = jobs[id], case .slot = job.request.body, job.held != nil else { continue }
            release(job)
            jobs[id] = nil
        }
        for id in input.cancelled {
            guard let job = jobs[id] else { continue }
            job.isCancelled = true
            if let place = job.place, scheduler.remove(at: place, now: now) { failed.append((job, .callEnded)) }
        }
        guard input.closesQueues else { return }
        isClosed = true
        failWaiting(with: .stopping) { $0.caller != .member }
    }

    /// Replaces the requests that arrived by those that the replica takes in this turn, and sets the replica's budget.
    mutating func admit(_ requests: inout [Request], to replica: inout Replica, into effects: inout ReplicaEffects) {
        guard scheduler.waiting > 0 || !retries.isEmpty || !fitInline(requests, replica) else { return replica.renewBudget() }
        if scheduler.waiting > 0 { resumePostponed(in: &replica, into: &effects) } else { replica.renewBudget() }
        measureLoad(of: replica)
        if stall.review(replica, now: now) { restartWaitingReads() }
        if scheduler.waiting > 0 { for lane in Self.lanesBeforeReplica { startWaiting(in: lane, replica) } }
        for job in exchange(&retries, with: []) { begin(job, in: firstLane(of: job.request, job.write), replica) }
        for request in requests { submit(request, replica) }
        swap(&requests, &admitted)
        admitted.clear()
    }

    private mutating func restartWaitingReads() {
        let ids = scheduler.removeAll(now: now) { [jobs] in jobs[$0].map { $0.request.isRead && $0.postponed == nil } ?? false }
        retries += ids.compactMap { jobs[$0] }
    }

    private func fitInline(_ requests: [Request], _ replica: borrowing Replica) -> Bool {
        guard !requests.isEmpty else { return true }
        var used = load(of: replica)
        for place in requests.indices {
            guard requests[place].isPlain, !requests[place].isUrgent else { return false }
            used += bytesPerRequest + requests[place].size
        }
        return used <= maxRequestBytes
    }

    private func load(of replica: borrowing Replica) -> Int { replica.inFlight.count * bytesPerRequest + replica.inFlight.bytes }

    private mutating func measureLoad(of replica: borrowing Replica) {
        scheduler.setUsed(max(0, load(of: replica) - scheduler.used(in: .liveness)), in: .requests)
    }

    private mutating func submit(_ request: Request, _ replica: borrowing Replica) {
        // The replica refuses it at once.
        if request.body.isForwarded, replica.role != .leader { return admitted.append(request) }
        var write: CostlyWrite?
        if !request.isPlain, case .propose(let proposal, _) = request.body { write = CostlyWrite(request, proposal, on: replica, limits) }
        let lane = firstLane(of: request, write)
        if lane == .requests, request.isOfSystem || write == nil && scheduler.room(in: lane) > 0 {
            scheduler.take(bytesPerRequest + request.size, in: lane)
            return admitted.append(request)
        }
        let job = Job(request, write: write, arrival: now)
        jobs[request.id] = job
        begin(job, in: lane, replica)
    }

    private func firstLane(of request: Request, _ write: CostlyWrite?) -> Lane {
        switch request.body {
        case .slot(let worker): return Lane(worker)
        case .log: return .logReads
        case .propose(let proposal, _) where proposal.kind == .mirror: return .mirror
        // Writes that cannot commit keep their places for as long as the disks stall.
        case _ where stall.isUnderWay && request.isRead && scheduler.room(in: .requests) <= 0: return .liveness
        default: break
        }
        if scheduler.waiting > 0, let session = request.session {
            if scheduler.holds(session, in: .largeWrites) { return .largeWrites }
            if scheduler.holds(session, in: .smallWrites) { return .smallWrites }
        }
        return write?.lane(bytes: request.size, isUrgent: request.isUrgent)
            ?? (request.isOfLiveness && sabotage != .noReservedShare ? .liveness : .requests)
    }

    private mutating func begin(_ job: Job, in lane: Lane, _ replica: borrowing Replica) {
        if scheduler.room(in: lane) > 0, !job.isCancelled { start(job, in: lane, replica) } else { enqueue(job, in: lane, replica) }
    }

    private mutating func enqueue(_ job: Job, in lane: Lane, _ replica: borrowing Replica) {
        let request = job.request
        guard !job.isCancelled else { return failed.append((job, .callEnded)) }
        guard !isClosed || request.caller == .member else { return failed.append((job, .stopping)) }
        var flow = replica.user(of: request.caller).map(request.flow.of) ?? request.flow
        if sabotage == .firstComeFirstServed { flow = .member }
        let ticket = Scheduler.Ticket(
            request.id, flow: flow, session: request.session, bytes: request.size, isForwarded: request.body.isForwarded, since: now)
        job.place = scheduler.enqueue(ticket, in: lane)
        guard job.place != nil else { return failed.append((job, .tooManyWaiting)) }
        if !request.body.isForwarded { queued.append(request.id) }
    }

    private mutating func startWaiting(in lane: Lane, _ replica: borrowing Replica) {
        for _ in 0..<Self.mostStartsPerTurn {
            guard let ticket = scheduler.next(in: lane, now: now), let job = jobs[ticket.id] else { return }
            job.queued = job.queued + (now - ticket.since)
            guard now < deadline(of: job) else {
                failed.append((job, leaderlessSince != nil && job.request.needsLeader ? .noLeader : .tooManyWaiting))
                continue
            }
            if lane == .smallWrites || lane == .largeWrites { job.write?.estimate(job.request, job.request.command, on: replica, limits) }
            start(job, in: lane, for: ticket.flow, replica)
        }
    }

    /// Time in a queue without a leader counts as waiting for one. Otherwise queued requests would fail only a few at a time.
    private func deadline(of job: Job) -> Instant {
        guard let leaderlessSince, job.arrival < now, job.request.needsLeader else { return job.request.deadline }
        return min(job.request.deadline, max(leaderlessSince, job.arrival) + leaderWait)
    }

    private mutating func start(_ job: Job, in lane: Lane, for flow: Flow? = nil, _ replica: borrowing Replica) {
        let cost =
            switch lane {
            case .liveness, .requests: bytesPerRequest + job.request.size
            case .smallWrites, .largeWrites: job.write?.cost ?? 1
            default: 1
            }
        scheduler.take(cost, in: lane, for: flow)
        if lane != .requests { job.held = (lane, cost) }
        if case .slot = job.request.body { return granted.append(job.request.id) }
        guard lane == .requests || lane == .liveness else { return begin(job, in: .requests, replica) }
        var request = job.request
        request.deadline = deadline(of: job)
        if let allowance = job.write?.allowance(at: replica.featureLevel) { request.body = request.body.allowing(allowance) }
        admitted.append(request)
    }

    /// Postponed requests use the turn's time first, and the replica gets the rest.
    private mutating func resumePostponed(in replica: inout Replica, into effects: inout ReplicaEffects) {
        var left = TurnBudget(each: 0)
        for lane in Lane.onLoop {
            for _ in 0..<Self.mostStartsPerTurn {
                guard let ticket = scheduler.next(in: lane, now: now), let job = jobs[ticket.id] else { break }
                job.queued = job.queued + (now - ticket.since)
                guard now < job.request.deadline, let request = job.postponed.take()?.request else {
                    failed.append((job, .tooManyWaiting))
                    continue
                }
                scheduler.take(replica.resume(request, from: lane, at: now, into: &effects), in: lane, for: ticket.flow)
            }
            left[lane] = scheduler.room(in: lane)
            scheduler.setUsed(0, in: lane)
        }
        replica.renewBudget(left)
    }

    // MARK: After the replica's step

    /// Queues what the replica has postponed, and releases the capacity of answered requests.
    mutating func settle(_ replica: inout Replica, _ effects: inout ReplicaEffects, queued all: inout [RequestID]) {
        leaderlessSince = replica.leader == nil ? leaderlessSince ?? now : nil
        let hasLed = exchange(&wasLeader, with: replica.role == .leader)
        guard !jobs.isEmpty || !effects.postponed.isEmpty else { return }
        for (request, lane) in effects.postponed {
            let job = jobs[request.id] ?? Job(request, arrival: now)
            jobs[request.id] = job
            job.postponed = Job.Postponed(request)
            enqueue(job, in: lane, replica)
        }
        effects.postponed.clear()
        // Their senders hold capacity for them, which this member's own writes may now wait for.
        if hasLed, !wasLeader { failWaiting(with: .notLeader) { $0.body.isForwarded } }
        for (job, failure) in exchange(&failed, with: []) { effects.answers.append(refuse(job, failure, &replica)) }
        finishJobs(&effects.answers, at: replica.featureLevel)
        for id in exchange(&granted, with: []) { effects.answers.append(Answer(id: id, result: .granted)) }
        all += exchange(&queued, with: [])
        measureLoad(of: replica)
    }

    private mutating func failWaiting(with failure: Failure, where fails: (Request) -> Bool) {
        let ids = scheduler.removeAll(now: now) { [jobs] in jobs[$0].map { fails($0.request) } ?? false }
        for id in ids { if let job = jobs[id] { failed.append((job, failure)) } }
    }

    private func refuse(_ job: Job, _ failure: Failure, _ replica: inout Replica) -> Answer {
        if let postponed = job.postponed.take() { replica.forget(postponed: postponed.request) }
        // A write of a session may repeat one that was applied. Finding out for a costly write would be costly, too.
        var failure = failure
        if failure.reason == .tooManyWaiting, job.request.session != nil {
            if job.write == nil, let first = replica.firstAnswer(to: job.request.body) { return Answer(id: job.request.id, result: first) }
            failure.notApplied = job.write == nil
        }
        return Answer(id: job.request.id, result: .failed(failure))
    }

    /// Takes out the answers of writes that get another attempt.
    private mutating func finishJobs(_ answers: inout [Answer], at level: FeatureLevel) {
        var kept = 0
        for place in answers.indices {
            if let job = jobs.removeValue(forKey: answers[place].id) {
                release(job)
                answers[place].queued = job.queued
                if job.write != nil {
                    guard let result = job.write?.answer(after: answers[place].result, at: level) else {
                        jobs[job.request.id] = job
                        retries.append(job)
                        allowanceRetries += 1
                        continue
                    }
                    answers[place].result = result
                }
            }
            answers.swapAt(kept, place)
            kept += 1
        }
        answers.removeSubrange(kept...)
    }

    private mutating func release(_ job: Job) {
        if let (lane, cost) = job.held.take() { scheduler.release(cost, in: lane) }
    }
}
