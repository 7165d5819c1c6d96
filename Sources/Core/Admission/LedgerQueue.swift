public import Base

/// Calls that wait for space in one account of the ledger. Clients take turns, and a release of space wakes the next ones.
///
/// A large request reserves its announced length, so that its bytes wait in the client. Without that, hundreds of half-received requests
/// fill the inbound buffer, and none of them completes. A large response reserves nothing, because its length is unknown when it begins.
///
/// Confined to the member's loop. It is `Sendable` only so that a job of that loop can carry it.
public final class LedgerQueue: @unchecked Sendable {
    public final class Ticket {
        public enum State: Sendable {
            case waiting
            /// The call may proceed, and its reservation counts in the ledger.
            case granted
            /// The call may proceed, and holds no reservation.
            case unpaced
            case refused
        }

        public fileprivate(set) var state = State.waiting
        fileprivate let bytes: Int
        fileprivate var receivedBytes = 0
        /// When the wait or the grant began. Nil: the ticket never expires.
        fileprivate var since: Instant?
        fileprivate var handle: FairQueue<Ticket>.Handle?
        fileprivate var resume: (() -> Void)?

        fileprivate init(bytes: Int, since: Instant?) { (self.bytes, self.since) = (bytes, since) }

        fileprivate var hasArrived: Bool { receivedBytes >= bytes }
        /// A slow sender delays others for a second. A request waits for five, and counts for five once it has arrived.
        fileprivate var deadline: Instant? { since.map { $0 + .seconds(state == .granted && !hasArrived ? 1 : 5) } }
    }

    /// A response takes its space only in a later turn, so waiters resume a few at a time.
    private static let batch = 32

    private let ledger: Ledger
    private let account: Ledger.Account
    private let scheduleWake: (LedgerQueue) -> Void
    private var isWakeScheduled = false
    private var waiting = FairQueue<Ticket>()
    private var granted: [Ticket] = []
    /// Invariant: no ticket expires earlier.
    private var deadline: Instant?

    /// `scheduleWake` must arrange one call of `wake` after the current handler returns: space is released in the middle of other calls.
    public init(for account: Ledger.Account, in ledger: Ledger, scheduleWake: @escaping (LedgerQueue) -> Void) {
        (self.account, self.ledger, self.scheduleWake) = (account, ledger, scheduleWake)
    }

    // MARK: Space

    /// `own`: the caller's part of the account.
    public func hasRoom(beside own: Int = 0) -> Bool { ledger.used(account) - own < max(ledger.limit(account), 1) }

    /// Counts bytes regardless of the limit. A negative amount is released. All changes to the account must come through here.
    public func add(_ bytes: Int) {
        ledger.add(account, bytes)
        if bytes < 0 { scheduleIfNextFits() }
    }

    /// A reservation above the limit is granted alone.
    private func fits(_ bytes: Int) -> Bool { ledger.used(account) == 0 || ledger.used(account) + max(bytes, 1) <= ledger.limit(account) }

    // MARK: Waiting

    /// Calls `resume` once the account is below its limit, however long that takes. A call that holds bytes waits by `LedgerShare`.
    public func wait(for flow: Flow, resume: @escaping () -> Void) -> Ticket { enqueue(Ticket(bytes: 0, since: nil), flow, resume) }

    /// The ticket is granted at once, or `resume` is called when its wait is over.
    public func reserve(_ bytes: Int, for flow: Flow, at now: Instant, resume: @escaping () -> Void) -> Ticket {
        let ticket = Ticket(bytes: bytes, since: now)
        guard waiting.isEmpty, fits(bytes) else { return enqueue(ticket, flow, resume) }
        grant(ticket, at: now)
        return ticket
    }

    /// Notes that `bytes` more of a request have arrived. False: refuse the request; see `Ledger.admitsUnpacedUpload`.
    public func receive(_ bytes: Int, of ticket: Ticket) -> Bool {
        ticket.receivedBytes += bytes
        if ticket.hasArrived, ticket.state == .waiting { end(ticket) }
        return ticket.hasArrived || ticket.state == .granted || ledger.admitsUnpacedUpload()
    }

    /// The call is answered or cancelled. Releases its reservation; `resume` is not called afterwards.
    public func end(_ ticket: Ticket) {
        if let handle = ticket.handle.take() { waiting.remove(handle) }
        if ticket.state == .granted {
            granted.removeAll { $0 === ticket }
            ledger.add(account, -ticket.bytes)
        }
        (ticket.state, ticket.resume) = (.unpaced, nil)
        scheduleIfNextFits()
    }

    /// Resumes the waiters that fit.
    public func wake(at now: Instant) {
        for _ in 0..<Self.batch {
            guard nextFits, let ticket = waiting.popFirst() else { break }
            grant(ticket, at: now)
            ticket.resume.take()?()
        }
        isWakeScheduled = false
        scheduleIfNextFits()
    }

    /// Ends the waits and grants whose deadline has passed. Before the first deadline it costs one comparison.
    public func expire(at now: Instant) {
        guard let first = deadline, now >= first else { return }
        deadline = nil
        func isOverdue(_ ticket: Ticket) -> Bool {
            if let due = ticket.deadline, now >= due { return true }
            noteDeadline(of: ticket)
            return false
        }
        // Clients that announce requests and do not send them must not get others refused.
        let isOverloaded = granted.reduce(0) { $0 + $1.receivedBytes } > ledger.used(account) / 2
        let overdue = waiting.removeAll(where: isOverdue)
        for ticket in overdue {
            ticket.state = isOverloaded ? .refused : .unpaced
            if isOverloaded { ledger.countRefusal(account) }
        }
        granted.filter(isOverdue).forEach(end)
        for ticket in overdue { ticket.resume.take()?() }
        scheduleIfNextFits()
    }

    private var nextFits: Bool { waiting.first.map { fits($0.bytes) } == true }

    private func scheduleIfNextFits() {
        guard !isWakeScheduled, nextFits else { return }
        isWakeScheduled = true
        scheduleWake(self)
    }

    private func enqueue(_ ticket: Ticket, _ flow: Flow, _ resume: @escaping () -> Void) -> Ticket {
        (ticket.handle, ticket.resume) = (waiting.append(ticket, for: flow), resume)
        noteDeadline(of: ticket)
        scheduleIfNextFits()
        return ticket
    }

    private func grant(_ ticket: Ticket, at now: Instant) {
        guard ticket.bytes > 0 else { return ticket.state = .unpaced }
        (ticket.state, ticket.since) = (.granted, now)
        granted.append(ticket)
        ledger.add(account, ticket.bytes)
        noteDeadline(of: ticket)
    }

    private func noteDeadline(of ticket: Ticket) { if let due = ticket.deadline { deadline = min(deadline ?? due, due) } }
}
