public import Base

/// Paces large requests, so that their bytes wait in the clients and not in this member.
///
/// A request announces its length and waits until the ledger's `uploads` account has room for it. Without that, hundreds of half-received
/// requests fill the inbound buffer, and none of them completes.
public final class Uploads<Request> {
    public final class Ticket {
        public enum State: Sendable {
            case waiting
            /// It may be received, and counts in the ledger.
            case granted
            /// It may be received, and does not count.
            case unpaced
            case refused
        }

        public let request: Request
        public fileprivate(set) var state = State.waiting
        fileprivate let bytes: Int
        fileprivate var receivedBytes = 0
        fileprivate var since: Instant
        fileprivate var handle: FairQueue<Ticket>.Handle?
        fileprivate var hasArrived: Bool { receivedBytes >= bytes }

        fileprivate init(_ request: Request, bytes: Int, at now: Instant) { (self.request, self.bytes, since) = (request, bytes, now) }
    }

    /// A slow sender delays others for no longer than this. A request that has arrived counts for up to `longestWait`.
    static var longestTransfer: Interval { .seconds(1) }
    static var longestWait: Interval { .seconds(5) }

    /// True when `advance` has nothing to do. Stored, because it is read in every turn.
    public private(set) var isIdle = true
    private let ledger: Ledger
    private var waiting = FairQueue<Ticket>()
    private var granted: [Ticket] = []
    private var nextSweep = Instant.zero

    public init(ledger: Ledger) { self.ledger = ledger }

    /// The ticket is granted at once, or waits until `advance` returns it.
    public func begin(_ request: Request, bytes: Int, for flow: Flow, at now: Instant) -> Ticket {
        let ticket = Ticket(request, bytes: bytes, at: now)
        if waiting.isEmpty, fits(ticket) { grant(ticket, at: now) } else { ticket.handle = waiting.append(ticket, for: flow) }
        isIdle = false
        return ticket
    }

    /// Notes that `bytes` more have arrived. False: refuse the request, before the inbound buffer fills and connections are evicted.
    public func receive(_ bytes: Int, of ticket: Ticket) -> Bool {
        ticket.receivedBytes += bytes
        if ticket.hasArrived {
            if ticket.state == .waiting { end(ticket) }
            return true
        }
        return ticket.state == .granted || admitsUnpaced()
    }

    /// The same for a request of a peer, which does not wait. `holding`: the inbound bytes of its connection's other requests.
    public func admitsFromPeer(holding: Int) -> Bool { holding <= ledger.limit(.inbound) / 8 || admitsUnpaced() }

    private func admitsUnpaced() -> Bool {
        if ledger.used(.inbound) <= ledger.limit(.inbound) / 3 * 2 { return true }
        ledger.countRefusal(.uploads)
        return false
    }

    /// The request is answered or cancelled.
    public func end(_ ticket: Ticket) {
        if let handle = ticket.handle.take() { waiting.remove(handle) }
        if ticket.state == .granted {
            granted.removeAll { $0 === ticket }
            ledger.add(.uploads, -ticket.bytes)
        }
        ticket.state = .unpaced
    }

    /// Returns the tickets whose wait is over. Call it after `end`, and a few times a second.
    public func advance(to now: Instant) -> [Ticket] {
        var ready = now >= nextSweep ? sweep(at: now) : []
        while waiting.first.map(fits) == true, let next = waiting.popFirst() {
            grant(next, at: now)
            ready.append(next)
        }
        isIdle = granted.isEmpty
        return ready
    }

    /// Ends grants that have lapsed, and returns the tickets that have waited too long.
    private func sweep(at now: Instant) -> [Ticket] {
        nextSweep = now + .milliseconds(200)
        let overdue = waiting.removeAll { now >= $0.since + Self.longestWait }
        // Clients that announce requests and do not send them must not get others refused.
        let isOverloaded = granted.reduce(0) { $0 + $1.receivedBytes } > ledger.used(.uploads) / 2
        for ticket in overdue {
            ticket.state = isOverloaded ? .refused : .unpaced
            if isOverloaded { ledger.countRefusal(.uploads) }
        }
        for ticket in granted where now >= ticket.since + (ticket.hasArrived ? Self.longestWait : Self.longestTransfer) { end(ticket) }
        return overdue
    }

    private func fits(_ ticket: Ticket) -> Bool { granted.isEmpty || ledger.used(.uploads) + ticket.bytes <= ledger.limit(.uploads) }

    private func grant(_ ticket: Ticket, at now: Instant) {
        (ticket.state, ticket.since) = (.granted, now)
        granted.append(ticket)
        ledger.add(.uploads, ticket.bytes)
    }
}
