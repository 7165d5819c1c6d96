import Base
import Client
import Console
import EventLoop
import GRPC
import Glibc
import Keyspace

/// The loop of `queue work`. It takes jobs under one lease at a time, runs a command for each, and reports the results.
actor QueueWorker {
    private let order: WorkOrder
    private let runner: Runner
    private var client: Client { runner.client }

    private var commands: [JobCommand] = []
    /// Results that no member has confirmed, oldest first.
    private var unreported: [(id: Bytes, result: JobResult, lease: TimedLease)] = []
    private var isReporting = false
    /// The grant or the Take under way, which a drain or a lost lease cancels.
    private var cancelRequest: (() -> Void)?
    private var isLeaseLost = false
    private var isInOutage = false
    private var isDraining = false
    private var signals = Signals.none
    private var failure: Printed?
    private var waiters: [CheckedContinuation<Void, Never>] = []

    private enum Signals { case none, first, awaitingSecond, second }

    private static let takeWait = Interval.seconds(10)
    private static let pause = Interval.milliseconds(250)
    /// `timeout` and `sudo` can deliver one signal twice.
    private static let repeatedSignal = Interval.milliseconds(100)
    private static let interrupted = "the worker was interrupted"

    init(_ order: WorkOrder, _ runner: Runner) {
        self.order = order
        self.runner = runner
    }

    /// Cancelling the task drains the worker.
    func run() async -> Printed {
        do { try JobCommand.checkProgram(order.command[0]) } catch { return error.printed }
        let interrupts = Interrupts([SIGINT, SIGTERM]) { number in Task { await self.receive(signal: number) } }
        defer { interrupts.end() }
        let emptiness = order.untilEmpty ? Task { await drainWhenEmpty() } : nil
        defer { emptiness?.cancel() }
        let work = Task {
            while !isDraining { await workUnderOneLease() }
            await until { commands.isEmpty && !isReporting }
        }
        await withTaskCancellationHandler {
            await work.value
        } onCancel: {
            Task { await self.drain() }
        }
        return failure ?? Printed()
    }

    // MARK: Taking

    private func workUnderOneLease() async {
        isLeaseLost = false
        let lease: TimedLease
        do {
            lease = try await cancellably { [client, order] () throws(ClientError) in try await client.grantTimedLease(ttl: order.ttl) }
        } catch {
            // A full store grants no lease, but its queues must drain.
            guard error.isOverQuota || error.isRateLimit else { return await recover(from: error) }
            return await workWithoutLease()
        }
        let renewal = Task {
            guard await client.keepAlive(lease) != .cancelled, !Task.isCancelled else { return }
            lose(lease)
        }
        var newestToken: UInt64 = 0
        var isLast = false
        while !isLast {
            await until { hasFreeSlot || isDraining || isLeaseLost }
            isLast = isDraining
            if isLeaseLost { break }
            newestToken = await take(under: lease, after: newestToken)
        }
        await until { commands.isEmpty && !isReporting }
        renewal.cancel()
        // A restarted cluster renews all leases, so a lost one may still hold claims.
        if !isInOutage || !isDraining { await client.giveBack(lease.lease) }
    }

    /// Each claim gets a lease of its own. It returns when it is time to ask for a lease again.
    private func workWithoutLease() async {
        let end = Loop.now + Self.takeWait
        while Loop.now < end {
            await until { hasFreeSlot || isDraining }
            if isDraining { return }
            _ = await take(under: nil, after: 0)
        }
    }

    /// Starts the jobs of one Take, and returns the newest token. While draining, it asks only for the jobs of a cancelled Take.
    private func take(under lease: TimedLease?, after token: UInt64) async -> UInt64 {
        if isDraining, isInOutage { return token }
        let holder = lease.map { KeyLease.granted(id: $0.lease.id) } ?? .own(ttlMs: order.ttl.milliseconds)
        let most = isDraining ? 0 : UInt32(order.concurrency - commands.count)
        let take = JobTake(holder, most: most, after: token, attempts: order.attempts, limit: order.limit)
        let jobs: [Job]
        do {
            jobs = try await cancellably { [client, order] () throws(ClientError) in
                try await client.take(take, from: order.keys, wait: most == 0 ? .zero : Self.takeWait)
            }
        } catch {
            if let lease, case .rejected(let status) = error.kind, status.code == .notFound {
                lose(lease)
            } else {
                await recover(from: error)
            }
            return token
        }
        for job in jobs {
            // A repeated response can have more jobs than there are slots.
            await until { hasFreeSlot }
            if isLeaseLost { break }
            start(JobCommand(job, under: lease ?? TimedLease(Lease(id: job.lease, ttlMs: order.ttl.milliseconds))), ownsLease: lease == nil)
        }
        return jobs.reduce(token) { max($0, $1.token) }
    }

    private var hasFreeSlot: Bool { commands.count < order.concurrency }

    private func cancellably<Value: Sendable>(_ request: @escaping @Sendable () async throws(ClientError) -> Value)
        async throws(ClientError) -> Value
    {
        let task = Task { () -> Result<Value, ClientError> in
            do throws(ClientError) { return .success(try await request()) } catch { return .failure(error) }
        }
        cancelRequest = { task.cancel() }
        defer { cancelRequest = nil }
        let value = try await task.value.get()
        noteAnswer()
        return value
    }

    private func lose(_ lease: TimedLease) {
        guard !isLeaseLost else { return }
        isLeaseLost = true
        cancelRequest?()
        for command in commands where command.lease.lease == lease.lease { command.stop(because: JobCommand.leaseLost) }
        wake()
    }

    // MARK: Running and reporting

    private func start(_ command: JobCommand, ownsLease: Bool) {
        commands.append(command)
        if signals == .second { command.stop(because: Self.interrupted) }
        Task {
            let renewal = Task {
                if ownsLease, await client.keepAlive(command.lease) != .cancelled { command.stop(because: JobCommand.leaseLost) }
            }
            end(command, await command.run(order))
            if ownsLease { await until { !unreported.contains { $0.lease.lease == command.lease.lease } } }
            renewal.cancel()
        }
    }

    private func end(_ command: JobCommand, _ outcome: JobCommand.Outcome) {
        let job = command.job
        var error: Bytes?
        if let problem = outcome.problem {
            error = Bytes(utf8: outcome.errors.isEmpty ? problem : "\(problem): \(outcome.errors)")
            tell(
                "job \(Quoting.word(job.id)) failed in attempt \(job.attempt) of \(order.attempts): \(problem)",
                [("id", ResultPrinter.json(job.id)), ("attempt", job.attempt), ("stopped", outcome.wasStopped)])
        }
        // Every further job would fail in the same way.
        if !outcome.hasStarted { fail(ToolError("cannot start \(order.command[0]), so the worker has stopped").printed) }
        commands.removeAll { $0 === command }
        unreported.append((job.id, JobResult(job.name, token: job.token, error: error), command.lease))
        if !isReporting {
            isReporting = true
            Task { await report() }
        }
        wake()
    }

    /// Goes on after the lease seems lost: a cluster that was down has kept the claims.
    private func report() async {
        var isRepeated = false
        while !unreported.isEmpty {
            let batch = Array(unreported.prefix(JobTake.mostClaims))
            let finish = JobFinish(
                batch.map(\.result), attempts: order.attempts, backoffMs: order.backoff.milliseconds, keepMs: order.keep.milliseconds)
            do {
                let answer = try await client.edit(order.keys, .finish(finish))
                noteAnswer()
                // A repeat finds no claims if an earlier request was applied.
                if !isRepeated, case .finished(let lost) = answer {
                    for each in batch where each.result.error == nil && lost.contains(each.result.job) { tellOfLostClaim(each.id) }
                }
            } catch {
                let mayGiveUp = signals == .second || isDraining && batch.allSatisfy { $0.lease.left == .zero }
                if error.isTransient, !mayGiveUp {
                    isRepeated = true
                    await recover(from: error)
                    continue
                }
                fail(runner.printed(error))
                tell("could not report the end of \(countedJobs(batch.count)), which may run again")
            }
            isRepeated = false
            unreported.removeFirst(batch.count)
            wake()
        }
        isReporting = false
        wake()
    }

    // MARK: Stopping

    private func drain() {
        guard !isDraining else { return }
        isDraining = true
        cancelRequest?()
        wake()
    }

    private func fail(_ printed: Printed) {
        failure = failure ?? printed
        drain()
    }

    private func receive(signal number: Int32) async {
        switch signals {
        case .none:
            signals = .first
            drain()
            await sleep(Self.repeatedSignal)
            signals = .awaitingSecond
            if !commands.isEmpty { tell("waiting for \(countedJobs(commands.count)) to finish; a second signal stops the commands") }
        case .awaitingSecond:
            signals = .second
            fail(Printed(code: ChildProcess.Ending.killed(signal: number).exitCode))
            for command in commands { command.stop(because: Self.interrupted) }
        case .first, .second: break
        }
    }

    /// Other workers' jobs end without a sign to this one, so it has to ask.
    private func drainWhenEmpty() async {
        while !isDraining {
            await until { commands.isEmpty && !isReporting }
            let counts = try? await client.page(of: JobListing(order.keys.name)).counts
            if let counts, counts.waiting + counts.running + counts.delayed == 0 { return drain() }
            await sleep(Self.pause)
        }
    }

    /// Ends the worker after a permanent refusal. After any other error, it pauses before the next request.
    private func recover(from error: ClientError) async {
        if case .cancelled = error.kind { return }
        guard error.isTransient else { return fail(runner.printed(error)) }
        if !isInOutage { tell("the worker is not served, and keeps trying: \(error)") }
        isInOutage = true
        await sleep(Self.pause)
    }

    // MARK: Messages and waiting

    private func noteAnswer() {
        if isInOutage { tell("the worker is served again") }
        isInOutage = false
    }

    private func tellOfLostClaim(_ id: Bytes) {
        tell("job \(Quoting.word(id)) succeeded too late: it was cancelled, or its claim had ended", [("id", ResultPrinter.json(id))])
    }

    /// Standard output belongs to the commands.
    private func tell(_ text: String, _ fields: [(String, any JSONValue)] = []) {
        writeErrors((runner.style == .json ? JSONText.of([("message", text)] + fields).text : text) + "\n")
    }

    private func until(_ condition: () -> Bool) async {
        while !condition() { await withCheckedContinuation { waiters.append($0) } }
    }

    private func wake() {
        for waiter in exchange(&waiters, with: []) { waiter.resume() }
    }
}

extension ClientError {
    /// An outage, or a limit that the same request can pass later.
    fileprivate var isTransient: Bool {
        switch kind {
        case .noAnswer, .outcomeUnknown, .sessionExpired, .cancelled: true
        case .rejected(let status): status.code == .resourceExhausted && status.reason != .requestTooLarge
        case .badAnswer, .noSuchMember, .sameName: false
        }
    }
}
