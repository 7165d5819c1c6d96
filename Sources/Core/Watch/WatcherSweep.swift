import Base

/// Visits every watcher once, a slice in each turn.
struct WatcherSweep: Sendable {
    private static let pagesPerSlice = 16

    private var startsAt = Instant.never
    private var nextPage: Int?

    var isRunning: Bool { nextPage != nil }
    var deadline: Instant { startsAt }

    /// A sweep that is running is followed by another.
    mutating func schedule(by instant: Instant) { startsAt = min(startsAt, instant) }

    mutating func cancel() { self = WatcherSweep() }

    mutating func nextSlice(of table: WatcherTable, now: Instant) -> [WatchID] {
        if nextPage == nil, now >= startsAt {
            nextPage = 0
            startsAt = .never
        }
        guard let first = nextPage else { return [] }
        let end = min(first + Self.pagesPerSlice, table.pageCount)
        nextPage = end < table.pageCount ? end : nil
        return (first..<end).flatMap(table.ids)
    }
}
