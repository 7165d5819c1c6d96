import Base
import EventLoop
import GRPC
import Keyspace
import Synchronization
import Wire

/// A lock that is held, or an office: what `elect` wins is the same.
public struct HeldLock: Sendable, Equatable {
    /// Stands in the store as long as the lock is held, or waited for.
    public let key: Bytes
    /// Greater than that of everybody who has held it before. Whoever takes orders from holders should refuse one with a smaller token
    /// than it has seen: a holder that was frozen may not know yet that it has lost the lock.
    public let token: UInt64
}

public enum LockLoss: Error, Sendable, Equatable {
    /// Its lease has ended, or somebody has deleted its key.
    case ended
    /// No member has answered for the time to live: somebody else may hold it by now.
    case outOfTouch
    /// No member has confirmed the release, so the lock may have been broken before it.
    case unconfirmed
}

/// The lock was taken for the whole wait.
package struct LockTimeout: Error {
    /// Names a key in the queue that is no contender; nil if other clients were ahead.
    package let obstacle: String?
}

// Locks and elections. A member queues for the client, which keeps its lease alive and watches its own key.
extension Client {
    /// Waits until nobody holds `name` who came earlier, runs `body`, and gives the lock back. When the lock is lost `body` is cancelled,
    /// and a `LockLoss` is thrown once it has ended. A holder that dies keeps the others waiting for `ttl`. A waiter outlasts outages,
    /// and queues again if one lasts for `ttl`.
    ///
    /// `value`: what `followHolder` tells others of this holder.
    ///
    /// Throws `LockTimeout` at the deadline, but takes a free lock even after it. `onLoss` is called as soon as a held lock is lost, even
    /// if `body` was cancelled before.
    package func withLock<Value: Sendable>(
        _ name: Bytes, value: Bytes, ttl: Interval, until deadline: Instant, onLoss: @Sendable (LockLoss) -> Void,
        _ body: @escaping @Sendable (HeldLock) async throws -> Value
    ) async throws -> Value {
        var place = try await grantTimedLease(ttl: ttl)
        let hasEntered = Atomic(false)
        while true {
            do {
                let request = Wire.LockRequest(name, lease: place.lease.id, value: .data(value))
                let (lock, result) = try await whileKeeping(place) { [expiry = place.expiry] guardKey in
                    let status = try await self.waitForTurn(request, until: deadline)
                    // After a pause or a suspend, the response may be older than the lease's time to live.
                    guard expiry.left > .zero else { throw LockLoss.outOfTouch }
                    let lock = HeldLock(key: status.key, token: status.token)
                    hasEntered.store(true, ordering: .sequentiallyConsistent)
                    guardKey(status)
                    try Task.checkCancellation()
                    return (lock, try await body(lock))
                } onLoss: { loss in
                    if hasEntered.load(ordering: .sequentiallyConsistent) { onLoss(loss) }
                }
                try await release(lock)
                await giveBack(place.lease)
                return result
            } catch LockLoss.outOfTouch where !hasEntered.load(ordering: .relaxed) && loop.now < deadline {
                let lost = place.lease
                // A restarted cluster renews all leases, so the old key would delay the queue.
                do { _ = try await outlastingOutages(until: deadline) { () throws(ClientError) in try await revoke(lost.id) } } catch {
                    if Task.isCancelled { await giveBack(lost) }
                    throw error
                }
                place = try await outlastingOutages(until: deadline) { () throws(ClientError) in try await grantTimedLease(ttl: ttl) }
            } catch {
                // In an outage, the lease ends by itself.
                if ![.outOfTouch, .unconfirmed].contains(error as? LockLoss) { await giveBack(place.lease) }
                throw error
            }
        }
    }

    /// If the task is cancelled, it leaves no lease behind.
    package func grantTimedLease(ttl: Interval) async throws(ClientError) -> TimedLease {
        let lease = Lease(id: .random(in: 1..<(1 << 53)), ttlMs: ttl.milliseconds)
        let timed = TimedLease(lease)
        do { try await grant(lease) } catch {
            // Without a connection, the revocation would only delay the caller's exit.
            if Task.isCancelled, channels.values.contains(where: { $0.state == .ready }) { await giveBack(lease) }
            throw error
        }
        return timed
    }

    /// Repeats `request` while no member answers it.
    private func outlastingOutages<Value>(
        until deadline: Instant = .never, _ request: () async throws(ClientError) -> Value
    ) async throws(ClientError) -> Value {
        while true {
            do { return try await request() } catch {
                guard error.kind == .noAnswer || error.outcomeIsUnknown else { throw error }
                guard !Task.isCancelled, !isClosed, loop.now < deadline else { throw error }
            }
        }
    }

    private enum Step<Value: Sendable>: Sendable {
        case done(Result<Value, any Error>)
        case lost(LockLoss)
        case cancelled
    }

    /// Keeps the lease alive while `body` runs, and watches the key that `body` passes to its argument.
    private func whileKeeping<Value: Sendable>(
        _ place: TimedLease, _ body: @escaping @Sendable (@Sendable (Wire.LockStatus) -> Void) async throws -> Value,
        onLoss: (LockLoss) -> Void
    ) async throws -> Value {
        let (grants, grant) = AsyncStream.makeStream(of: Wire.LockStatus.self)
        // Not child tasks: a cancelled body keeps the lock until it has ended, and can still lose it.
        let renewal = Task { await keepAlive(place) }
        let deletion = Task {
            for await status in grants { return try await waitUntilBroken(status) }
            throw CancellationError()
        }
        let steps = await withTaskGroup(of: Step<Value>.self) { group in
            group.addTask {
                switch await renewal.value {
                case .ended: .lost(.ended)
                case .outOfTouch: .lost(.outOfTouch)
                case .cancelled: .cancelled
                }
            }
            group.addTask {
                do {
                    try await deletion.value
                    return .lost(.ended)
                } catch {
                    // Cancelled, or no member tells of changes: then the lease alone says whether the lock is held.
                    return .cancelled
                }
            }
            group.addTask {
                do {
                    return .done(.success(try await body { grant.yield($0) }))
                } catch {
                    return .done(.failure(error))
                }
            }
            var steps: [Step<Value>] = []
            for await step in group {
                if case .cancelled = step { continue }
                if case .done = step { renewal.cancel() }
                deletion.cancel()
                group.cancelAll()
                if case .lost(let loss) = step, steps.isEmpty { onLoss(loss) }
                steps.append(step)
            }
            return steps
        }
        // The first decides: what is lost behind the end of `body` is none of its business.
        if case .lost(let loss)? = steps.first { throw loss }
        for case .done(let result) in steps { return try result.get() }
        throw CancellationError()
    }

    private func waitForTurn(_ request: Wire.LockRequest, until deadline: Instant) async throws -> Wire.LockStatus {
        let stream = ResumingStream(Wire.Path.leaseLock, on: loop) { try $0.decodeLockResponse($1) }
        defer { stream.close() }
        let began = loop.now
        var latest: Wire.LockStatus?
        while !Task.isCancelled, !isClosed {
            // A free lock is taken even after the deadline.
            let limit = latest == nil ? max(deadline, began + options.timeout) : deadline
            guard loop.now < limit else {
                if let latest { throw LockTimeout(obstacle: latest.obstacle) }
                throw ClientError(.noAnswer, attempts: ordered(stream.attempts), elapsed: loop.now - began)
            }
            let status: Wire.LockStatus?
            do { status = try await nextMessages(of: stream, until: limit, request: { $0.encode(request) }).last } catch {
                guard case .rejected(let refusal) = error.kind else { throw error }
                if refusal.code == .notFound { throw LockLoss.ended }
                throw error
            }
            guard let status else { continue }
            if status.isHeld { return status }
            if let obstacle = status.obstacle, latest?.obstacle == nil, loop.now < deadline { options.onObstacle?(obstacle) }
            latest = status
        }
        throw CancellationError()
    }

    /// Returns when the holder's key is gone.
    private func waitUntilBroken(_ lock: Wire.LockStatus) async throws(ClientError) {
        var found = KeyListing(keys: .key(lock.key), entries: [], revision: lock.revision, cluster: lock.cluster)
        repeat {
            do throws(ClientError) {
                var deletions = changes(after: found, only: .delete).makeAsyncIterator()
                if try await deletions.next() != nil { return }
                throw ClientError(.cancelled(isCertain: true))
            } catch {
                guard error.earliestRevision != nil else { throw error }
            }
            found = try await outlastingOutages { () throws(ClientError) in try await listing(of: .key(lock.key), withValues: false) }
        } while found.entries.first?.created == lock.token
    }

    /// Fails if the lock was broken, which the holder's watch may not have shown yet. A cancelled task only revokes the lease.
    private func release(_ lock: HeldLock) async throws(LockLoss) {
        let fence = Condition(.key(lock.key), .equal, .created(lock.token))
        do throws(ClientError) {
            if try await transact(if: [fence], then: [.delete(key: lock.key)]).succeeded { return }
        } catch {
            if Task.isCancelled { return }
            // After a refusal, the lease can still be revoked.
            if case .rejected = error.kind { return }
            throw .unconfirmed
        }
        throw .ended
    }

    /// How long a cancelled caller waits for its lease to be revoked, however long its timeout is.
    private static let cleanupTimeout = Interval.seconds(5)

    /// Also when its task is cancelled. What cannot be revoked ends by itself.
    package func giveBack(_ lease: Lease) async {
        if !Task.isCancelled, (try? await revoke(lease.id)) != nil { return }
        guard Task.isCancelled else { return }
        _ = await Task { try? await revoke(lease.id, within: min(options.timeout, Self.cleanupTimeout)) }.value
    }

    /// Tells who holds a lock or an office, nil when nobody does, and each time that this changes; until `body` returns false, or the task
    /// is cancelled.
    public func followHolder(of name: Bytes, _ body: @Sendable (KeyEntry?) async -> Bool) async throws(ClientError) {
        var told: KeyEntry??
        while !Task.isCancelled {
            // Only the first listing fails in an outage.
            let queue = try await outlastingOutages(until: told == nil ? loop.now : .never) { () throws(ClientError) in
                try await listing(of: .prefix(Self.queue(name)))
            }
            let holder = queue.entries.min { $0.created < $1.created }
            if told != .some(holder) {
                guard await body(holder) else { return }
                told = .some(holder)
            }
            do throws(ClientError) {
                // Only the holder's own key can change who leads.
                let watched = KeyListing(
                    keys: holder.map { .key($0.key) } ?? queue.keys, entries: [], revision: queue.revision, cluster: queue.cluster)
                var changes = changes(after: watched).makeAsyncIterator()
                _ = try await changes.next()
            } catch {
                guard error.earliestRevision != nil else { throw error }
            }
        }
    }

    private static func queue(_ name: Bytes) -> Bytes { name.appending("/") }
}
