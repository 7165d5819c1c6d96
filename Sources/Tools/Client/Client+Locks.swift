import Base
import EventLoop
import GRPC
import Keyspace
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

/// Another client held the lock for the whole wait.
package struct LockTimeout: Error {}

// Locks and elections as etcd's clients have them: each waiter has a key with a lease under the name, and the oldest key holds.
extension Client {
    /// Waits until nobody holds `name` who came earlier, runs `body`, and gives the lock back. When the lock is lost `body` is cancelled,
    /// and a `LockLoss` is thrown once it has ended. A holder that dies keeps the others waiting for `ttl`.
    ///
    /// `value`: what `followHolder` tells others of this holder.
    public func withLock<Value: Sendable>(
        _ name: Bytes, value: Bytes = Bytes(), ttl: Interval = .seconds(10),
        _ body: @escaping @Sendable (HeldLock) async throws -> Value
    ) async throws -> Value {
        try await withLock(name, value: value, ttl: ttl, until: .never, body)
    }

    /// Throws `LockTimeout` at the deadline, but takes a free lock even after it.
    package func withLock<Value: Sendable>(
        _ name: Bytes, value: Bytes, ttl: Interval, until deadline: Instant, _ body: @escaping @Sendable (HeldLock) async throws -> Value
    ) async throws -> Value {
        let lease = try await grant(ttl: ttl)
        let key = Self.queue(name).appending(Bytes(utf8: String(lease.id, radix: 16)))
        do {
            guard case .written(let token) = try await set(key, .data(value), ifRevision: 0, lease: .granted(id: lease.id)) else {
                throw unexpected
            }
            let result = try await whileKeeping(HeldLock(key: key, token: token), lease) { lock in
                try await self.waitForTurn(lock, name, until: deadline)
                return try await body(lock)
            }
            await giveBack(lease)
            return result
        } catch {
            if error as? LockLoss != .outOfTouch { await giveBack(lease) }
            throw error
        }
    }

    private enum Step<Value: Sendable>: Sendable {
        case done(Result<Value, any Error>)
        case lost(LockLoss)
        case cancelled
    }

    private func whileKeeping<Value: Sendable>(
        _ lock: HeldLock, _ lease: Lease, _ body: @escaping @Sendable (HeldLock) async throws -> Value
    ) async throws -> Value {
        let steps = await withTaskGroup(of: Step<Value>.self) { group in
            group.addTask {
                switch await self.keepAlive(lease) {
                case .ended: .lost(.ended)
                case .outOfTouch: .lost(.outOfTouch)
                case .cancelled: .cancelled
                }
            }
            group.addTask {
                do throws(ClientError) {
                    try await self.waitUntilGone(lock.key, since: lock.token)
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
                steps.append(step)
                group.cancelAll()
            }
            return steps
        }
        // The first decides: what is lost behind the end of `body` is none of its business.
        if case .lost(let loss)? = steps.first { throw loss }
        for case .done(let result) in steps { return try result.get() }
        throw CancellationError()
    }

    private func waitForTurn(_ lock: HeldLock, _ name: Bytes, until deadline: Instant) async throws {
        while true {
            let (queue, revision) = try await entries(of: .prefix(Self.queue(name)), withValues: false)
            guard queue.contains(where: { $0.created == lock.token }) else { throw LockLoss.ended }
            let earlier = queue.filter { $0.created < lock.token }
            guard let next = earlier.max(by: { $0.created < $1.created }) else { return }
            guard loop.now < deadline else { throw LockTimeout() }
            try await withThrowingTaskGroup { group in
                // Each waits for the one before it alone: when a lock is free, one wakes up.
                group.addTask { try await self.waitUntilGone(next.key, since: revision) }
                if deadline != .never { group.addTask { try await Task.sleep(nanoseconds: (deadline - Loop.now).nanoseconds) } }
                defer { group.cancelAll() }
                try await group.next()
            }
        }
    }

    /// Returns when a key that was there at `revision` is gone.
    private func waitUntilGone(_ key: Bytes, since revision: UInt64) async throws(ClientError) {
        var revision = revision
        while true {
            do throws(ClientError) {
                var deletions = changes(of: .key(key), from: revision + 1, only: .delete).makeAsyncIterator()
                if try await deletions.next() != nil { return }
                throw ClientError(.cancelled(isCertain: true))
            } catch {
                guard error.earliestRevision != nil else { throw error }
                let found = try await entries(of: .key(key), withValues: false)
                if found.entries.isEmpty { return }
                revision = found.revision
            }
        }
    }

    /// Also when its task is cancelled. What cannot be revoked ends by itself.
    private func giveBack(_ lease: Lease) async { _ = await Task { try? await revoke(lease.id) }.value }

    /// Tells who holds a lock or an office, nil when nobody does, and each time that this changes; until `body` returns false, or the task
    /// is cancelled.
    public func followHolder(of name: Bytes, _ body: @Sendable (KeyEntry?) async -> Bool) async throws(ClientError) {
        var told: KeyEntry??
        while !Task.isCancelled {
            let (queue, revision) = try await entries(of: .prefix(Self.queue(name)))
            let holder = queue.min { $0.created < $1.created }
            if told != .some(holder) {
                guard await body(holder) else { return }
                told = .some(holder)
            }
            do throws(ClientError) {
                var changes = changes(of: .prefix(Self.queue(name)), from: revision + 1).makeAsyncIterator()
                _ = try await changes.next()
            } catch {
                guard error.earliestRevision != nil else { throw error }
            }
        }
    }

    private static func queue(_ name: Bytes) -> Bytes { name.appending("/") }
}
