import Base
import EventLoop
import GRPC
import Keyspace
import Synchronization
import Wire

/// Why a lease is kept alive no longer.
public enum LeaseLoss: Sendable, Equatable {
    /// There is no such lease any more: its keys are gone.
    case ended
    /// No member has answered for its time to live: nobody can say whether it is still there.
    case outOfTouch
    /// The task was cancelled. The lease ends by itself, or by `revoke`.
    case cancelled
}

/// The time until which a lease certainly exists, by `BootClock`. It counts from before a request, which a member has received later.
final class LeaseExpiry: Sendable {
    private let end: Mutex<Instant>

    init(_ end: Instant) { self.end = Mutex(end) }

    var left: Interval { end.withLock { $0 - BootClock.now } }

    func extend(to instant: Instant) { end.withLock { $0 = instant } }
}

/// A lease, and how long it certainly lasts.
package struct TimedLease: Sendable {
    package let lease: Lease
    let expiry: LeaseExpiry

    /// The time counts from now, so make it before the lease is requested, or renew it at once.
    package init(_ lease: Lease) {
        self.lease = lease
        expiry = LeaseExpiry(BootClock.now + .milliseconds(max(lease.ttlMs, 1)))
    }

    package var ttl: Interval { .milliseconds(lease.ttlMs) }
    package var left: Interval { expiry.left }
}

extension Client {
    /// Begins a lease, which ends when it was not kept alive for its time to live (1 second to 365 days).
    public func grant(ttl: Interval) async throws(ClientError) -> Lease {
        // One that was granted in vain ends by itself.
        let answer = try await call(Self.grantPath, codec.encodeGrant(Lease(id: 0, ttlMs: ttl.milliseconds)), isSafe: true)
        return try read(answer, isWrite: true, codec.decodeGrantResponse)
    }

    /// Begins a lease whose ID is known even if no response comes, so that it can be revoked.
    func grant(_ lease: Lease) async throws(ClientError) {
        do throws(ClientError) {
            _ = try await call(Self.grantPath, codec.encodeGrant(lease), isSafe: true)
        } catch {
            // An earlier attempt has succeeded.
            guard case .rejected(let status) = error.kind, status.code == .alreadyExists else { throw error }
        }
    }

    /// Keeps a lease alive until it is lost, or the task is cancelled.
    @discardableResult
    public func keepAlive(_ lease: Lease) async -> LeaseLoss { await keepAlive(TimedLease(lease)) }

    package func keepAlive(_ timed: TimedLease) async -> LeaseLoss { await keepAlive(timed.lease.id, timed.expiry) }

    /// Timers stand still during a suspend, so the clock is read this often.
    private static let suspendCheck = Interval.seconds(1)

    func keepAlive(_ id: UInt64, _ expiry: LeaseExpiry) async -> LeaseLoss {
        var due = BootClock.now
        while !Task.isCancelled {
            let asked = BootClock.now
            let left = expiry.left
            guard left > .zero else { return .outOfTouch }
            guard asked >= due else {
                await pause(min(due - asked, Self.suspendCheck, left))
                continue
            }
            do throws(ClientError) {
                let ttl = Interval.milliseconds(try await keepAliveOnce(id, within: min(options.timeout, left)).ttlMs)
                guard ttl > .zero else { return .ended }
                expiry.extend(to: asked + ttl)
                due = asked + Interval(nanoseconds: ttl.nanoseconds / 3)
            } catch {
                due = BootClock.now + options.maxBackoff
            }
        }
        return .cancelled
    }

    /// Once. A lease that is lost has no time to live.
    public func keepAliveOnce(_ id: UInt64, within patience: Interval? = nil) async throws(ClientError) -> Lease {
        let found = Found()
        let codec = codec
        try await stream(
            Self.keepAlivePath, codec.encodeKeepAlive(id), within: patience, decode: { span in [try codec.decodeKeepAliveResponse(span)] }
        ) { leases in
            found.lease = leases.first
            return false
        }
        guard let lease = found.lease else { throw unexpected }
        return lease
    }

    /// Ends a lease now, with its keys. False when there is none (any more).
    @discardableResult
    public func revoke(_ id: UInt64) async throws(ClientError) -> Bool { try await revoke(id, within: options.timeout) }

    func revoke(_ id: UInt64, within timeout: Interval) async throws(ClientError) -> Bool {
        do throws(ClientError) {
            _ = try await call(Self.revokePath, codec.encodeRevoke(id), isSafe: true, timeout: timeout)
            return true
        } catch {
            guard case .rejected(let status) = error.kind, status.code == .notFound else { throw error }
            // Revoking many keys outlasts the first attempt, and the repeat then finds no lease.
            return error.elapsed >= options.readAttempt
        }
    }

    /// What is left of a lease's time, 0 when there is no such lease; and its keys when they are wanted.
    public func timeToLive(of id: UInt64, withKeys: Bool = false) async throws(ClientError) -> (lease: Lease, keys: [Bytes]) {
        var query = Wire.LeaseQuery(id: id, wantsKeys: withKeys)
        var keys: [Bytes] = []
        while true {
            let answer = try await call(Self.timeToLivePath, codec.encode(query), isSafe: true)
            let report = try read(answer, isWrite: false, codec.decodeLeaseReport)
            keys += report.keys
            guard report.hasMore, let last = report.keys.last else { return (report.lease, keys) }
            query.after = last
        }
    }

    /// The leases that there are, in order of their ids.
    public func leases() async throws(ClientError) -> [Lease] {
        var all: [Lease] = []
        while true {
            let request = codec.encode(Wire.LeaseListRequest(after: all.last?.id ?? 0))
            let (leases, hasMore) = try read(try await call(Self.listPath, request, isSafe: true), isWrite: false, codec.decodeLeases)
            all += leases
            guard hasMore, !leases.isEmpty else { return all }
        }
    }

    private static let grantPath = MethodPath(Wire.Path.leaseGrant)
    private static let keepAlivePath = MethodPath(Wire.Path.leaseKeepAlive)
    private static let revokePath = MethodPath(Wire.Path.leaseRevoke)
    private static let timeToLivePath = MethodPath(Wire.Path.leaseTimeToLive)
    private static let listPath = MethodPath(Wire.Path.leaseList)
}

/// What a stream has brought, handed over before the next thing happens.
private final class Found: @unchecked Sendable {
    var lease: Lease?
}
