#if NIO
import SwiftwaterProtobuf

/// The calls of one worker: its lease, its Takes and its Finishes. They run on the library's thread, whatever the handlers do.
struct Worker {
    private static let longWait = Duration.seconds(10)
    /// For a worker that has to look at something else between its Takes.
    private static let shortWait = Duration.milliseconds(250)
    /// The time between two requests for a lease, while the cluster refuses them.
    private static let grantInterval = Duration.seconds(10)
    private static let transient: Set<SwiftwaterError.Code> = [.unavailable, .resourceExhausted, .outcomeUnknown, .lost]

    let queue: QueueCalls
    let claims: Claims
    let ttl: Duration
    let untilEmpty: Bool

    private var transport: Transport { queue.transport }

    /// Returns when the worker has stopped, and all of its jobs have ended.
    func run() async {
        async let finishing: Void = finishJobs()
        var kept: KeptLease?
        while !claims.isStopping {
            if let lost = kept.take() {
                queue.warn("a worker lost its lease; its jobs will run again", ["lease": "\(lost.lease.id)"])
                await lost.revoke(waiting: .zero)
            }
            await tolerating {
                kept = try await claims.interruptibly(under: nil) { try await grant() }
                if let kept { await takeJobs(under: kept) } else { await takeJobsWithOwnLeases() }
            }
        }
        claims.finishAdding()
        await finishing
        if let kept { await kept.revoke(waiting: kept.patience(queue.timeout)) }
    }

    /// Returns nil if a quota or a rate refuses the lease. Neither refuses a Take, so the queue can still drain.
    private func grant() async throws -> KeptLease? {
        // The first try is short, because a call waits for a rate limit until its timeout.
        var patience = transport.options.attemptTimeout
        return try await persisting(through: Self.transient) {
            defer { patience = max(patience, queue.timeout) }
            do {
                return try await transport.keepLease(ttl: ttl, within: patience)
            } catch let error as SwiftwaterError where error.reason == .noSpace || error.reason == .rateLimited {
                return nil
            }
        }
    }

    /// Returns when the lease is lost or the worker stops.
    private func takeJobs(under kept: KeptLease) async {
        claims.supervise(kept)
        var request = ProtoTakeJobsRequest()
        request.lease = kept.lease.id
        while case let free = await claims.freeSlots(under: kept), free > 0 {
            request.most = UInt32(free)
            await tolerating {
                let jobs = try await claims.interruptibly(under: kept) { [request] in try await take(request, under: kept) }
                request.after = jobs.map(\.token).max() ?? request.after
                if jobs.isEmpty { try await stopIfEmpty() }
            }
        }
        guard !kept.isLost, !claims.isAborted else { return }
        // The cancelled Take may have claimed jobs, which would otherwise lose an attempt without running.
        request.onlyRepeat = true
        await tolerating { _ = try await take(request, under: kept) }
    }

    private func take(_ request: ProtoTakeJobsRequest, under kept: KeptLease) async throws -> [ProtoJob] {
        let wait = untilEmpty ? Self.shortWait : Self.longWait
        do {
            let jobs = try await queue.take(request, wait: request.onlyRepeat ? .zero : wait).jobs
            claims.add(jobs.map { Claim($0, under: kept, ownsLease: false) })
            return jobs
        } catch let error as SwiftwaterError where error.code == .notFound {
            kept.interrupt(with: SwiftwaterError(.lost, "lease \(kept.lease.id) has ended"))
            throw CancellationError()
        }
    }

    /// Such a Take cannot be repeated, so a stop does not cancel it. Its wait is short, and counts against the claims' time to live.
    private func takeJobsWithOwnLeases() async {
        let nextGrant = Instant.now + Self.grantInterval
        var request = ProtoTakeJobsRequest()
        request.ttlMs = ttl.asTimeToLive
        while case let free = await claims.freeSlots(under: nil), free > 0, .now < nextGrant {
            request.most = UInt32(free)
            await tolerating {
                let (sent, jobs) = try await queue.take(request, wait: Self.shortWait)
                for job in jobs {
                    let kept = try KeptLease(Lease(id: job.lease), ttl: ttl, transport)
                    kept.keep(from: sent)
                    claims.supervise(kept)
                    claims.add([Claim(job, under: kept, ownsLease: true)])
                }
                if jobs.isEmpty { try await stopIfEmpty() }
            }
        }
    }

    private func stopIfEmpty() async throws {
        // A handler that has committed may still put more jobs.
        guard untilEmpty, claims.isIdle else { return }
        let counts = try await claims.interruptibly(under: nil) { try await queue.counts() }
        if counts.waiting + counts.running + counts.delayed == 0 { claims.stop() }
    }

    private func finishJobs() async {
        while case let batch = await claims.nextToFinish(), !batch.isEmpty {
            // A token ends only its own claim, so a Finish is harmless to repeat, even as a new write.
            while case let results = batch.filter({ !$0.claim.kept.isLost }).map(\.result), !results.isEmpty {
                let retry = transport.retry(within: queue.timeout)
                let isAnswered = await tolerating { _ = try await transport.write(RPC.finishJobs, queue.finishRequest(results), retry) }
                if isAnswered || claims.isAborted { break }
            }
            for ended in batch { ended.claim.release() }
        }
    }

    /// Returns whether `calls` succeeded. Pauses after a transient error, and ends the worker after a permanent one.
    @discardableResult
    private func tolerating(_ calls: () async throws -> Void) async -> Bool {
        do {
            try await calls()
            return true
        } catch let error as SwiftwaterError where Self.transient.contains(error.code) && !error.isPermanent {
            try? await pauseBeforeRepeat()
        } catch {
            if !(error is CancellationError) { claims.abort(with: error) }
        }
        return false
    }
}
#endif
