public import Base

/// Decides which request uses a resource next (docs/operate/overload.md). A request starts at once if its lane has room, waits in the
/// lane's `FairQueue` if not, and is refused only when that queue is full.
public struct Scheduler: Sendable {
    /// A session as a caller names it. It may turn out to be another user's.
    public struct Session: Hashable, Sendable {
        let id: UInt64
        let caller: Caller

        public init(_ id: UInt64, of caller: Caller) { (self.id, self.caller) = (id, caller) }
    }

    /// A request that waits.
    public struct Ticket: Sendable {
        public let id: RequestID
        public fileprivate(set) var flow: Flow
        let session: Session?
        let bytes: Int
        let isForwarded: Bool
        public let since: Instant

        public init(_ id: RequestID, flow: Flow, session: Session? = nil, bytes: Int = 0, isForwarded: Bool = false, since: Instant) {
            (self.id, self.flow, self.session, self.bytes, self.since) = (id, flow, session, bytes, since)
            self.isForwarded = isForwarded
        }
    }

    /// Where a ticket waits.
    public struct Place: Sendable {
        fileprivate let lane: Lane
        fileprivate let handle: FairQueue<Ticket>.Handle
    }

    private struct State {
        let limits: Lane.Limits
        var queue: FairQueue<Ticket>
        var used = 0
        /// Tickets of this member's clients, and those that followers have admitted already. Neither kind crowds out the other.
        var local = (count: 0, bytes: 0)
        var forwarded = (count: 0, bytes: 0)
        /// The writes of a session keep their order: all wait in the flow that brought the first.
        var sessions: [Session: (flow: Flow, count: Int)] = [:]
        var counts = AdmissionStatistics.Counts()

        mutating func count(_ ticket: Ticket, _ sign: Int) {
            if ticket.isForwarded {
                forwarded = (forwarded.count + sign, forwarded.bytes + sign * ticket.bytes)
            } else {
                local = (local.count + sign, local.bytes + sign * ticket.bytes)
            }
        }
    }

    /// The reserve of a full queue is for small requests of clients that have few waiting.
    private static let smallBytes = 64 << 10
    private static let fewWaiting = 16
    /// A leader lets all requests wait that this many followers can have in flight.
    private static let followers = 4

    private var lanes: [State]
    /// Tickets in all lanes.
    public private(set) var waiting = 0

    public init(limits: (Lane) -> Lane.Limits) {
        lanes = Lane.allCases.map(limits).map { State(limits: $0, queue: FairQueue(quantum: $0.quantum)) }
    }

    private subscript(lane: Lane) -> State {
        _read { yield lanes[lane.rawValue] }
        _modify { yield &lanes[lane.rawValue] }
    }

    public var statistics: AdmissionStatistics {
        var all = AdmissionStatistics()
        for lane in Lane.allCases {
            all[lane.requestClass].depth += self[lane].queue.count
            all[lane.requestClass].delayed += self[lane].counts.delayed
            all[lane.requestClass].add(wait: self[lane].counts.waited)
            all[lane.requestClass].refusals += self[lane].counts.refusals
        }
        return all
    }

    // MARK: Capacity

    /// What may start without waiting. A lane with waiting requests has no room, so nobody overtakes them.
    public func room(in lane: Lane) -> Int { waiting == 0 || lanes[lane.rawValue].queue.isEmpty ? unused(in: lane) : 0 }
    public func used(in lane: Lane) -> Int { lanes[lane.rawValue].used }

    /// `flow`: of the ticket, for a request that has waited.
    public mutating func take(_ cost: Int, in lane: Lane, for flow: Flow? = nil) {
        self[lane].used += cost
        if let flow { self[lane].queue.charge(cost, to: flow) }
    }

    public mutating func release(_ cost: Int, in lane: Lane) { self[lane].used -= cost }

    /// For lanes whose use is measured in each turn instead of being released.
    public mutating func setUsed(_ used: Int, in lane: Lane) { self[lane].used = used }

    private func unused(in lane: Lane) -> Int { lanes[lane.rawValue].limits.capacity - used(in: lane) }

    // MARK: Waiting

    /// Whether `next` has a ticket in some lane.
    public var hasNext: Bool { waiting > 0 && Lane.allCases.contains { !self[$0].queue.isEmpty && unused(in: $0) > 0 } }

    public func holds(_ session: Session, in lane: Lane) -> Bool { self[lane].sessions[session] != nil }

    /// Returns nil when the request is refused.
    public mutating func enqueue(_ ticket: Ticket, in lane: Lane) -> Place? {
        var ticket = ticket
        if let session = ticket.session, let earlier = self[lane].sessions[session] { ticket.flow = earlier.flow }
        guard mayWait(ticket, in: lane) else {
            self[lane].counts.refusals += 1
            return nil
        }
        if let session = ticket.session { self[lane].sessions[session, default: (ticket.flow, 0)].count += 1 }
        self[lane].count(ticket, 1)
        waiting += 1
        return Place(lane: lane, handle: self[lane].queue.append(ticket, for: ticket.flow))
    }

    /// The ticket whose turn it is, if the lane has capacity left. The caller then reports its cost with `take`.
    public mutating func next(in lane: Lane, now: Instant) -> Ticket? {
        guard unused(in: lane) > 0, let ticket = self[lane].queue.popFirst(cost: 0) else { return nil }
        endWait(of: ticket, in: lane, now: now)
        return ticket
    }

    /// Returns false if the ticket no longer waits there.
    public mutating func remove(at place: Place, now: Instant) -> Bool {
        guard let ticket = self[place.lane].queue.remove(place.handle) else { return false }
        endWait(of: ticket, in: place.lane, now: now)
        return true
    }

    public mutating func removeAll(now: Instant, where isRemoved: (RequestID) -> Bool) -> [RequestID] {
        Lane.allCases.flatMap { lane in
            let tickets = self[lane].queue.removeAll { isRemoved($0.id) }
            for ticket in tickets { endWait(of: ticket, in: lane, now: now) }
            return tickets.map(\.id)
        }
    }

    /// One client cannot keep the others out of a queue: it grows by a quarter for other connections, and by half for other tenants.
    private func mayWait(_ ticket: Ticket, in lane: Lane) -> Bool {
        let (count, bytes) = ticket.isForwarded ? self[lane].forwarded : self[lane].local
        let most = self[lane].limits.mostWaiting * (ticket.isForwarded ? Self.followers : 1)
        func isBelow(quarters: Int) -> Bool { 4 * count < quarters * most && 4 * bytes < quarters * self[lane].limits.mostWaitingBytes }
        if isBelow(quarters: 4) { return true }
        guard ticket.bytes <= Self.smallBytes else { return false }
        return isBelow(quarters: 5) && self[lane].queue.count(of: ticket.flow) < Self.fewWaiting
            || isBelow(quarters: 6) && self[lane].queue.count(ofTenant: ticket.flow.tenant) < max(Self.fewWaiting, most / 100)
    }

    private mutating func endWait(of ticket: Ticket, in lane: Lane, now: Instant) {
        waiting -= 1
        self[lane].count(ticket, -1)
        self[lane].counts.delayed += 1
        self[lane].counts.add(wait: now - ticket.since)
        guard let session = ticket.session, let (flow, count) = self[lane].sessions[session] else { return }
        self[lane].sessions[session] = count > 1 ? (flow, count - 1) : nil
    }
}
