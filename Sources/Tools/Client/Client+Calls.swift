import Base
import EventLoop
import GRPC
import Synchronization

extension Client {
    /// Makes a call until it is answered, judged, or out of time.
    ///
    /// `isSafe`: it changes nothing, so that it may be sent again whatever became of it. So may a write in a session. `since`:
    /// when the caller began, if it did something before. `writesLog`: a safe call that takes as long as a write. `wait`: how long
    /// a member may hold the call on purpose.
    func call(
        _ path: MethodPath, _ message: Bytes, isSafe: Bool, in session: WriteSession? = nil, since first: Instant? = nil,
        timeout: Interval? = nil, writesLog: Bool = false, wait: Interval = .zero
    ) async throws(ClientError) -> Bytes {
        let began = loop.now
        let deadline = began + (timeout ?? options.timeout)
        var attempts: [ClientError.Attempt] = []
        var rounds = 0
        var patience = isSafe && !writesLog ? options.readAttempt : options.writeAttempt
        /// How an attempt ended that may have been applied.
        var doubt: Status?
        func error(_ kind: ClientError.Kind) -> ClientError {
            ClientError(kind, isWrite: !isSafe, attempts: ordered(attempts), elapsed: loop.now - (first ?? began))
        }
        while true {
            var unasked = inOrder
            var othersAnswer = false
            var hasTimedOut = false
            while let endpoint = await nextMember(of: &unasked, othersAnswer: othersAnswer, until: deadline) {
                let left = deadline - loop.now
                guard left > .zero else { throw error(doubt.map { .outcomeUnknown($0) } ?? .noAnswer) }
                let token = etcdToken
                let sent = loop.now
                let result = await attempt(endpoint, path, message, timeout: isSafe || session != nil ? min(left, wait + patience) : left)
                passOverIfSilent(endpoint, result.status, since: sent)
                if try await renews(token, refusedWith: result.status, at: path) { break }
                if await pausesForRateLimit(result.status, until: deadline) {
                    unasked.insert(endpoint, at: 0)
                    continue
                }
                let verdict = Verdict(
                    result.status, neverSent: result.neverSent, trailers: result.trailers,
                    isSafe: isSafe || session != nil, inDoubt: doubt != nil)
                switch verdict {
                case .answered:
                    prefer(endpoint)
                    return result.message
                case .rejected:
                    // Of this attempt; an earlier one may have been applied.
                    throw error(doubt == nil || Verdict.isCertain(result) ? .rejected(result.status) : .outcomeUnknown(result.status))
                case .sessionOver:
                    if let session { forget(session) }
                    throw error(doubt == nil ? .sessionExpired(result.status) : .outcomeUnknown(result.status))
                case .outcomeUnknown:
                    if Task.isCancelled { throw error(.cancelled(isCertain: false)) }
                    attempts.note(endpoint, ClientError.text(result.status))
                    throw error(.outcomeUnknown(result.status))
                case .tryAgain:
                    if session != nil, !Verdict.isCertain(result) { doubt = result.status }
                    if Task.isCancelled { throw error(.cancelled(isCertain: doubt == nil)) }
                    attempts.note(endpoint, ClientError.text(result.status))
                    if !result.neverSent, result.status.code != .deadlineExceeded { othersAnswer = true }
                    if result.status.code == .deadlineExceeded { hasTimedOut = true }
                }
            }
            note(unasked: unasked, in: &attempts)
            replaceConnections(failingSince: first ?? began, wasRefused: othersAnswer)
            guard loop.now < deadline, !isBarredByTLS(since: began) else { throw error(doubt.map { .outcomeUnknown($0) } ?? .noAnswer) }
            rounds += 1
            // The whole cluster may be slower than one attempt allows.
            if hasTimedOut { patience = patience + patience }
            await pause(min(backoff(after: rounds), deadline - loop.now))
            if Task.isCancelled { throw error(.cancelled(isCertain: doubt == nil)) }
        }
    }

    /// Sends a request to one member, once.
    func attempt(_ endpoint: Endpoint, _ path: MethodPath, _ message: Bytes, timeout: Interval) async -> UnaryResult {
        let deadline = loop.now + timeout
        if let obstacle = await obstacle(at: endpoint, timeout: timeout) { return obstacle }
        return await send(message, to: endpoint, path, credentials(for: endpoint), timeout: deadline - loop.now)
    }

    /// Does not check who answers at the endpoint: use `attempt`.
    func send(_ message: Bytes, to endpoint: Endpoint, _ path: MethodPath, _ metadata: Metadata, timeout: Interval) async -> UnaryResult {
        let pending = PendingCall()
        let loop = loop
        return await withTaskCancellationHandler {
            await self.send(message, to: endpoint, path, metadata, timeout: timeout, pending)
        } onCancel: {
            // At the end of the turn: the call has begun by then, even when the task was cancelled before.
            loop.perform { pending.handle.withLock { $0 }?.cancel() }
        }
    }

    /// A method, not a closure: what runs in a cancellation handler's operation is not on the loop by itself.
    private func send(
        _ message: Bytes, to endpoint: Endpoint, _ path: MethodPath, _ metadata: Metadata, timeout: Interval, _ pending: PendingCall
    ) async -> UnaryResult {
        let channel = channel(to: endpoint)
        return await withUnsafeContinuation { continuation in
            let handle = channel.unary(path, message: message, timeout: timeout, metadata: metadata) { continuation.resume(returning: $0) }
            pending.handle.withLock { $0 = handle }
        }
    }

    /// Waits, unless the task is cancelled.
    func pause(_ interval: Interval) async {
        // When it is cancelled, the caller looks at the task itself.
        try? await Task.sleep(nanoseconds: interval.nanoseconds)
    }
}

/// Where a cancellation finds the call.
private final class PendingCall: Sendable {
    let handle = Mutex<CallHandle?>(nil)
}
