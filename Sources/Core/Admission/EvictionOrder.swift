import Base

/// Which connections give way, first to last.
enum EvictionOrder {
    private static let recently = Interval.seconds(5)

    /// Peers, watchers, lock waiters and requests in progress never give way to a new connection.
    static func givesWay(_ seat: Seat) -> Bool {
        seat.state == .regular && seat.peer == nil && seat.occupant?.activity != .busy && !seat.table.ledger.isPinned(seat.flow)
    }

    /// The host with the most such connections pays: idle ones before listening ones, and the longest silent first.
    static func forPlace(_ seats: [Seat]) -> [Seat] {
        seats.filter(givesWay).largestGroup(by: \.flow.tenant)
            .map { (key: ($0.occupant?.activity == .listening ? 1 : 0, $0.heardAt, $0.flow.connection), seat: $0) }
            .sorted { $0.key < $1.key }.map(\.seat)
    }

    /// When the store needs the memory of connections: idle ones, then listening ones, then watchers and lock waiters. Within each
    /// kind the newest go first. Connections that were just heard go last, since a probe or a request may be on its way. Peers and
    /// requests in progress stay.
    static func forMemory(_ seats: [Seat], at now: Instant) -> [Seat] {
        seats.compactMap { seat -> (key: (Int, UInt64), seat: Seat)? in
            let isPinned = seat.state == .regular && seat.peer == nil && seat.table.ledger.isPinned(seat.flow)
            guard isPinned || givesWay(seat) else { return nil }
            if !isPinned, now < seat.heardAt + recently { return ((3, seat.heardAt.nanoseconds), seat) }
            let rank = isPinned ? 2 : seat.occupant?.activity == .listening ? 1 : 0
            return ((rank, .max - seat.flow.connection), seat)
        }.sorted { $0.key < $1.key }.map(\.seat)
    }

    /// `spares` is oldest first.
    static func amongSpares(_ spares: [Seat]) -> Seat? { spares.largestGroup(by: \.flow.tenant).first }

    /// Within a rank, the largest holder goes first.
    static func forBytes(_ account: Ledger.Account, _ seats: [Seat], at now: Instant) -> [Seat] {
        seats.filter { $0.state != .evicted && $0.held(account).bytes > 0 }
            .map { (key: (Rank(of: $0, in: account, at: now), -$0.held(account).bytes), seat: $0) }
            .sorted { $0.key < $1.key }.map(\.seat)
    }

    /// By size alone, many small squatters would make one large request or response pay.
    private enum Rank: Comparable {
        case stranger
        /// It has read nothing of its responses for over a second.
        case stalled
        /// It has held more than a few bytes for over a second.
        case slow
        case ordinary
        /// A watcher or lock waiter that holds few bytes.
        case pinned
        case peer

        init(of seat: Seat, in account: Ledger.Account, at now: Instant) {
            let held = seat.held(account)
            let holdsMuch = held.bytes > Seat.fewBytes
            if seat.peer != nil {
                self = .peer
            } else if !holdsMuch, seat.table.ledger.isPinned(seat.flow) {
                self = .pinned
            } else if seat.isStranger {
                self = .stranger
            } else if holdsMuch, now > held.since + .seconds(1) {
                self = account == .outbound && now > seat.readAt + .seconds(1) ? .stalled : .slow
            } else {
                self = .ordinary
            }
        }
    }
}
