import Admission
import Base
import GRPC
import Keyspace
import Replica
import Watch
import Wire

/// Locks and elections: see `LockContender`.
public struct Locks {
    /// Each waiter compares the keys of its queue again and again: 9,000 waiters with 64 KiB kept other writes waiting for 12 s.
    private static let longestName = 1 << 10
    /// Of the lease of a client that names none, as etcd's clients have it.
    private static let sessionMs: UInt64 = 60_000

    /// Waits until the caller holds the lock. A nil `value` keeps the value of a key that the lease has already.
    public func acquire(
        _ call: Call, _ name: Bytes, lease: UInt64, value: Bytes?, then: @escaping (LockContender, _ revision: UInt64) -> Void
    ) {
        guard admit(waiter: call) else { return }
        guard name.count <= Self.longestName else {
            return call.fail(Failure(.invalidArgument, "a lock or election name must be at most \(Self.longestName) bytes"))
        }
        withLease(lease, for: call) { LockWaiter(LockQueue(name, for: call), lease: $0, value: value, then: then).enter() }
    }

    /// Others wait for this write, so it uses the scheduler's reserved share. `created`: only if that revision created the key.
    public func release(_ call: Call, _ key: Bytes, created: UInt64? = nil, then: @escaping (_ revision: UInt64) -> Void) {
        let deletion = Operation.delete(key: key)
        let command = created.map { Command.transaction(Transaction(if: [Self.isOwn(key, $0)], [deletion])) } ?? .single(deletion)
        let waiter = Requests.Waiter.outcome(call, inTransaction: false) { then($0.revision) }
        call.store.requests.submit(.write(command), for: call, waiter) { $0.isUrgent = true }
    }

    /// Changes a candidate's value.
    public func proclaim(_ call: Call, _ value: Bytes, as candidacy: Wire.Etcd.Candidacy, then: @escaping (_ revision: UInt64) -> Void) {
        withLease(candidacy.lease, for: call) { lease in
            let put = Operation.setLeased(key: candidacy.key, value: .data(value), lease: .granted(id: lease))
            call.store.ask(call, .write(.transaction(Transaction(if: [Self.isOwn(candidacy.key, candidacy.revision)], [put])))) {
                guard case .transaction(_, succeeded: true) = $0.result else { return call.fail(Status(.unknown, "election: not leader")) }
                then($0.revision)
            }
        }
    }

    public func leader(_ call: Call, of name: Bytes, then: @escaping (KeyEntry?, _ revision: UInt64) -> Void) {
        LockQueue(name, for: call).findLeader(then: then)
    }

    /// Sends each leader and every value that it proclaims, until the call ends.
    public func observe(_ call: Call, _ name: Bytes, send: @escaping (KeyEntry, _ revision: UInt64) -> Void) {
        if admit(waiter: call) { ElectionObserver(LockQueue(name, for: call), send: send).advance() }
    }

    /// Only calls that wait for another client take a place: the waiters depend on the other calls.
    private func admit(waiter call: Call) -> Bool {
        guard call.hold(.lockWaiters) else {
            call.fail(EtcdStatus.tooManyRequests)
            return false
        }
        call.exchange.countAsIdle()
        call.countAsLongLived()
        return true
    }

    private func withLease(_ named: UInt64, for call: Call, then: @escaping (UInt64) -> Void) {
        call.exchange.countRequest()
        guard named == 0 else { return then(named) }
        call.store.leases.grant(call, id: 0, ttlMs: Self.sessionMs) { lease, _ in then(lease.id) }
    }

    private static func isOwn(_ key: Bytes, _ created: UInt64) -> Condition { Condition(.key(key), .equal, .created(created)) }
}

extension Request.Body {
    static func write(_ command: Command) -> Request.Body { .write(command.encode(), session: 0, sequence: 0) }
}
