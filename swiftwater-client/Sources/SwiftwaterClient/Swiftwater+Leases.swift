#if NIO
import SwiftwaterProtobuf

/// A lease ends, and deletes its keys, when it is not renewed for its time to live.
public struct Lease: Sendable, Hashable {
    public let id: UInt64

    public init(id: UInt64) { self.id = id }
}

/// The time at which the store deletes a key.
public enum Expiry: Sendable, Hashable {
    case never
    /// After 1 second to 365 days.
    case after(Duration)
    /// When this lease ends.
    case with(Lease)
}

extension Swiftwater {
    /// Grants a lease, keeps it alive while `body` runs, and revokes it.
    ///
    /// When the lease ends, or no renewal succeeds for `ttl`, this cancels `body`, waits for it, and throws
    /// ``SwiftwaterError/Code/lost``.
    public func withLease<Result: Sendable>(
        ttl: Duration = .seconds(10), _ body: @escaping @Sendable (Lease) async throws -> Result
    ) async throws -> Result {
        try await holdLease(ttl: ttl) { lease, _ in try await body(lease) }
    }

    func holdLease<Result: Sendable>(
        ttl: Duration, _ body: @escaping @Sendable (Lease, LeaseHolder) async throws -> Result
    ) async throws -> Result {
        try await leaseScopes.run { awaitStop in
            let (granted, sent) = try await call(RPC.grant, .with { $0.ttlMs = ttl.asTimeToLive }, Retry(options))
            let lease = Lease(id: granted.id)
            let expiry = Watchdog(deadline: sent + ttl, error: SwiftwaterError(.lost, "lease \(lease.id) was not renewed for \(ttl)"))
            let holder = LeaseHolder(expiry: expiry)
            @Sendable func renewUntilLost() async throws {
                do {
                    try await keepAlive(lease, ttl, sent, expiry)
                } catch let error as SwiftwaterError {
                    holder.markLost()
                    throw error
                }
            }
            do {
                let result = try await supervised(by: [awaitStop, expiry.run, renewUntilLost]) {
                    try await holder.run { try await body(lease, holder) }
                }
                try expiry.check()
                await release(lease, ttl)
                return result
            } catch {
                try expiry.check()
                await release(lease, ttl)
                throw error
            }
        }
    }

    /// Grants a lease of 1 second to 365 days, which the caller has to renew.
    public func grantLease(ttl: Duration) async throws -> Lease {
        Lease(id: try await call(RPC.grant, .with { $0.ttlMs = ttl.asTimeToLive }).id)
    }

    /// Gives a lease its full time to live again. Returns false when the lease has ended.
    public func renew(_ lease: Lease) async throws -> Bool {
        try await call(RPC.keepAlive, .with { $0.id = lease.id }).ttlMs > 0
    }

    /// Returns the time that a lease has left; nil when it has ended.
    public func timeLeft(of lease: Lease) async throws -> Duration? {
        let response = try await call(RPC.timeToLive, .with { $0.id = lease.id })
        return response.ttlMs == 0 ? nil : .milliseconds(response.leftMs)
    }

    /// Ends a lease and deletes its keys. Does nothing when the lease has ended already.
    public func revoke(_ lease: Lease) async throws {
        try await revoke(lease, within: options.timeout)
    }

    private func revoke(_ lease: Lease, within timeout: Duration) async throws {
        do {
            _ = try await call(RPC.revoke, .with { $0.id = lease.id }, Retry(options, isWrite: true, deadline: .now + timeout))
        } catch let error as SwiftwaterError where error.code == .notFound {}
    }

    /// Counts the time to live from before each request, so the client gives up before the cluster ends the lease.
    private func keepAlive(_ lease: Lease, _ ttl: Duration, _ granted: Instant, _ expiry: Watchdog) async throws {
        var options = options
        // Leaves time for other members when one is silent.
        options.attemptTimeout = min(options.attemptTimeout, ttl / 4)
        var renewed = granted
        while true {
            try await Task.sleep(until: renewed + ttl / 3)
            let (response, sent) = try await persisting { try await call(RPC.keepAlive, .with { $0.id = lease.id }, Retry(options)) }
            guard response.ttlMs > 0 else { throw SwiftwaterError(.lost, "lease \(lease.id) has ended") }
            renewed = sent
            try expiry.postpone(to: sent + ttl)
        }
    }

    /// Revokes in a task of its own, because the caller may be cancelled. After `ttl` the lease ends by itself.
    func release(_ lease: Lease, _ ttl: Duration) async {
        do {
            try await Task { try await revoke(lease, within: min(ttl, options.timeout)) }.value
        } catch {
            telemetry.warn("could not revoke a lease; it ends after its time to live", ["lease": "\(lease.id)", "reason": "\(error)"])
        }
    }
}

extension Duration {
    /// Milliseconds, rounded up. Never 0, which means "no expiry" on the wire; the member refuses a time out of range.
    var asTimeToLive: UInt64 { UInt64(exactly: max(1, (self / .milliseconds(1)).rounded(.up))) ?? .max }
}
#endif
