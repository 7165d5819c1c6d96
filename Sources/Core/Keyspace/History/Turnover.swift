import Base

/// The creations and deletions in one piece of the history. It is derived from the changes, and is in no snapshot.
struct Turnover: Sendable {
    /// Names a change in a chunk: 1 + its offset / 8. 0: none.
    typealias Link = UInt16

    /// The newest one. Each links to the one before it, so counting never looks at an update.
    private(set) var last: Link = 0
    /// How many there are in this piece and all earlier ones.
    private(set) var total = 0
    /// Offsets of the lowest and the highest key, if the piece holds only deletions of one revision.
    private(set) var massDeletion: (lowest: Int, highest: Int)?

    init(after previous: Turnover?) { total = previous?.total ?? 0 }

    /// Takes in a change that was just written.
    @inline(__always)
    mutating func note(_ head: PastChange.Head, at offset: Int, in chunk: HistoryChunk) {
        if head.flags.contains(.deletes) { noteDeletion(by: head.revision, at: offset, in: chunk) } else { massDeletion = nil }
        guard head.flags.contains(.existed) == head.flags.contains(.deletes) else { return }
        last = Link(1 + offset / 8)
        total += 1
    }

    private mutating func noteDeletion(by revision: UInt64, at offset: Int, in chunk: HistoryChunk) {
        guard offset > 0 else { return massDeletion = (0, 0) }
        guard let (lowest, highest) = massDeletion, chunk.head(at: 0).revision == revision else { return massDeletion = nil }
        func order(_ other: Int) -> Int { chunk.withKey(at: offset) { key in chunk.withKey(at: other) { Bytes.order(key, $0) } } }
        if order(highest) > 0 { massDeletion = (lowest, offset) } else if order(lowest) < 0 { massDeletion = (offset, highest) }
    }
}

extension History {
    /// The pieces that hold the changes after a revision.
    func pieceIndices(after revision: UInt64) -> Range<Int> {
        max(first, pieces.partitionPoint { $0.revision > revision })..<pieces.count
    }

    /// How many creations and deletions followed a revision, leaving out those in the first piece. O(log pieces).
    func leastTurnover(after revision: UInt64) -> Int {
        pieceIndices(after: revision).first.map { pieces[pieces.count - 1].turnover.total - pieces[$0].turnover.total } ?? 0
    }

    /// Creations minus deletions among `keys` after a revision. Takes pieces off `unread` until `budget` is overdrawn.
    func netCreations(in keys: KeyRange, after revision: UInt64, _ unread: inout Range<Int>, _ budget: inout Int) -> Int {
        var net = 0
        while budget >= 0, let index = unread.popFirst() {
            var link = pieces[index].turnover.last
            guard link != 0 else { continue }
            let chunk = pieces[index].chunk
            while link != 0 {
                let offset = Int(link - 1) * 8
                let head = chunk.head(at: offset)
                guard head.revision > revision else { break }
                if chunk.withKey(at: offset, { keys.contains($0) }) { net += head.flags.contains(.deletes) ? -1 : 1 }
                budget -= 1 + Int(head.keyLength) / Keyspace.bytesPerWork
                link = head.earlierTurnover
            }
        }
        return net
    }
}
