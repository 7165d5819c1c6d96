@_spi(Sabotage) public import Base
public import Keyspace

/// The keys of a long lock queue in order of creation, so that a waiter need not read all of them to find the one before its own.
///
/// An index is built from one version of the store, and serves all later ones. Keys only join a queue at its end, so the index stays
/// complete for the revisions that it covers. It drops a key when a lookup finds it deleted.
public struct QueueIndex: Sendable {
    public typealias Lookup = (_ key: Bytes) -> KeyEntry?

    private struct Place: Sendable {
        let key: Bytes
        let created: UInt64

        func entry(in store: Lookup) -> KeyEntry? { store(key).flatMap { $0.created == created ? $0 : nil } }
    }

    /// The revision from which it was built.
    public private(set) var revision: UInt64 = 0
    /// Invariant: `places` has every key of the queue that was created before this revision.
    private var end: UInt64 = 0
    private var places: ArraySlice<Place> = []
    /// Those of `places` that are no contenders.
    private var obstacles: ArraySlice<Place> = []
    @_spi(Sabotage) public var sabotage: Sabotage?

    public init() {}

    /// Indexes the oldest `capacity` of `keys`, which are all keys under `prefix` at `revision`, in byte order.
    public init(_ keys: [KeyEntry], under prefix: Bytes, at revision: UInt64, capacity: Int = 16_384) {
        let sorted = keys.indices.sorted { (keys[$0].created, $0) < (keys[$1].created, $1) }
        self.revision = revision
        end = sorted.count > capacity ? keys[sorted[capacity]].created : revision + 1
        for entry in sorted.prefix(capacity).lazy.map({ keys[$0] }) {
            let place = Place(key: entry.key.compacted(), created: entry.created)
            places.append(place)
            if LockContender.isObstacle(entry, under: prefix) { obstacles.append(place) }
        }
    }

    /// The keys that decide the turn of one that was `created` then: the newest indexed key before it, and the oldest such obstacle.
    /// Empty if no key is before it. Nil if only a newer index can tell.
    public mutating func keys(before created: UInt64, in store: Lookup) -> [KeyEntry]? {
        var low = places.startIndex
        var high = places.endIndex
        while low < high {
            let middle = (low + high) / 2
            if places[middle].created < created { low = middle + 1 } else { high = middle }
        }
        let previous = places[..<low].lastIndex { $0.entry(in: store) != nil }
        let entry = previous.flatMap { places[$0].entry(in: store) }
        places.removeSubrange((previous.map { $0 + 1 } ?? places.startIndex)..<low)
        guard let entry else { return created <= end || sabotage == .lockIndexOutdated ? [] : nil }
        guard let obstacle = Self.oldest(of: &obstacles, in: store), obstacle.created < created else { return [entry] }
        return [obstacle, entry]
    }

    /// The lock's holder. Nil if only a newer index can tell.
    public mutating func oldest(in store: Lookup) -> KeyEntry? { Self.oldest(of: &places, in: store) }

    private static func oldest(of places: inout ArraySlice<Place>, in store: Lookup) -> KeyEntry? {
        places = places.drop { $0.entry(in: store) == nil }
        return places.first?.entry(in: store)
    }
}
