import Base

/// The bytes that one call holds in the account of a `LedgerQueue`.
///
/// No waiter holds what it waits for: the bytes do not count while the call waits, and never count against the call itself. Otherwise
/// a burst of calls would fill the account, and then wait for each other forever.
public final class LedgerShare {
    public var bytes = 0 { didSet { recount() } }
    /// A call that waits for its client delays no other call.
    public var isWaitingForClient = false { didSet { recount() } }

    private let queue: LedgerQueue
    private var counted = 0
    private var ticket: LedgerQueue.Ticket?
    private var waiters: [() -> Void] = []

    public init(in queue: LedgerQueue) { self.queue = queue }

    public var hasRoom: Bool { queue.hasRoom(beside: counted) }

    /// Calls `work` once the other calls leave room, unless `end` comes first.
    public func whenRoom(for flow: Flow, _ work: @escaping () -> Void) {
        waiters.append(work)
        guard ticket == nil else { return }
        ticket = queue.wait(for: flow, resume: resume)
        recount()
    }

    /// Releases the bytes, and gives up the wait.
    public func end() {
        if let ticket = ticket.take() { queue.end(ticket) }
        waiters = []
        bytes = 0
    }

    private func resume() {
        ticket = nil
        recount()
        for work in exchange(&waiters, with: []) { work() }
    }

    private func recount() {
        let counting = ticket != nil || isWaitingForClient ? 0 : bytes
        queue.add(counting - exchange(&counted, with: counting))
    }
}
