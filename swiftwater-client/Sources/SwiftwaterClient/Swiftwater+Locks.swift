#if NIO
import SwiftwaterProtobuf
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
        let contender = Contender()
        while true {
            do {
                return try await holdLease(ttl: ttl) { [self] lease, holder in
                    // The key of a lease that was lost in an outage may still be in the queue.
                    if let lost = contender.replaceLease(with: lease) { await release(lost, ttl) }
                    let request = ProtoLockRequest.with {
                        $0.name = Key(name).data
                        $0.lease = lease.id
                        $0.value = value.proto
                    }
                    let turn = try await waitForTurn(request, as: contender)
                    try LeaseHolder.checkCancellation()
                    contender.stage = .entered
                    let lock = HeldLock(key: Key(turn.key), token: turn.token, holder: holder)
                    @Sendable func watchOwnKey() async throws {
                        try await waitForDeletion(of: lock, after: turn.revision, in: ClusterID(turn.clusterID))
                        holder.markLost()
                        throw lock.loss
                    }
                    let result = try await supervised(by: [watchOwnKey]) { try await body(lock) }
                    try await release(lock, within: min(ttl, options.timeout))
                    return result
                }
            } catch let error as SwiftwaterError where contender.stage.joinsAgain(after: error.code) {
                try await pauseBeforeRepeat()
            }
        }
    }

    /// Returns the response that grants the lock. Each repeat has the same lease, and so keeps the place in the queue.
    private func waitForTurn(_ request: ProtoLockRequest, as contender: Contender) async throws -> ProtoLockResponse {
        let latest = Mutex(ProtoLockResponse())
        while true {
            do {
                try await retrying(Retry(options)) { attempt in
                    try await attempt.stream(RPC.lock, request) { response in
                        contender.stage = .waiting
                        latest.withLock { $0 = response }
                        let key = Key(response.blockingKey)
                        if !key.data.isEmpty, contender.isNewObstacle(key) { self.telemetry.warn(response.obstacle, ["key": "\(key)"]) }
                    }
                }
            } catch let error as SwiftwaterError where contender.stage.outlasts(error.code) {}
            if let turn = latest.withLock({ $0.held ? $0 : nil }) { return turn }
            try await pauseBeforeRepeat()
        }
    }

    private func waitForDeletion(of lock: HeldLock, after revision: Revision, in cluster: ClusterID) async throws {
        do {
            for try await batch in changeBatches(of: .key(lock.key), after: revision, in: cluster) {
                if batch.contains(where: { $0.entry == nil }) { return }
            }
        } catch let error as SwiftwaterError where error.code == .outOfRange {
            // The history is gone, so only the key itself shows whether the lock is still held.
            for try await listing in follow(.key(lock.key)) where listing.entries.first?.created != lock.token { return }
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
}

/// The state of one call of `withLock`, across its leases.
private final class Contender: Sendable {
    private let state = Mutex<(stage: LockStage, lease: Lease?, obstacles: Set<Key>)>((.joining, nil, []))

    var stage: LockStage {
        get { state.withLock { $0.stage } }
        set { state.withLock { $0.stage = newValue } }
    }

    /// Returns the previous lease.
    func replaceLease(with lease: Lease) -> Lease? { state.withLock { exchange(&$0.lease, with: lease) } }

    func isNewObstacle(_ key: Key) -> Bool { state.withLock { $0.obstacles.insert(key).inserted } }
}

/// The furthest that a call of `withLock` has come.
private enum LockStage {
    case joining, waiting, entered

    /// Joining for the first time is a call with a timeout. A waiter outlasts any outage.
    func outlasts(_ code: SwiftwaterError.Code) -> Bool { self == .waiting && [.unavailable, .resourceExhausted].contains(code) }

    func joinsAgain(after code: SwiftwaterError.Code) -> Bool { outlasts(code) || self != .entered && [.lost, .notFound].contains(code) }
}

extension HeldLock {
    fileprivate var loss: SwiftwaterError { SwiftwaterError(.lost, "the lock's key \(key) was deleted") }
}
#endif
