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

extension KeyValueStore {
    /// Grants a lease, keeps it alive until `body` has ended, and revokes it.
    ///
    /// When the lease ends, or no renewal succeeds for `ttl`, this cancels `body`, waits for it, and throws
    /// ``SwiftwaterError/Code/lost``. The caller's task is not cancelled.
    public func withLease<Result>(
        ttl: Duration = .seconds(10), isolation: isolated (any Actor)? = #isolation, _ body: (Lease) async throws -> Result
    ) async throws -> Result {
        let kept = try await transport.keepLease(ttl: ttl, within: timeout)
        let result = await outcome { try await Block(under: kept).run(isolation: isolation) { try await body(kept.lease) } }
        await kept.revoke(waiting: kept.patience(timeout))
        return try result.get()
    }

    /// Grants a lease of 1 second to 365 days, which the caller has to renew.
    public func grantLease(ttl: Duration) async throws -> Lease {
        let kept = try KeptLease(ttl: ttl, transport)
        do {
            _ = try await kept.grant(within: timeout)
        } catch {
            await kept.abandon(after: error)
            throw error
        }
        kept.end()
        return kept.lease
    }

    /// Gives a lease its full time to live again. Returns false when the lease has ended.
    public func renew(_ lease: Lease) async throws -> Bool {
        try await transport.call(RPC.keepAlive, .with { $0.id = lease.id }, retry(), in: .urgent).ttlMs > 0
    }

    /// Returns the time that a lease has left; nil when it has ended.
    public func timeLeft(of lease: Lease) async throws -> Duration? {
        let response = try await transport.call(RPC.timeToLive, .with { $0.id = lease.id }, retry())
        return response.ttlMs == 0 ? nil : .milliseconds(response.leftMs)
    }

    /// Ends a lease and deletes its keys. Does nothing when the lease has ended already.
    public func revoke(_ lease: Lease) async throws { try await transport.revoke(lease, abandoned: nil, retry()) }
}

extension Transport {
    func keepLease(ttl: Duration, within timeout: Duration) async throws -> KeptLease {
        let kept = try KeptLease(ttl: ttl, self)
        do {
            try await kept.start(within: timeout)
            return kept
        } catch {
            await kept.abandon(after: error)
            throw error
        }
    }

    func revoke(_ lease: Lease, abandoned: ProtoRequestId?, _ retry: Retry) async throws {
        var retry = retry
        retry.isWrite = true
        let request = ProtoLeaseRevokeRequest.with {
            $0.id = lease.id
            if let abandoned { $0.abandoned = abandoned }
        }
        do {
            _ = try await call(RPC.revoke, request, retry, in: .write)
        } catch let error as SwiftwaterError where error.code == .notFound {}
    }
}

extension Duration {
    /// Milliseconds, rounded up. Never 0, which means "no expiry" on the wire; the member refuses a time out of range.
    var asTimeToLive: UInt64 { UInt64(exactly: max(1, (self / .milliseconds(1)).rounded(.up))) ?? .max }
}
#endif
