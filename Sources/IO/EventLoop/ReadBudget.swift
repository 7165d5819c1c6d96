import Base

/// Bounds how long one turn of a loop reads from sockets, so that a burst on many connections at once becomes several turns:
/// timers, the disk's outcomes and the answers to what was read have theirs in between. Who had to wait comes before all that
/// came later, so that nobody waits for ever.
///
/// The kernel reports a socket in every turn until all was read from it: a connection that waits is only passed over.
struct ReadBudget {
    /// From the first read of a turn on, by the clock.
    static let perTurn = Interval.milliseconds(2)

    /// Extra time in each turn for the first reads of new connections. A member that connects is not known as one before it has
    /// greeted, and would time out behind a thousand busy clients.
    static let forNewConnections = Interval.milliseconds(1)
    /// A connection is new for so many reads and bytes at most: enough for the handshakes of TLS and HTTP/2, and a greeting.
    static let earlyReads = 8
    static let earlyBytes = 8 << 10

    /// What a connection holds while it waits.
    struct Place {
        /// The turn in which it was first passed over.
        var since: UInt64
        /// And last: who is not reported in a turn has nothing to read any more, and its place is void.
        var asked: UInt64
    }

    /// How many have a place since one turn.
    private struct Group {
        var since: UInt64
        var count: Int
    }

    private var turn: UInt64 = 1
    private var end: Instant?
    private var spentOnEarlyReads = Interval.zero
    /// Passed over in the last turn, and not asked in this one yet.
    private var before: [Group] = []
    /// Passed over in this turn.
    private var waiting: [Group] = []

    /// Whether a connection that the kernel reports may be read now; otherwise it keeps a place, and is reported in the next turn.
    mutating func allows(_ place: inout Place?, now: Instant) -> Bool {
        leave(&place, stays: true)
        let since = place?.since ?? turn
        guard end.map({ now < $0 }) ?? true, !before.contains(where: { $0.since < since }), !waiting.contains(where: { $0.since < since })
        else {
            place = Place(since: since, asked: turn)
            Self.add(1, since, to: &waiting)
            return false
        }
        place = nil
        // Only now: to pass over thousands who came later may take longer than this by itself.
        if end == nil { end = now + Self.perTurn }
        return true
    }

    /// Whether a new connection may be read before those that wait.
    mutating func allowsEarlyRead(_ place: inout Place?) -> Bool {
        guard spentOnEarlyReads < Self.forNewConnections else { return false }
        leave(&place)
        return true
    }

    mutating func countEarlyRead(_ time: Interval) { spentOnEarlyReads = spentOnEarlyReads + time }

    /// How many connections have a place.
    var count: Int { before.reduce(0) { $0 + $1.count } + waiting.reduce(0) { $0 + $1.count } }

    /// Between two turns: gives a connection a place behind all that wait.
    mutating func keep(_ place: inout Place?) {
        leave(&place)
        place = Place(since: turn - 1, asked: turn - 1)
        Self.add(1, turn - 1, to: &before)
    }

    /// Whether a connection still has its place in the queue: it asked to read in this turn or the last.
    func holds(_ place: Place?) -> Bool { place.map { $0.asked + 1 >= turn } ?? false }

    /// A connection is closed, or not to be read for now.
    mutating func leave(_ place: inout Place?) { leave(&place, stays: false) }

    private mutating func leave(_ place: inout Place?, stays: Bool) {
        guard let held = place else { return }
        if held.asked == turn {
            Self.add(-1, held.since, to: &waiting)
        } else if held.asked == turn - 1 {
            Self.add(-1, held.since, to: &before)
        } else {
            place = nil
        }
        if !stays { place = nil }
    }

    mutating func endTurn() {
        turn += 1
        (end, spentOnEarlyReads) = (nil, .zero)
        swap(&before, &waiting)
        waiting.removeAll(keepingCapacity: true)
    }

    private static func add(_ count: Int, _ since: UInt64, to groups: inout [Group]) {
        if let found = groups.firstIndex(where: { $0.since == since }) {
            groups[found].count += count
            if groups[found].count == 0 { groups.remove(at: found) }
        } else {
            groups.append(Group(since: since, count: count))
        }
    }
}
