#if NIO
extension KeyValueStore {
    /// Streams the holder of a lock, or the leader of an election: first the present one, then each change. Nil means none.
    public func holders(of name: some KeyConvertible) -> Feed<TypedEntry<Content>?> {
        Feed { send in
            let range = KeyRange.prefix(try name.asKey.lockQueue)
            var last: TypedEntry<Content>?? = .none
            func report(_ holder: TypedEntry<Content>?) async {
                if last != .some(holder) { await send([holder]) }
                last = .some(holder)
            }
            try await persisting(through: [.unavailable, .resourceExhausted, .outOfRange]) {
                let listing = try await read(range)
                var queue = LockQueue(listing.entries)
                await report(queue.holder)
                for try await batch in changeBatches(of: range, after: listing) {
                    queue.apply(batch)
                    await report(queue.holder)
                }
            }
        }
    }
}

/// The keys under a lock's name. The oldest one holds the lock. A change takes constant time on average.
private struct LockQueue<Content: Sendable> {
    typealias Entry = TypedEntry<Content>

    private var entries: [Key: Entry]
    /// The keys by age. Deleted keys stay until they are first, or the majority.
    private var arrivals: ArraySlice<Entry>

    init(_ listed: [Entry]) {
        entries = Dictionary(listed.map { ($0.key, $0) }, uniquingKeysWith: { $1 })
        arrivals = listed.sorted(by: Self.isOlder)[...]
    }

    var holder: Entry? { arrivals.first.flatMap { entries[$0.key] } }

    mutating func apply(_ changes: [TypedChange<Content>]) {
        for change in changes { entries[change.key] = change.entry }
        arrivals += changes.compactMap(\.entry).filter { $0.created == $0.revision }.sorted(by: Self.isOlder)
        while let first = arrivals.first, !exists(first) { arrivals.removeFirst() }
        if arrivals.count > 2 * entries.count { arrivals = arrivals.filter(exists)[...] }
    }

    private func exists(_ arrival: Entry) -> Bool { entries[arrival.key]?.created == arrival.created }

    private static func isOlder(_ left: Entry, _ right: Entry) -> Bool { (left.created, left.key) < (right.created, right.key) }
}
#endif
