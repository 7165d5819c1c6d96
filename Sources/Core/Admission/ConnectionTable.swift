public import Base

/// All connections that a member has accepted, of every protocol. Evicts some, in `EvictionOrder`, when places or bytes run out.
public final class ConnectionTable {
    /// Connections beyond the limit. A new connection may be a peer's or a probe, which shows only once it has spoken.
    static let spareSeats = 32
    /// Evicted connections that may keep their descriptors for a goodbye.
    static let mostLeaving = 32
    /// A peer needs one, and its earlier ones may not have timed out. Without TLS anybody can claim to be a peer.
    static let seatsPerPeer = 4

    public let ledger: Ledger
    private var seats: [Seat] = []
    private var spares: [Seat] = []
    private var peerSeats: [UInt64: Int] = [:]
    /// A search walks all seats, so it finds several to evict. The next one is last.
    private var candidates: [(seat: Seat, heardAt: Instant)] = []
    private var nextSearch = Instant.zero
    /// By account: its net growth beyond the limit since the last search.
    private var growth = [Int](repeating: 0, count: Ledger.Account.allCases.count)

    public init(ledger: Ledger) { self.ledger = ledger }

    /// Includes spare and evicted connections, which the ledger does not count.
    public var count: Int { seats.count }

    /// Seats a new connection; set the seat's `occupant` at once. At the limit it replaces an idle connection, or else gets a spare seat.
    public func admit(_ flow: Flow, at now: Instant) -> Seat {
        let seat = Seat(flow, makeRoom(at: now) ? .regular : .spare, in: self, at: now)
        if seat.state == .spare {
            if spares.count >= Self.spareSeats, let first = EvictionOrder.amongSpares(spares) {
                ledger.countRefusal(.connections)
                evictForNewcomer(first)
            }
            spares.append(seat)
        } else {
            ledger.add(.connections, 1)
        }
        seat.index = seats.count
        seats.append(seat)
        return seat
    }

    @usableFromInline
    func promote(_ seat: Seat, at now: Instant) -> Bool {
        if makeRoom(at: now) { move(seat, to: .regular) } else { ledger.countRefusal(.connections) }
        return seat.state == .regular
    }

    func claim(_ seat: Seat, asPeer id: UInt64) -> Bool {
        guard seat.peer == nil, seat.state != .left, peerSeats[id, default: 0] < Self.seatsPerPeer else { return false }
        seat.peer = id
        peerSeats[id, default: 0] += 1
        if seat.state == .spare { move(seat, to: .regular) }
        return true
    }

    func remove(_ seat: Seat) {
        guard seat.state != .left else { return }
        seat.hold(inbound: -seat.inboundBytes, at: seat.heardAt)
        seat.hold(outbound: -seat.outboundBytes, at: seat.heardAt)
        move(seat, to: .left)
        if let id = seat.peer { peerSeats[id] = peerSeats[id].flatMap { $0 > 1 ? $0 - 1 : nil } }
        seats[seats.count - 1].index = seat.index
        seats.swapAt(seat.index, seats.count - 1)
        seats.removeLast()
        if seats.isEmpty { candidates = [] }
        seat.occupant = nil
    }

    private func move(_ seat: Seat, to state: Seat.State) {
        if seat.state == .spare { spares.removeAll { $0 === seat } }
        ledger.add(.connections, (state == .regular ? 1 : 0) - (seat.state == .regular ? 1 : 0))
        seat.state = state
    }

    // MARK: Places

    private func makeRoom(at now: Instant) -> Bool {
        if ledger.used(.connections) < ledger.limit(.connections) || evictCandidate() { return true }
        guard now >= nextSearch else { return false }
        candidates = EvictionOrder.forPlace(seats).prefix(max(32, seats.count / 64)).reversed().map { ($0, $0.heardAt) }
        // Searches that find little must not take the loop's time: this pause is about ten times their cost.
        if candidates.count < 32 { nextSearch = now + .milliseconds(UInt64(seats.count / 200)) }
        return evictCandidate()
    }

    private func evictCandidate() -> Bool {
        while let (seat, heardAt) = candidates.popLast() {
            guard seat.heardAt == heardAt, EvictionOrder.givesWay(seat) else { continue }
            evictForNewcomer(seat)
            return true
        }
        return false
    }

    private func evictForNewcomer(_ seat: Seat) {
        evict(seat, because: "other clients need the slot: the limit is \(ledger.limit(.connections)) connections")
    }

    private func evict(_ seat: Seat, because reason: String) {
        move(seat, to: .evicted)
        seat.occupant?.evict(because: reason, isUrgent: leavingCount > Self.mostLeaving)
    }

    private var leavingCount: Int { seats.count - spares.count - ledger.used(.connections) }

    /// Sets the limits from a measurement. Closes connections beyond the guaranteed number if the store has grown into their memory.
    public func fit(into memory: MemoryUse, at now: Instant) {
        let excess = memory.excess(beside: ledger) / ledger.bytesPerConnection - leavingCount
        let count = min(excess, ledger.used(.connections) - ledger.guaranteedConnections)
        ledger.fit(into: memory)
        guard count > 0 else { return }
        for seat in EvictionOrder.forMemory(seats, at: now).prefix(count) where seat.state == .regular {
            ledger.countRefusal(.connections)
            evict(seat, because: "this member is short of memory: use another member, or raise --memory")
        }
    }

    // MARK: Bytes

    @inlinable
    func add(_ account: Ledger.Account, _ more: Int, at now: Instant) {
        ledger.add(account, more)
        if ledger.used(account) - min(more, 0) > ledger.limit(account) { didChangeOverLimit(account, by: more, at: now) }
    }

    /// A total that hovers at its limit must not cause a search for each request, so it may exceed the limit by a 32nd.
    @usableFromInline
    func didChangeOverLimit(_ account: Ledger.Account, by more: Int, at now: Instant) {
        let (total, limit) = (ledger.used(account), ledger.limit(account))
        growth[account.index] = max(0, growth[account.index] + more)
        guard more > 0, growth[account.index] > limit / 32 else { return }
        growth[account.index] = 0
        var left = seats.reduce(total) { $1.state == .evicted ? $0 - $1.held(account).bytes : $0 }
        guard left > limit else { return }
        let what = account == .inbound ? "bytes of unfinished requests are held" : "bytes of responses are unread"
        for seat in EvictionOrder.forBytes(account, seats, at: now) where left > limit && seat.state != .left {
            let bytes = seat.held(account).bytes
            left -= bytes
            move(seat, to: .evicted)
            ledger.countRefusal(account)
            seat.occupant?.evict(because: "\(total) \(what), \(bytes) of them on this connection", isUrgent: true)
        }
    }
}
