import Base
import EventLoop

/// What the connections of one I/O thread share. Confined to that thread's loop, which retains it until it stops.
final class IOLoop {
    let loop: Loop
    let setup: HTTP2Setup
    let flushList = FlushList()
    let buffer = OutputBuffer()
    private(set) var budget: InputBudget

    private let reports: Mailbox<RelayReport>
    private var batch: [RelayReport] = []
    private var isBatchDue = false
    private var unreportedBytes = 0
    private lazy var reportTimer = Timer(loop) { [unowned self] in postReports() }
    /// By slot. A closed session stays until it is forgotten, because its input still counts.
    private var sessions: [RelayedSession?] = []
    private var pausedSlots: Set<Int> = []
    private lazy var resetTimer = Timer(loop) { [unowned self] in closeResetConnections() }

    private static let reportPatience = Interval.milliseconds(100)
    /// A paused connection is not read, so it takes polling to learn that its client has left, and its long requests need no work.
    private static let resetCheck = Interval.milliseconds(100)

    init(_ loop: Loop, _ setup: HTTP2Setup, _ budget: InputBudget, reportingTo reports: Mailbox<RelayReport>) {
        (self.loop, self.setup, self.budget, self.reports) = (loop, setup, budget, reports)
        spend(0)
    }

    func serve(_ orders: Mailbox<RelayOrder>) {
        orders.onBatch = { for order in $0 { self.obey(order) } }
        loop.onTurnEnd { [self] in
            if flushList.flush() { loop.perform {} }
            if isBatchDue { postReports() } else if !batch.isEmpty, !reportTimer.isActive { reportTimer.start(after: Self.reportPatience) }
        }
        loop.onStop { [self] in
            orders.onBatch = nil
            for session in sessions { session?.end() }
            _ = flushList.flush()
            sessions = []
        }
    }

    func report(_ body: consuming RelayReport.Body, from slot: Int) {
        batch.append(RelayReport(slot: slot, body: body))
        isBatchDue = true
    }

    /// That an open stream has sent a little is not worth waking the server's loop.
    func report(_ progress: OutputProgress, ofOpenStream stream: Int32, from slot: Int) {
        batch.append(RelayReport(slot: slot, body: .progress(progress, stream: stream, isClosed: false)))
        unreportedBytes += progress.sent + progress.dropped
        if unreportedBytes >= ServerCall.writableLimit / 4 { isBatchDue = true }
    }

    func postReports() {
        (isBatchDue, unreportedBytes) = (false, 0)
        reports.post(&batch)
    }

    /// Counts recorded input, or releases it when negative.
    func spend(_ cost: Int) {
        budget.used += cost
        (loop.slice.readLimit, loop.slice.isHeld) = (budget.window, budget.isSpent)
    }

    private func obey(_ order: RelayOrder) {
        let slot = order.slot
        if slot == sessions.count { sessions.append(nil) }
        sessions[slot]?.obey(order.body)
        switch order.body {
        case .open(let opening): sessions[slot] = RelayedSession(opening, slot: slot, on: self)
        case .pause(true):
            pausedSlots.insert(slot)
            if !resetTimer.isActive { resetTimer.start(after: Self.resetCheck, repeating: Self.resetCheck) }
        case .pause(false): pausedSlots.remove(slot)
        case .forget:
            pausedSlots.remove(slot)
            sessions[slot] = nil
        default: break
        }
    }

    private func closeResetConnections() {
        for slot in pausedSlots where sessions[slot]?.carrier?.isReset == true {
            sessions[slot]?.obey(.close(.closed("the peer reset it")))
        }
        if pausedSlots.isEmpty { resetTimer.stop() }
    }
}
