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
}

/// The lock was taken for the whole wait.
package struct LockTimeout: Error {
    /// A key without a lease in the queue; nil if other clients were ahead.
    package let blockingKey: Bytes?
}

// Locks and elections as etcd's clients have them: each waiter has a key with a lease under the name, and the oldest key holds.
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
        var place = try await enqueue(name, value: value, ttl: ttl)
        let hasEntered = Atomic(false)
        while true {
            do {
                let result = try await whileKeeping(place) { lock in
                    try await self.waitForTurn(lock, name, until: deadline)
                    hasEntered.store(true, ordering: .sequentiallyConsistent)
                    try Task.checkCancellation()
                    return try await body(lock)
                } onLoss: { loss in
                    if hasEntered.load(ordering: .sequentiallyConsistent) { onLoss(loss) }
                }
                guard await release(place) else { throw LockLoss.ended }
                return result
            } catch LockLoss.outOfTouch where !hasEntered.load(ordering: .relaxed) && loop.now < deadline {
                let lost = place.lease
                // A restarted cluster renews all leases, so the old key would delay the queue.
                do { _ = try await outlastingOutages(until: deadline) { () throws(ClientError) in try await revoke(lost.id) } } catch {
                    if Task.isCancelled { await giveBack(lost) }
                    throw error
                }
                place = try await outlastingOutages(until: deadline) { () throws(ClientError) in
                    try await enqueue(name, value: value, ttl: ttl)
                }
            } catch {
                if error as? LockLoss != .outOfTouch { await giveBack(place.lease) }
                throw error
            }
        }
    }

    private struct QueuePlace {
        let lock: HeldLock
        let lease: Lease
        /// The lease's time to live counts from here.
        let requestedAt: Instant
    }

    private func enqueue(_ name: Bytes, value: Bytes, ttl: Interval) async throws(ClientError) -> QueuePlace {
        let requestedAt = loop.now
        let lease = try await grant(ttl: ttl)
        let key = Self.queue(name).appending(Bytes(utf8: String(lease.id, radix: 16)))
        do throws(ClientError) {
            guard case .written(let token) = try await set(key, .data(value), ifRevision: 0, lease: .granted(id: lease.id)) else {
                throw unexpected
            }
            return QueuePlace(lock: HeldLock(key: key, token: token), lease: lease, requestedAt: requestedAt)
        } catch {
            await giveBack(lease)
            throw error
        }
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

    private func whileKeeping<Value: Sendable>(
        _ place: QueuePlace, _ body: @escaping @Sendable (HeldLock) async throws -> Value, onLoss: (LockLoss) -> Void
    ) async throws -> Value {
        let lock = place.lock
        // Not child tasks: a cancelled body keeps the lock until it has ended, and can still lose it.
        let renewal = Task { await keepAlive(place.lease, requestedAt: place.requestedAt) }
        let deletion = Task { try await waitUntilGone(lock.key, created: lock.token) }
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
                    return .done(.success(try await body(lock)))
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

    private func waitForTurn(_ lock: HeldLock, _ name: Bytes, until deadline: Instant) async throws {
        var hasWarned = false
        while true {
            let queue = try await outlastingOutages(until: deadline) { () throws(ClientError) in
                try await entries(of: .prefix(Self.queue(name)), withValues: false).entries
            }
            guard queue.contains(where: { $0.created == lock.token }) else { throw LockLoss.ended }
            let earlier = queue.filter { $0.created < lock.token }
            guard let next = earlier.max(by: { $0.created < $1.created }) else { return }
            let blockingKey = earlier.first { $0.lease == 0 }?.key
            guard loop.now < deadline else { throw LockTimeout(blockingKey: blockingKey) }
            if let blockingKey, !hasWarned {
                hasWarned = true
                options.onBlockingKey?(blockingKey)
            }
            try await withThrowingTaskGroup { group in
                // Each waits for the one before it alone: when a lock is free, one wakes up.
                group.addTask { try await self.waitUntilGone(next.key, created: next.created) }
                if deadline != .never { group.addTask { try await Task.sleep(nanoseconds: (deadline - Loop.now).nanoseconds) } }
                defer { group.cancelAll() }
                try await group.next()
            }
        }
    }

    /// Returns when the key that was created at this revision is gone.
    private func waitUntilGone(_ key: Bytes, created: UInt64) async throws(ClientError) {
        while true {
            let found = try await outlastingOutages { () throws(ClientError) in try await listing(of: .key(key), withValues: false) }
            guard found.entries.first?.created == created else { return }
            do throws(ClientError) {
                var deletions = changes(after: found, only: .delete).makeAsyncIterator()
                if try await deletions.next() != nil { return }
                throw ClientError(.cancelled(isCertain: true))
            } catch {
                guard error.earliestRevision != nil else { throw error }
            }
        }
    }

    /// False if the lock was broken, which the holder's watch may not have shown yet. In an outage, the lease ends by itself.
    private func release(_ place: QueuePlace) async -> Bool {
        let key = place.lock.key
        var wasHeld = true
        do {
            wasHeld = try await transact(if: [Condition(.key(key), .equal, .created(place.lock.token))], then: [.delete(key: key)])
                .succeeded
        } catch {
            if !Task.isCancelled, error.kind == .noAnswer || error.outcomeIsUnknown { return true }
        }
        await giveBack(place.lease)
        return wasHeld
    }

    /// How long a cancelled caller waits for its lease to be revoked, however long its timeout is.
    private static let cleanupTimeout = Interval.seconds(5)

    /// Also when its task is cancelled. What cannot be revoked ends by itself.
    private func giveBack(_ lease: Lease) async {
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
                var changes = changes(after: queue).makeAsyncIterator()
                _ = try await changes.next()
            } catch {
                guard error.earliestRevision != nil else { throw error }
            }
        }
    }

    private static func queue(_ name: Bytes) -> Bytes { name.appending("/") }
}
