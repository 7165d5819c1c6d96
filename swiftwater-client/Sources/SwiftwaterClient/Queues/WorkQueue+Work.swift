#if NIO
#if ServiceLifecycle
import ServiceLifecycle
#endif

extension WorkQueue {
    /// Runs `handler` for each job, in a child task. Returning finishes the job. Throwing retries it, or makes it a dead letter.
    ///
    /// A lost lease or the timeout cancels the handler's task, and the attempt then fails unless it has committed. The worker goes on
    /// through outages. It throws only for a permanent refusal, such as a missing right, and when the client stops.
    ///
    /// On a graceful shutdown, the worker takes no more jobs, lets its handlers end, and returns. Cancelling the task cancels them too.
    ///
    /// - Parameters:
    ///   - concurrency: The most handlers at a time, up to 1,024.
    ///   - ttl: The time after which the jobs of a dead worker return to the queue. It does not limit a handler.
    ///   - timeout: The time for one run of the handler.
    ///   - untilEmpty: Whether to return once no job is waiting, running or delayed.
    ///   - stopAfter: The worker shuts down gracefully when this returns. It is cancelled if the worker ends first.
    ///   - handler: The work for one job.
    public func work(
        concurrency: Int = 1, ttl: Duration = .seconds(10), timeout: Duration? = nil, untilEmpty: Bool = false,
        stopAfter: (@Sendable () async throws -> Void)? = nil, _ handler: @escaping @Sendable (ClaimedJob<Payload>) async throws -> Void
    ) async throws {
        _ = try concurrency.checkedCount("concurrency", most: QueueCalls.mostClaims)
        guard ttl >= .seconds(1), ttl == ttl.clamped else { throw SwiftwaterError(.invalidArgument, "ttl must be 1 second to 365 days") }
        if let timeout, timeout <= .zero { throw SwiftwaterError(.invalidArgument, "timeouts must be positive") }
        try Block.checkCancellation()
        let claims = Claims(slots: concurrency)
        let worker = Worker(queue: calls, claims: claims, ttl: ttl, untilEmpty: untilEmpty)
        let stopper: @Sendable () async throws -> Void = {
            guard let stopAfter else { return }
            try await stopAfter()
            claims.stop()
        }
        try await supervised(by: [stopper]) {
            try await withTaskCancellationHandler {
                try await onGracefulShutdown(claims.stop) { try await run(worker, timeout: timeout?.clamped, handler) }
            } onCancel: {
                claims.abort(with: CancellationError())
            }
        }
    }

    private func run(_ worker: Worker, timeout: Duration?, _ handler: @escaping @Sendable (ClaimedJob<Payload>) async throws -> Void)
        async throws
    {
        let claims = worker.claims
        let calling = spawn { await worker.run() }
        await withDiscardingTaskGroup { group in
            while let claim = await claims.nextToRun() {
                group.addTask {
                    do {
                        try claims.check()
                        try await claim.run(timeout: timeout) { try await handler(ClaimedJob(claim, in: self)) }
                        claims.end(claim, error: nil)
                    } catch {
                        calls.warn("a job's handler failed", ["job": "\(Key(data: claim.job.id))", "reason": "\(error)"])
                        claims.end(claim, error: "\(error)")
                    }
                }
            }
        }
        await calling.value
        try claims.check()
    }
}

private func onGracefulShutdown(_ action: @escaping @Sendable () -> Void, during work: () async throws -> Void) async throws {
    #if ServiceLifecycle
    try await withGracefulShutdownHandler(operation: { try await work() }, onGracefulShutdown: action)
    #else
    try await work()
    #endif
}
#endif
