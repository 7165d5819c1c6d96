extension Collection {
    /// The elements that share the most frequent key, in their order. When a full table must drop a connection, the host with the most
    /// connections pays.
    @inlinable
    public func largestGroup<Key: Hashable>(by key: (Element) -> Key) -> [Element] {
        var counts: [Key: Int] = [:]
        var largest: (key: Key, count: Int)?
        for element in self {
            let key = key(element)
            counts[key, default: 0] += 1
            if let count = counts[key], count > largest?.count ?? 0 { largest = (key, count) }
        }
        return filter { key($0) == largest?.key }
    }
}
