import Base

/// Keeps the log short while nobody is elected: the first campaign is told as it happens, then a line each time that twice as
/// long has passed, at least once a minute.
struct LeaderlessLog {
    private var since: Instant?
    private var nextLine = Instant.never

    static let firstPause = Interval.seconds(2)
    static let longestPause = Interval.seconds(60)

    enum Line: Equatable {
        case first
        /// Nobody has led for so long.
        case still(Interval)
    }

    /// Whether a campaign is one of many, of which nothing new is to be told.
    private(set) var isRepetition = false

    /// This member asks for pre-votes. The line that it deserves.
    mutating func campaigns(at now: Instant) -> Line? {
        guard let since else {
            since = now
            nextLine = now + Self.firstPause
            return .first
        }
        isRepetition = true
        guard now >= nextLine else { return nil }
        nextLine = now + min(now - since, Self.longestPause)
        return .still(now - since)
    }

    mutating func foundLeader() { self = LeaderlessLog() }
}
