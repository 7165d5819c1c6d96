#if NIO
import SwiftwaterProtobuf

/// A lock that the caller holds.
public struct HeldLock: Sendable, Hashable {
    /// The holder's key in the lock's queue, relative to the scope. Deleting it takes the lock away.
    public let key: Key
    /// A fencing token, greater than that of every earlier holder. A paused holder may act after it has lost the lock, so other systems
    /// should refuse a smaller token than they have seen. Within the store, use ``TypedCondition/held(_:)``.
    public let token: Revision
    let storedKey: Key
    let kept: KeptLease

    /// Whether the lock was lost or released. This reads the clock, so it is true once the time to live has passed without a renewal,
    /// even if the task is not cancelled yet.
    public var isLost: Bool { kept.isLost }

    public static func == (left: HeldLock, right: HeldLock) -> Bool { left.storedKey == right.storedKey && left.token == right.token }

    public func hash(into hasher: inout Hasher) {
        hasher.combine(storedKey)
        hasher.combine(token)
    }
}

extension KeyValueStore {
    /// Waits for a lock, runs `body`, and releases the lock. Waiters get their turn in order of arrival.
    ///
    /// The lock is renewed until `body` has ended, even if the task is cancelled or computes. When the lock is lost, this cancels `body`
    /// but not the caller's task, waits for it, and throws ``SwiftwaterError/Code/lost``. It also throws that if the release finds the
    /// lock broken, or gets no answer. A waiter that loses its place, as in an outage, joins the queue again.
    ///
    /// - Parameters:
    ///   - name: The lock. Its queue takes up the prefix `name/`.
    ///   - value: The holder's description in ``holders(of:)``. With it, a lock is an election.
    ///   - ttl: The time for which a dead holder blocks the others.
    ///   - wait: The longest wait for other holders, after which this throws with the reason ``SwiftwaterError/Reason/lockTimeout``.
    ///     Zero takes only a free lock, and nil waits until the task is cancelled.
    ///   - isolation: The caller's actor, on which `body` runs.
    ///   - body: The work that needs the lock.
    public func withLock<Result>(
        _ name: some KeyConvertible, value: Content? = nil, ttl: Duration = .seconds(10), wait: Duration? = nil,
        isolation: isolated (any Actor)? = #isolation, _ body: (HeldLock) async throws -> Result
    ) async throws -> Result {
        let name = name.asKey
        let queue = namespace.join(try name.lockQueue)
        try checkNesting(in: queue)
        var request = ProtoLockRequest()
        request.name = try namespace.absolute(name)
        request.value = (try value.map { try namespace.encode($0, for: name) } ?? "").proto
        let (place, turn) = try await Contender(request, ttl: ttl, wait: wait, timeout: timeout, transport).acquire()
        let lock = HeldLock(key: namespace.relative(turn.key), token: turn.token, storedKey: Key(data: turn.key), kept: place.kept)
        let keyGuard = KeyGuard(lock.storedKey, at: turn.revision, in: ClusterID(turn.clusterID), under: place.kept)
        let result = await outcome { try await Block(under: place.kept, lock: queue).run(isolation: isolation) { try await body(lock) } }
        keyGuard.stop()
        let loss = await release(lock, endsWithKey: place.endsWithKey)
        let value = try result.get()
        if let loss { throw loss }
        return value
    }

    /// A task that the holder has started may rightly wait for the next turn, so it gets only a warning.
    private func checkNesting(in queue: Key) throws {
        guard let isDeadlock = Block.awaitsCaller(holding: queue, of: transport) else { return }
        let name = "\(Key(queue.data.dropLast()))"
        guard !isDeadlock else {
            let problem = "this task already holds the lock \(name), and would wait for itself; pass the HeldLock to the inner code"
            throw SwiftwaterError(.failedPrecondition, problem, reason: .alreadyHeld)
        }
        transport.telemetry.warn("the task that started this one already holds the lock, and must not await it", ["lock": name])
    }

    /// Deletes the holder's key, which shows that the lock was held to the end: the watch may not have reported a deletion yet.
    /// The write is in a session, so a repeat does not mistake its own deletion for a loss. Returns the error for a lost lock.
    private func release(_ lock: HeldLock, endsWithKey: Bool) async -> SwiftwaterError? {
        // A short timeout for the wait is no reason to give up on the release.
        let timeout = min(max(timeout, transport.options.timeout), lock.kept.ttl)
        guard !lock.isLost else {
            await lock.kept.revoke(waiting: lock.kept.patience(transport.options.attemptTimeout))
            return SwiftwaterError(.lost, "the lease of the lock's key \(lock.storedKey) has ended")
        }
        let deleted = Promise<Bool>()
        // The caller may be cancelled, so the write has a task of its own.
        spawn { [transport, namespace] in
            var request = ProtoTransactRequest()
            request.operations = [.with { $0.deleteRange.key = lock.storedKey.data }]
            let result = await outcome {
                request.compare = [try TypedCondition.held(lock).proto(in: namespace)]
                return try await transport.write(RPC.transact, request, transport.retry(within: timeout, isUrgent: true)).succeeded
            }
            deleted.resolve(result)
        }
        do {
            let wasHeld = try await deleted.valueDespiteCancellation()
            if wasHeld, endsWithKey { lock.kept.end() } else { await lock.kept.revoke(waiting: lock.kept.patience(timeout)) }
            return wasHeld ? nil : KeyGuard.loss(of: lock.storedKey)
        } catch {
            await lock.kept.revoke(waiting: .zero)
            return SwiftwaterError(.lost, "could not confirm that \(lock.storedKey) held the lock to the end (\(error))")
        }
    }
}

extension Key {
    /// The prefix of the queue of the lock with this name.
    var lockQueue: Key {
        get throws {
            guard !data.isEmpty else { throw SwiftwaterError(.invalidArgument, "a lock needs a name") }
            return Key(data + "/".utf8)
        }
    }
}
#endif
