public import Base

/// Reserves memory for work that briefly needs much of it: decoding and committing a large request, or hashing a password.
///
/// Reservations that fit into the free memory are granted together. Otherwise clients take turns. A reservation that does not even fit
/// alone waits while the replica frees memory, and is then granted anyway: root must be able to sign in to a member that is full.
///
/// Confined to the member's loop.
public final class ScratchQueue {
    public final class Ticket {
        public fileprivate(set) var isGranted = false
        fileprivate let bytes: Int
        /// When the wait or the grant began.
        fileprivate var since: Instant
        fileprivate var handle: FairQueue<Ticket>.Handle?
        fileprivate var resume: ((Bool) -> Void)?

        fileprivate init(bytes: Int, since: Instant) {
            self.bytes = bytes
            self.since = since
        }
    }

    /// A grant lapses after this time, when the measurement includes its memory. So a call that waits for a lock blocks nobody for long.
    private static let longestGrant = Interval.seconds(5)
    private static let longestWait = Interval.seconds(10)
    /// How long one reservation waits for the replica to free memory.
    private static let longestShrinking = Interval.seconds(1)

    /// Measures the memory now. If fewer than `wanted` bytes are free, it first returns unused pages to the system.
    public var measure: (_ wanted: Int) -> MemoryUse = { _ in MemoryUse(budget: .max, measured: 0) }
    /// Must arrange a call of `review` after the delay, and never before the current handler returns.
    public var scheduleReview: (Interval) -> Void = { _ in }

    private let ledger: Ledger
    private var waiting = FairQueue<Ticket>()
    private var granted: [Ticket] = []
    private var shrinkingSince: Instant?

    public init(ledger: Ledger) { self.ledger = ledger }

    /// What a request takes at its peak: its decoded form, its log entry, and the values that it writes. Many small operations take
    /// far more than their length, but their number is limited.
    public static func bytes(forRequestOf length: Int) -> Int { 4 * length + min(16 * length, 8 << 20) }

    /// Bytes that the replica should count as in use already, so that it frees memory for the next reservation.
    public var demand: Int { shrinkingSince == nil ? 0 : waiting.first?.bytes ?? 0 }

    /// The ticket is granted at once, or `resume` is called later with whether it was granted. Pass the ticket to `end` in every case.
    public func reserve(_ bytes: Int, for flow: Flow, at now: Instant, resume: @escaping (_ isGranted: Bool) -> Void) -> Ticket {
        let ticket = Ticket(bytes: bytes, since: now)
        if waiting.isEmpty, mayGrant(bytes, at: now) {
            grant(ticket, at: now)
        } else {
            ticket.handle = waiting.append(ticket, for: flow)
            ticket.resume = resume
            scheduleReview(.zero)
        }
        return ticket
    }

    /// Releases the reservation, or gives up the wait. `resume` is not called afterwards.
    public func end(_ ticket: Ticket) {
        if let handle = ticket.handle.take() { waiting.remove(handle) }
        ticket.resume = nil
        if let place = granted.firstIndex(where: { $0 === ticket }) { ledger.add(.scratch, -granted.remove(at: place).bytes) }
        if waiting.isEmpty { shrinkingSince = nil } else { scheduleReview(.zero) }
    }

    /// Grants the reservations that fit, and refuses those that have waited too long.
    public func review(at now: Instant) {
        granted.filter { now >= $0.since + Self.longestGrant }.forEach(end)
        while let ticket = waiting.first, mayGrant(ticket.bytes, at: now) {
            _ = waiting.popFirst()
            grant(ticket, at: now)
            ticket.resume.take()?(true)
        }
        for ticket in waiting.removeAll(where: { now >= $0.since + Self.longestWait }) {
            ledger.countRefusal(.scratch)
            ticket.resume.take()?(false)
        }
        if waiting.isEmpty { shrinkingSince = nil } else { scheduleReview(.milliseconds(20)) }
    }

    private func mayGrant(_ bytes: Int, at now: Instant) -> Bool {
        let wanted = ledger.used(.scratch) + bytes
        let memory = measure(wanted)
        if wanted <= memory.freeBytes { return true }
        guard granted.isEmpty else { return false }
        let since = shrinkingSince ?? now
        shrinkingSince = since
        return !memory.canShrink || now >= since + Self.longestShrinking
    }

    private func grant(_ ticket: Ticket, at now: Instant) {
        ticket.isGranted = true
        ticket.since = now
        granted.append(ticket)
        ledger.add(.scratch, ticket.bytes)
        shrinkingSince = nil
    }
}
