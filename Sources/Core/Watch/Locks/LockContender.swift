@_spi(Sabotage) public import Base
public import Keyspace

/// One call on its way to a lock, by etcd's recipe. Each contender has a key under the lock's name, which a lease keeps. The oldest key
/// holds the lock, and every other one waits for the key before it. An election is a lock whose keys have values.
///
/// The caller writes `entering`. Unless the lock `wasFree`, it reads the `queue` linearizably, and reads it again after each wait. If the
/// call ends before it holds the lock, the caller writes `leaving`.
public struct LockContender: Sendable {
    public enum Turn: Sendable {
        case holds
        /// Wait for a change that this request finds after the revision of the read.
        case waits(WatchRequest)
        /// Its key is gone, with its lease or by an unlock.
        case expired
    }

    /// How often a call tries to enter a queue while leaders fail, and to leave one. Both writes are safe to repeat.
    private static let enteringTries = 3
    private static let leavingTries: UInt64 = 20

    public let queue: KeyRange
    public let key: Bytes
    public let lease: UInt64
    /// The revision that created the key, and the one in which this call wrote it. Both are 0 until it has entered.
    public private(set) var created: UInt64 = 0
    public private(set) var revision: UInt64 = 0
    /// The queue was empty when the key entered it, so the call holds the lock as of `revision`.
    public private(set) var wasFree = false
    private let value: Bytes?
    private var tries = 1
    @_spi(Sabotage) public var sabotage: Sabotage?

    /// A nil `value` keeps the value of a key that the lease has already.
    public init(prefix: Bytes, lease: UInt64, value: Bytes?) {
        (queue, key, self.lease, self.value) = (.prefix(prefix), prefix.appending(Bytes(utf8: String(lease, radix: 16))), lease, value)
    }

    /// Makes the key, unless it is there: one lease has one place. A repeat writes the key again, so that no earlier call can leave
    /// that place.
    public var entering: Command {
        let make = Operation.setLeased(key: key, value: .data(value ?? Bytes()), lease: .granted(id: lease))
        let rewrite = Operation.put(KeyPut(key, value.map { .data($0) }, lease: nil, wantsBefore: true))
        // No key was created at revision 0, so this comparison fails at the first key of the queue.
        let isEmpty = Operation.transact(Transaction(if: [Condition(queue, .equal, .created(0))], []))
        return .transaction(Transaction(if: [Condition(.key(key), .equal, .created(0))], [isEmpty, make], otherwise: [rewrite]))
    }

    /// Whether to write `entering` once more.
    public mutating func entersAgain(after failure: Failure) -> Bool {
        tries += 1
        return failure.code == .unknown && tries <= Self.enteringTries
    }

    public mutating func noteEntered(_ outcome: Outcome) {
        (created, revision) = (outcome.revision, outcome.revision)
        guard case .transaction(let results, _) = outcome.result else { return }
        if case .put(let old?)? = results.first { created = old.created }
        if case .transaction(_, let isEmpty)? = results.first { wasFree = isEmpty || sabotage == .lockSkipsQueue }
    }

    /// `keys`: all of the queue.
    public func turn(among keys: [KeyEntry]) -> Turn {
        guard keys.contains(where: { $0.key == key && $0.created == created }) || sabotage == .lockWithoutKey else { return .expired }
        // A repeat keeps its place, so only `created` gives the order.
        let earlier = keys.lazy.filter { (sabotage == .lockOrderedByWrite ? $0.modified : $0.created) < created }
        guard let before = earlier.max(by: { $0.created < $1.created }) else { return .holds }
        return .waits(WatchRequest(.key(before.key), only: .delete))
    }

    /// Deletes the key, unless a later call has written it.
    public var leaving: Command {
        var deletion = Operation.delete(key: key)
        if created < revision {
            // The key is from an earlier call, which may have told its client that it holds the lock. So the oldest key stays.
            deletion = .transact(Transaction(if: [Condition(queue, .greater, .created(created - 1))], [], otherwise: [deletion]))
        }
        return .transaction(Transaction(if: [Condition(.key(key), .equal, .modified(revision))], [deletion]))
    }

    /// How long to wait before `leaving` is written again. If it is late, the absent waiter gets the lock. Nil: the key goes with its lease.
    public static func pause(afterLeaving tries: UInt64) -> Interval? { tries < leavingTries ? .milliseconds(500 * tries) : nil }
}
