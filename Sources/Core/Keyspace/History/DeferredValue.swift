import Base

/// An old value that the history holds as a delta, and that is not rebuilt yet. Its size is known, so lengths, keys, filters and
/// ceilings need no rebuilding. It stays readable after a compaction, on any thread.
public final class DeferredValue: Sendable {
    /// The value against which the delta was made.
    enum Successor: Sendable {
        case whole(Bytes)
        case deferred(DeferredValue)
        case missing
    }

    public let size: Int
    /// The bytes that rebuilding it writes, in all of its steps.
    let cost: Int
    /// The key, then the delta.
    private let held: Bytes
    private let keyLength: Int
    private let successor: Successor
    private let meter: RebuildMeter
    /// See `History.followsLaterLinks`.
    private let toleratesDamage: Bool

    init(_ change: PastChange, held: Bytes, successor: Successor, meter: RebuildMeter, toleratesDamage: Bool = false) {
        size = Int(change.valueLength)
        cost = if case .deferred(let next) = successor { size + next.cost } else { size }
        keyLength = Int(change.keyLength)
        self.held = held
        self.successor = successor
        self.meter = meter
        self.toleratesDamage = toleratesDamage
    }

    var key: Bytes { held[0..<keyLength] }

    /// The key and the value. With the successor's value as `base`, it takes one step.
    func cell(against base: Bytes? = nil) -> Bytes {
        meter.rebuilt.add(size)
        if let base = base ?? rebuiltSuccessor(), let cell = Delta.decode(held[keyLength..<held.count], against: base, after: key) {
            return cell
        }
        // The planted bug gives a wrong value, where the checksum would stop the simulator itself.
        if toleratesDamage { return held.appending(Bytes(repeatElement(0, count: keyLength + size - held.count))) }
        // No input leads here: a delta is made from this member's own values. A restart reads them from the disk again.
        fatalError("a value in the history does not match its checksum: check this host's memory")
    }

    func data(against base: Bytes? = nil) -> Bytes { cell(against: base)[keyLength..<keyLength + size] }

    private func rebuiltSuccessor() -> Bytes? {
        switch successor {
        case .whole(let data): data
        case .deferred(let next): next.data()
        case .missing: nil
        }
    }
}

extension DeferredValue: Hashable {
    public static func == (a: DeferredValue, b: DeferredValue) -> Bool { a === b }
    public func hash(into hasher: inout Hasher) { hasher.combine(ObjectIdentifier(self)) }
}

/// Counts the bytes that were rebuilt from deltas, and those that a budget was charged for. All versions of a store share one.
public final class RebuildMeter: Sendable {
    fileprivate let rebuilt = SharedCounter()
    private let charged = SharedCounter()

    public var bytes: (rebuilt: Int, charged: Int) { (rebuilt.value, charged.value) }

    /// Returns the price in the unit of `Keyspace.work`. Members hold different deltas, so it must not count against an `Allowance`.
    @discardableResult
    public func charge(_ bytes: Int) -> Int {
        if bytes > 0 { charged.add(bytes) }
        return bytes / Keyspace.copiedBytesPerWork
    }
}

/// What a key was at some revision.
struct PastRecord {
    /// Without its value, if that is deferred.
    let record: Record
    let deferred: DeferredValue?

    init(_ record: Record, deferred: DeferredValue? = nil) {
        self.record = record
        self.deferred = deferred
    }

    var length: UInt64 { deferred.map { UInt64($0.size) } ?? record.length }
    /// Of the key and the whole value.
    var cellBytes: Int { record.cell.count + (deferred?.size ?? 0) }

    var entry: KeyEntry {
        var entry = KeyEntry(record)
        if let deferred { entry.stored = .deferred(deferred) }
        return entry
    }

    /// Takes `DeferredValue.cost`.
    func rebuilt() -> Record {
        guard let deferred else { return record }
        return Record(Holding(cell: deferred.cell(), keyLength: record.cell.count, modified: record.modified), record.lineage)
    }
}
