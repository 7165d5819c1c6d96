import Base
import Consensus
import LogFormat

/// Where the intact records of a damaged log are. The log may be as large as the store, so the entries themselves stay on disk.
struct RecordIndex {
    /// Consecutive entries of one term, close together in one segment.
    struct Extent {
        var stretch: Stretch
        let segment: UInt64
        var offsets: Range<Int>
    }

    /// In file order until `sort`.
    private(set) var extents: [Extent] = []

    mutating func add(_ record: EntryRecord, in segment: UInt64, at offsets: Range<Int>, maxBytes: Int) {
        let (index, term) = (record.entry.index, record.entry.term)
        if let last = extents.last, last.segment == segment, last.stretch.term == term, last.stretch.last.next == index,
            offsets.upperBound - last.offsets.lowerBound <= maxBytes || offsets.upperBound == last.offsets.upperBound
        {
            extents[extents.count - 1].stretch.last = index
            extents[extents.count - 1].offsets = last.offsets.lowerBound..<offsets.upperBound
        } else {
            let stretch = Stretch(term: term, first: index, last: index, previousTerm: record.previousTerm)
            extents.append(Extent(stretch: stretch, segment: segment, offsets: offsets))
        }
    }

    /// An entry may have been written twice. Without the extents that add nothing, both first and last entries ascend.
    mutating func sort() {
        let sorted = extents.sorted { ($0.stretch.term, $0.stretch.first) < ($1.stretch.term, $1.stretch.first) }
        extents = []
        for extent in sorted where extent.stretch.end > extents.last?.stretch.end ?? .start { extents.append(extent) }
    }

    func extent(holding position: LogPosition) -> Extent? {
        extents[extents.partition(at: position, by: \.stretch.end)...].first.flatMap { $0.stretch.contains(position) ? $0 : nil }
    }
}
