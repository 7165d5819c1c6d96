import Base

/// Where a scan over a range of keys stands. A value: it holds nothing of the keyspace alive.
public struct KeyScan: Sendable {
    public let keys: KeyRange
    /// As of which revision; 0: of now.
    public let revision: UInt64
    /// The last key given, or passed as it did not exist at `revision`; the scan goes on behind it.
    public private(set) var after: Bytes?
    /// How many keys it may still give.
    public private(set) var remaining: UInt64
    public private(set) var isFinished = false
    /// The scan is part of an entry, which is charged for every deleted key that is not compacted (`FrozenPrices.swift`).
    var isLogged = false
    /// A count by turnover that is under way: the pieces of history still to read, and the net creations in the others.
    private var tally: (unread: Range<Int>, created: Int)?

    /// The keys of a range that stand after `startAfter` (empty: from the first), at most `limit` of them (0: all).
    public init(_ keys: KeyRange, startAfter: Bytes = Bytes(), limit: UInt64 = 0, at revision: UInt64 = 0) {
        self.keys = keys
        self.revision = revision
        after = startAfter.isEmpty ? nil : startAfter
        remaining = limit == 0 ? .max : limit
    }

    /// What a `keys` asks for, now or as of a revision; nil for any other operation.
    public init?(_ operation: Operation) {
        switch operation {
        case .keys(let prefix, let startAfter, let limit): self.init(.prefix(prefix), startAfter: startAfter, limit: limit)
        case .past(let revision, .keys(let prefix, let startAfter, let limit)):
            self.init(.prefix(prefix), startAfter: startAfter, limit: limit, at: revision)
        default: return nil
        }
    }

    /// The keys that it has not passed yet.
    public var unread: KeyRange {
        let (start, end) = keys.bounds
        return .span(from: after.map { max(start, $0.appending(Bytes([0]))) } ?? start, before: end)
    }

    /// Shows the next records; `take` says how many bytes of the answer one fills.
    ///
    /// `budget`: how many keys of the past it may look at. Those that it has looked at are taken off. Compacted tombstones must have no
    /// effect, not even when the budget is used up: one member has swept them and another has not.
    mutating func next(in contents: KeyspaceContents, maxKeys: Int, maxBytes: Int, _ budget: inout Int, _ take: (PastRecord) -> Int) {
        precondition(maxKeys > 0 && maxBytes > 0, "a slice of a scan holds at least one key")
        guard !isFinished else { return }
        let (start, end) = keys.bounds
        let most = min(UInt64(maxKeys), remaining)
        var count: UInt64 = 0
        var bytes = 0
        var ended = true
        var last: Bytes?
        func add(_ record: Record) -> Bool { add(PastRecord(record)) }
        func add(_ found: PastRecord) -> Bool {
            guard found.record.isBefore(end) else { return false }
            guard count < most, bytes < maxBytes else {
                ended = false
                return false
            }
            bytes += take(found)
            count += 1
            last = found.record.key
            return true
        }
        if revision == 0 {
            if let after, start <= after {
                contents.map.forEach(after: after, add)
            } else {
                contents.map.forEach(from: start, add)
            }
        } else {
            let deletedAfter = isLogged ? contents.history.compacted : revision
            contents.forEach(from: start, after: after, at: revision, deletedAfter: deletedAfter) { [revision] now in
                guard now.isBefore(end) else { return false }
                guard budget > 0 else {
                    ended = false
                    return false
                }
                budget -= 1
                if let then = contents.pastRecord(at: revision, now) { return add(then) }
                last = now.key
                return true
            }
        }
        remaining -= count
        isFinished = ended || remaining == 0
        // A copy: the key in the map shares the storage of its value.
        after = last?.compacted() ?? after
    }

    /// One slice of counting the keys from here on. The results add up to the count, and all slices must see the same `contents`.
    mutating func count(in contents: KeyspaceContents, maxLooked: Int) -> Int {
        let (rest, revision) = (unread, revision == 0 ? contents.revision : revision)
        let (first, end) = rest.bounds
        var budget = maxLooked
        guard PastCount(rest, at: revision, in: contents).method == .turnover else {
            let before = remaining
            next(in: contents, maxKeys: maxLooked, maxBytes: .max, &budget) { _ in 0 }
            return Int(before - remaining)
        }
        var (unread, created) = tally ?? (contents.history.pieceIndices(after: revision), 0)
        created += contents.history.netCreations(in: rest, after: revision, &unread, &budget)
        (tally, isFinished) = ((unread, created), unread.isEmpty)
        return isFinished ? min(contents.map.count(from: first, before: end) - created, Int(clamping: remaining)) : 0
    }

    /// The next keys alone.
    mutating func nextKeys(in contents: KeyspaceContents, maxKeys: Int, maxBytes: Int, _ budget: inout Int) -> [Bytes] {
        var keys: [Bytes] = []
        let isPast = revision != 0
        next(in: contents, maxKeys: maxKeys, maxBytes: maxBytes, &budget) { found in
            let record = found.record
            // A key of the past would keep the copy of its value.
            keys.append(isPast ? record.key.compacted() : record.key)
            return record.key.count
        }
        return keys
    }
}

extension Record {
    /// Nil: the end of all keys.
    fileprivate func isBefore(_ end: Bytes?) -> Bool {
        end?.withUnsafeBytes { end in withKey { Bytes.order($0, end) < 0 } } ?? true
    }
}
