public import Base

/// What a leader reports to operators about its followers' clocks and lag. No rule of consensus reads it.
extension Raft {
    private static let clockReportInterval = Interval.milliseconds(500)
    /// Keeps the difference of any two offsets within `Int64`.
    private static let largestOffsetMs: Int64 = 1 << 60

    mutating func readClocks() -> ClockReading {
        following.clocksDueAt = now + Self.clockReportInterval
        return ClockReading(wallMs: wallMs, logMs: clock.ms)
    }

    mutating func note(_ reading: ClockReading, of place: Int) {
        let offsetMs = Int64(truncatingIfNeeded: reading.wallMs &- wallMs)
        peers[place].clocks = (min(max(offsetMs, -Self.largestOffsetMs), Self.largestOffsetMs), reading.logMs)
    }

    /// Each member's wall clock minus the median of all. Empty unless this member leads.
    public var clockOffsets: [(member: MemberID, offsetMs: Int64)] {
        guard role == .leader else { return [] }
        var offsets: [(member: MemberID, offsetMs: Int64)] = [(id, 0)]
        for place in peers.indices where isInContact(place) && peers[place].farewell == nil {
            if let clocks = peers[place].clocks { offsets.append((peers[place].id, clocks.offsetMs)) }
        }
        let sorted = offsets.map(\.offsetMs).sorted()
        // An even count has two middle values. The one nearer to the leader's clock is taken.
        let low = sorted[(sorted.count - 1) / 2]
        let high = sorted[sorted.count / 2]
        let median = abs(low) <= abs(high) ? low : high
        return offsets.map { ($0.member, $0.offsetMs - median) }
    }

    /// The age of the oldest committed entry that a member lacks. Nil unless this member leads and has heard from it.
    public func lag(of member: MemberID) -> Interval? {
        guard role == .leader else { return nil }
        guard let place = peer(member) else { return member == id ? .zero : nil }
        let match = peers[place].match
        guard match < commitIndex else { return .zero }
        // The member's newest entry is at least as old as the one after it.
        let timeMs = match > 0 && tail.holds(match.next) ? tail[match.next].timeMs : peers[place].clocks?.logMs ?? 0
        return timeMs > 0 ? clock.age(of: timeMs, at: now) : nil
    }
}
