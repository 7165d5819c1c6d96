public import Base

/// When this member applied its entries, by its wall clock. The log's own time cannot tell: it skips idle periods and outages.
/// It is kept in memory only.
public struct AppliedTimes: Sendable {
    struct Mark: Sendable {
        var index: Index
        var revision: UInt64
        var wallMs: UInt64
    }

    /// Of the entries that are applied within one such period of the clock, the last is remembered.
    static let resolutionMs: UInt64 = 10

    private let capacity: Int
    /// Ascending in index and time.
    private var marks: [Mark] = []

    /// The default takes 3 MiB, and spans a day of uninterrupted writes.
    public init(capacity: Int = 1 << 17) { self.capacity = capacity }

    /// After each turn, unless the member is still replaying its log.
    public mutating func note(applied index: Index, revision: UInt64, wallMs: UInt64) {
        guard index > marks.last?.index ?? 0 else { return }
        // This also drops what a clock that was set back has put in the future.
        while let last = marks.last, last.wallMs / Self.resolutionMs >= wallMs / Self.resolutionMs { marks.removeLast() }
        if marks.count >= capacity { thin() }
        marks.append(Mark(index: index, revision: revision, wallMs: wallMs))
    }

    /// The store's revision at that time; nil if that is before all that is remembered.
    public func revision(at wallMs: UInt64) -> UInt64? { mark(before: count { $0.wallMs <= wallMs })?.revision }

    /// By when the entry had been applied.
    func wallMs(of index: Index) -> UInt64? {
        let place = count { $0.index < index }
        return place < marks.count ? marks[place].wallMs : nil
    }

    func marks(after: Index, through: Index) -> ArraySlice<Mark> { marks[count { $0.index <= after }..<count { $0.index <= through }] }

    private func mark(before place: Int) -> Mark? { place > 0 ? marks[place - 1] : nil }

    private func count(while isEarly: (Mark) -> Bool) -> Int {
        var (low, high) = (0, marks.count)
        while low < high {
            let middle = (low + high) / 2
            if isEarly(marks[middle]) { low = middle + 1 } else { high = middle }
        }
        return low
    }

    /// All but the newest eighth keep one mark for each second. If that frees too little, the oldest go.
    private mutating func thin() {
        let recent = marks.count - capacity / 8
        let kept = marks.indices.filter { $0 >= recent || marks[$0].wallMs / 1_000 != marks[$0 + 1].wallMs / 1_000 }
        marks = kept.suffix(capacity / 8 * 7).map { marks[$0] }
    }
}
