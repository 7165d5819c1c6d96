@_spi(Sabotage) public import Base
public import Keyspace

/// One call on its way to a lock, by etcd's recipe. Each contender has a key under the lock's name, which a lease keeps. The oldest key
/// holds the lock, and every other one waits for the key before it. An election is a lock whose keys have values.
///
/// The caller writes `entering`. Unless the lock `wasFree`, it reads the `queue` linearizably, and reads it again after each wait. If the
/// call ends before it holds the lock, the caller writes `leaving`, unless it `keepsPlace`.
public struct LockContender: Sendable {
    public enum Turn: Sendable {
        case holds
        /// Wait for a change that this request finds after the revision of the read.
        case waits(WatchRequest, obstacle: KeyEntry?)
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
    /// A native call leaves its key in the queue when it ends, and its repeat does not write that key again.
    public let keepsPlace: Bool
    private let prefix: Bytes
    private let value: Value?
    private var tries = 1
    @_spi(Sabotage) public var sabotage: Sabotage?

    /// A nil `value` keeps the value of a key that the lease has already.
    public init(prefix: Bytes, lease: UInt64, value: Value?, keepsPlace: Bool = false) {
        queue = .prefix(prefix)
        key = prefix.appending(Bytes(utf8: String(lease, radix: 16)))
        self.prefix = prefix
        self.lease = lease
        self.value = value
        self.keepsPlace = keepsPlace
    }

    /// Whether a key of the queue is data, or belongs to a nested name.
    static func isObstacle(_ entry: KeyEntry, under prefix: Bytes) -> Bool {
        entry.lease == 0 || entry.key.withUnsafeBytes { $0.dropFirst(prefix.count).contains(UInt8(ascii: "/")) }
    }

    /// Makes the key, unless it is there: one lease has one place. A repeat of etcd's call writes the key again, so that no earlier
    /// call can leave that place.
    public var entering: Command {
        let again = keepsPlace ? Operation.get(key: key) : .put(KeyPut(key, value, lease: nil, wantsBefore: true))
        return entering(with: .granted(id: lease), otherwise: [again])
    }

    /// Grants the lease as well, which then ends with the key. Write it in a session: a late attempt would otherwise queue again.
    public func entering(withNewLease ttlMs: UInt64) -> Command { entering(with: .named(id: lease, ttlMs: ttlMs), otherwise: []) }

    /// Write this under the request ID of an `entering(withNewLease:)` that was given up. It uses up the sequence number, so a late
    /// attempt has no effect.
    public static let withdrawing = Command.single(.ping)

    private func entering(with lease: KeyLease, otherwise: [Operation]) -> Command {
        let make = Operation.setLeased(key: key, value: value ?? .data(Bytes()), lease: lease)
        // No key was created at revision 0, so this comparison fails at the first key of the queue.
        let isEmpty = Operation.transact(Transaction(if: [Condition(queue, .equal, .created(0))], []))
        return .transaction(Transaction(if: [Condition(.key(key), .equal, .created(0))], [isEmpty, make], otherwise: otherwise))
    }

    /// An earlier call has created the key, at the revision `token`.
    public mutating func noteEntered(token: UInt64) {
        created = token
        revision = token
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
        if case .value(_, _, let old, _, _)? = results.first { created = old }
        if case .transaction(_, let isEmpty)? = results.first { wasFree = isEmpty || sabotage == .lockSkipsQueue }
    }

    /// `keys`: all of the queue.
    public func turn(among keys: [KeyEntry]) -> Turn {
        guard keys.contains(where: { $0.key == key && $0.created == created }) || sabotage == .lockWithoutKey else { return .expired }
        // A repeat keeps its place, so only `created` gives the order.
        let earlier = keys.lazy.filter { (sabotage == .lockOrderedByWrite ? $0.modified : $0.created) < created }
        guard let before = earlier.max(by: { $0.created < $1.created }) else { return .holds }
        let obstacle = earlier.filter { [prefix] in Self.isObstacle($0, under: prefix) }.min { $0.created < $1.created }
        return .waits(WatchRequest(.key(before.key), only: .delete), obstacle: obstacle)
    }

    /// The same for a long queue. Nil if the index must be built again first.
    ///
    /// A newcomer may wait for the last key of an older index, so that many arrivals share one build when they wake.
    public func turn(by index: inout QueueIndex, isNewcomer: Bool, in store: QueueIndex.Lookup) -> Turn? {
        guard isNewcomer || index.revision >= created, let earlier = index.keys(before: created, in: store) else { return nil }
        return turn(among: earlier + [store(key)].compactMap(\.self))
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
