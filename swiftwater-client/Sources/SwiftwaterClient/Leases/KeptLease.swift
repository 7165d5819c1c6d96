#if NIO
import SwiftwaterProtobuf
import Synchronization

/// A lease from the request that creates it to its revocation. It is renewed on the library's thread, whatever its holder does.
final class KeptLease: Sendable {
    typealias Handler = @Sendable (SwiftwaterError) -> Void

    private struct State {
        /// Nil until the lease is granted.
        var expiry: Instant?
        /// The first reason why the holder has to stop.
        var interruption: SwiftwaterError?
        var isLost = false
        var hasEnded = false
        var handler: Handler?
        var renewalAlarm: Alarm?
        var expiryAlarm: Alarm?
        var renewal: Task<Void, Never>?
        var grant: Task<Void, Never>?
    }

    /// A new leader gives every lease its full time to live, so a revocation is worth repeating through an outage.
    private static let revocationTimeout = Duration.seconds(300)

    let lease: Lease
    let ttl: Duration
    let transport: Transport
    private let state = Mutex(State())

    /// The caller must call `end` or `revoke`.
    ///
    /// The client chooses a new lease's ID, so it can revoke a lease whose grant it did not hear of. Below 2^53, the ID survives JSON.
    init(_ lease: Lease = Lease(id: .random(in: 1..<1 << 53)), ttl: Duration, _ transport: Transport) throws {
        self.lease = lease
        self.ttl = ttl
        self.transport = transport
        try transport.lifecycle.add(self)
    }

    var isLost: Bool { state.withLock { $0.isLost || $0.hasEnded || $0.expiry.map { $0 <= .now } == true } }

    /// Returns when the first attempt began. The request outlives a cancelled caller, so that the revocation cannot overtake it.
    func grant(within timeout: Duration) async throws -> Instant {
        try Block.checkCancellation()
        let began = Instant.now
        let granted = Promise<Void>()
        let request = ProtoLeaseGrantRequest.with {
            $0.id = lease.id
            $0.ttlMs = ttl.asTimeToLive
        }
        let task = spawn { [transport] in
            do {
                _ = try await transport.call(RPC.grant, request, transport.retry(within: timeout), in: .write)
            } catch  where (error as? SwiftwaterError)?.status != .alreadyExists {
                granted.fail(error)
            } catch {
                // An earlier attempt has succeeded.
            }
            granted.succeed(())
        }
        state.withLock { $0.grant = task }
        try await granted.value()
        return began
    }

    /// Grants the lease, and starts its renewals.
    func start(within timeout: Duration) async throws {
        var sent = try await grant(within: timeout)
        // After a failover, the first attempt is too old to count from.
        if sent + ttl / 3 <= .now { sent = try await renew(within: timeout) }
        keep(from: sent)
    }

    /// Counts the time to live from before the request, so the client gives up before the cluster ends the lease.
    func keep(from sent: Instant) {
        checkExpiry()
        state.withLock { state in
            guard !state.hasEnded, !state.isLost else { return }
            state.expiry = sent + ttl
            state.expiryAlarm?.cancel()
            state.expiryAlarm = Alarm(at: sent + ttl) { self.checkExpiry() }
            state.renewalAlarm = Alarm(at: sent + ttl / 3) {
                self.state.withLock { if !$0.hasEnded { $0.renewal = spawn { await self.renewUntilAnswered() } } }
            }
        }
    }

    /// Outlasts every error, such as that of a password which is about to be replaced. The expiry decides when the lease is lost.
    private func renewUntilAnswered() async {
        while !isLost {
            do {
                return keep(from: try await renew(within: ttl))
            } catch let error as SwiftwaterError where error.code == .lost {
                return interrupt(with: error)
            } catch {
                guard !transport.lifecycle.hasStopped, (try? await pauseBeforeRepeat()) != nil else { return }
            }
        }
    }

    /// Returns when the successful attempt began.
    private func renew(within timeout: Duration) async throws -> Instant {
        var retry = transport.retry(within: timeout)
        // Leaves time for other members when one is silent.
        retry.patience = min(retry.patience, ttl / 4)
        let request = ProtoLeaseKeepAliveRequest.with { $0.id = lease.id }
        let (sent, response) = try await transport.telemetry.measure(RPC.keepAlive.descriptor) { span in
            try await transport.retrying(retry, span) { ($0.start, try await $0.unary(RPC.keepAlive, request, in: .urgent)) }
        }
        guard response.ttlMs > 0 else { throw SwiftwaterError(.lost, "lease \(lease.id) has ended") }
        return sent
    }

    func checkExpiry() {
        guard state.withLock({ $0.expiry.map { $0 <= .now } }) == true else { return }
        interrupt(with: SwiftwaterError(.lost, "lease \(lease.id) was not renewed for \(ttl)"))
    }

    func check() throws {
        checkExpiry()
        if let interruption = state.withLock({ $0.interruption }) { throw interruption }
    }

    /// Tells the holder to stop. Unless the lease is lost, the renewals go on until it has.
    func interrupt(with error: SwiftwaterError) {
        let handler: Handler? = state.withLock { state in
            state.isLost = state.isLost || error.code == .lost
            state.interruption = state.interruption ?? error
            return state.handler
        }
        handler?(error)
    }

    /// Calls the handler at once if the holder has been interrupted already.
    func onInterruption(_ handler: Handler?) {
        let interruption = state.withLock { state in
            state.handler = handler
            return state.interruption
        }
        if let interruption { handler?(interruption) }
    }

    /// Forgets a lease that no longer exists, or that the caller renews from now on.
    func end() {
        stopRenewing()
        transport.lifecycle.remove(self)
    }

    /// Waits for at most `patience`, even in a cancelled task. The revocation then goes on in the background.
    ///
    /// `abandoned` names a Contend that got no response, whose late attempt would create a holder.
    func revoke(waiting patience: Duration, abandoned: ProtoRequestId? = nil) async {
        stopRenewing()
        let revoked = Promise<Void>()
        spawn { [self] in
            await state.withLock { $0.grant }?.value
            do {
                try await transport.revoke(lease, abandoned: abandoned, transport.retry(within: Self.revocationTimeout, isUrgent: true))
            } catch {
                let fields = ["lease": "\(lease.id)", "reason": "\(error)"]
                transport.telemetry.warn("could not revoke a lease; it ends after its time to live", fields)
            }
            end()
            revoked.succeed(())
        }
        if patience > .zero { try? await revoked.valueDespiteCancellation(until: .now + patience) }
    }

    /// Cleans up after the request that was to create the lease has thrown `error`.
    func abandon(after error: any Error, request: ProtoRequestId? = nil) async {
        let code = (error as? SwiftwaterError)?.code
        guard code == nil || [.unavailable, .outcomeUnknown, .lost].contains(code) else { return end() }
        // After a timeout the members are unlikely to answer soon.
        await revoke(waiting: Task.isCancelled ? transport.options.attemptTimeout : .zero, abandoned: request)
    }

    /// The time for which a holder waits for its revocation. An expired lease is evidence of an outage.
    func patience(_ timeout: Duration) -> Duration { state.withLock { min(timeout, max(.zero, ($0.expiry ?? .now) - .now)) } }

    private func stopRenewing() {
        let old = state.withLock { state in
            defer {
                state.hasEnded = true
                state.handler = nil
            }
            return state
        }
        old.renewalAlarm?.cancel()
        old.expiryAlarm?.cancel()
        old.renewal?.cancel()
    }
}
#endif
