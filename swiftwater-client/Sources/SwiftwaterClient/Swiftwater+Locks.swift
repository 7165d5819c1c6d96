#if NIO
import Synchronization

/// A lock that the caller holds.
public struct HeldLock: Sendable, Hashable {
    /// The holder's key in the lock's queue. Deleting it takes the lock away.
    public let key: Key
    /// A fencing token, greater than that of every earlier holder. A paused holder may act after it has lost the lock, so other systems
    /// should refuse a smaller token than they have seen. Within the store, use ``Condition/held(_:)``.
    public let token: Revision
    let holder: LeaseHolder

    /// Whether the lock was lost or released. This reads the clock, so it is true once the time to live has passed without a renewal,
    /// even if the task is not cancelled yet.
    public var isLost: Bool { holder.isLost }

    public static func == (left: HeldLock, right: HeldLock) -> Bool { left.key == right.key && left.token == right.token }

    public func hash(into hasher: inout Hasher) {
        hasher.combine(key)
        hasher.combine(token)
    }
}

// The protocol of `swiftwater lock` and of etcd's clients: each waiter has a leased key under "NAME/", and the oldest key holds.
extension Swiftwater {
    /// Waits for a lock, runs `body`, and releases the lock. Waiters get their turn in order of arrival.
    ///
    /// When the lock is lost, this cancels `body`, waits for it, and throws ``SwiftwaterError/Code/lost``. It also throws that
    /// if the release finds the lock broken, or gets no answer. A waiter that loses its place, as in an outage, joins the queue again.
    /// To give up waiting, cancel the task.
    ///
    /// - Parameters:
    ///   - name: The lock. Its queue takes up the prefix `name/`.
    ///   - value: The holder's description in ``holders(of:)``. With it, a lock is an election.
    ///   - ttl: The time for which a dead holder blocks the others.
    ///   - body: The work that needs the lock.
    public func withLock<Result: Sendable>(
        _ name: String, value: Value = "", ttl: Duration = .seconds(10), _ body: @escaping @Sendable (HeldLock) async throws -> Result
    ) async throws -> Result {
        guard !name.isEmpty else { throw SwiftwaterError(.invalidArgument, "a lock needs a name") }
        let stage = Mutex(LockStage.joining)
        while true {
            do {
                return try await withPlace(in: name, value: value, ttl: ttl) { lock in
                    stage.withLock { $0 = .waiting }
                    try await self.waitForTurn(of: lock, in: .prefix("\(name)/"))
                    try LeaseHolder.checkCancellation()
                    stage.withLock { $0 = .entered }
                    return try await body(lock)
                }
            } catch let error as SwiftwaterError where stage.withLock({ $0.joinsAgain(after: error.code) }) {
                try await Task.sleep(for: .milliseconds(Int.random(in: 100...300)))
            }
        }
    }

    /// Runs `body` for as long as the caller has a key in the lock's queue.
    private func withPlace<Result: Sendable>(
        in name: String, value: Value, ttl: Duration, _ body: @escaping @Sendable (HeldLock) async throws -> Result
    ) async throws -> Result {
        try await holdLease(ttl: ttl) { [self] lease, holder in
            let key: Key = "\(name)/\(String(lease.id, radix: 16))"
            guard let token = try await set(key, to: value, expires: .with(lease), if: .absent(.key(key))) else {
                throw SwiftwaterError(.failedPrecondition, "the key \(key) exists already")
            }
            let lock = HeldLock(key: key, token: token, holder: holder)
            @Sendable func watchOwnKey() async throws {
                try await self.waitForDeletion(of: key, created: token)
                holder.markLost()
                throw lock.loss
            }
            let result = try await supervised(by: [watchOwnKey]) { try await body(lock) }
            try await release(lock, within: min(ttl, options.timeout))
            return result
        }
    }

    /// Deletes the holder's key, which shows that the lock was held to the end: the watch may not have reported a deletion yet.
    /// The write is in the session, so a repeat does not mistake its own deletion for a loss.
    private func release(_ lock: HeldLock, within timeout: Duration) async throws {
        guard !lock.isLost else { throw SwiftwaterError(.lost, "the lease of the lock's key \(lock.key) has ended") }
        let request = Transaction.Operation.transact(if: [.held(lock)], then: [.delete(.key(lock.key))]).proto.transact
        // The caller may be cancelled, so the write has a task of its own.
        switch await Task(operation: { try await write(RPC.transact, request, deadline: .now + timeout).succeeded }).result {
        case .success(true): return
        case .success(false): throw lock.loss
        case .failure(let error): throw SwiftwaterError(.lost, "could not confirm that \(lock.key) held the lock to the end (\(error))")
        }
    }

    /// Streams the holder of a lock, or the leader of an election: first the present one, then each change. Nil means none.
    public func holders(of name: String) -> Feed<Entry?> {
        Feed { send in
            var last: Entry?? = .none
            for try await queue in self.listings(of: .prefix("\(name)/")) {
                let holder = queue.entries.min { $0.created < $1.created }
                if last != .some(holder) { await send([holder]) }
                last = .some(holder)
            }
        }
    }

    /// Watches only the predecessor, so that a release wakes one waiter.
    private func waitForTurn(of lock: HeldLock, in range: KeyRange) async throws {
        var reported: Set<Key> = []
        while true {
            let queue = try await persisting { try await list(range) }.entries.sorted { $0.created < $1.created }
            guard let place = queue.firstIndex(where: { $0.key == lock.key && $0.created == lock.token }) else { throw lock.loss }
            guard place > 0 else { return }
            if let plain = queue[..<place].first(where: { $0.lease == nil }), reported.insert(plain.key).inserted {
                telemetry.warn("a key without a lease blocks the lock; delete the key, or rename the lock", ["key": "\(plain.key)"])
            }
            try await waitForDeletion(of: queue[place - 1].key, created: queue[place - 1].created)
        }
    }

    private func waitForDeletion(of key: Key, created: Revision) async throws {
        for try await listing in follow(.key(key)) where listing.entries.first?.created != created { return }
    }
}

/// The furthest that a call of `withLock` has come.
private enum LockStage {
    case joining, waiting, entered

    /// Joining for the first time is a call with a timeout. A waiter outlasts any outage.
    func joinsAgain(after code: SwiftwaterError.Code) -> Bool {
        switch self {
        case .joining: code == .lost
        case .waiting: [.lost, .notFound, .unavailable, .outcomeUnknown, .resourceExhausted].contains(code)
        case .entered: false
        }
    }
}

extension HeldLock {
    fileprivate var loss: SwiftwaterError { SwiftwaterError(.lost, "the lock's key \(key) was deleted") }
}
#endif
