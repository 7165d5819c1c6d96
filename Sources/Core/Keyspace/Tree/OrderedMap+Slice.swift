import Base

extension OrderedMap {
    /// A map of only the records from `start` on and before `end` (nil: to the last). It shares the nodes that are wholly inside. O(log n).
    ///
    /// Only for reading: the nodes at its edges may hold fewer than `Node.least`, and its leaves differ in depth.
    func slice(from start: Bytes, before end: Bytes?) -> OrderedMap {
        end.map({ start < $0 }) ?? true ? OrderedMap(root: root.slice(from: start, before: end)) : OrderedMap()
    }
}

extension Node {
    fileprivate func slice(from start: Bytes?, before end: Bytes?) -> Node {
        guard start != nil || end != nil else { return self }
        guard isLeaf else {
            let (first, last) = (start.map { child(for: $0) } ?? 0, end.map { child(for: $0) } ?? count - 1)
            let kept = (first...last).map { children[$0].slice(from: $0 == first ? start : nil, before: $0 == last ? end : nil) }
            return first == last ? kept[0] : Node(children: kept, separators: Array(separators[first..<last]))
        }
        let places = (start.map { locate($0).index } ?? 0)..<(end.map { locate($0).index } ?? count)
        var kept = Records()
        kept.reserveCapacity(places.count)
        for at in places { kept.append(records[at]) }
        return Node(records: kept)
    }
}
