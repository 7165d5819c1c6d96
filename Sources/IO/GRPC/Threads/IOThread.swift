import Admission
import Base
import EventLoop
import TLS

/// The server's end of one I/O thread. Confined to the server's loop, and stops with it.
final class IOThread {
    let loop: Loop
    private let core: ServerCore
    private let thread: LoopThread
    private let orders: Mailbox<RelayOrder>
    private let reports: Mailbox<RelayReport>
    private var batch: [RelayOrder] = []
    /// Whether `batch` is worth waking the thread, and the sum of its acknowledgements.
    private var isBatchDue = false
    private var acknowledged = 0
    /// By slot.
    private var relays: [Relay?] = []
    private var freeSlots: [Int] = []
    private var isStopped = false

    init(name: String, for core: ServerCore, on loop: Loop) {
        (self.core, self.loop, thread) = (core, loop, LoopThread(name: name))
        (orders, reports) = (Mailbox(to: thread.loop), Mailbox(to: loop))
        reports.onBatch = take
        let budget = InputBudget(inbound: core.ledger.limit(.inbound), threads: core.options.ioThreads)
        thread.loop.perform { [orders, reports, own = thread.loop, setup = core.setup, ledger = TLSLedger.shared(on: loop)] in
            ledger.share(with: own)
            IOLoop(own, setup, budget, reportingTo: reports).serve(orders)
        }
        thread.start()
        loop.onStop(stop)
    }

    var connectionCount: Int { relays.count - freeSlots.count }

    /// Takes a connection that was just accepted. It moves to the thread when the relay starts.
    func adopt(_ tcp: TCPConnection, for session: ServerSession, _ security: ServerSecurity?) -> Relay {
        var opening = RelayOrder.Opening(
            peer: session.peer, role: session.role, credentials: security?.credentials.current, takesPlain: security?.takesPlain == true)
        tcp.detach { opening.connection = $0 }
        let slot = freeSlots.popLast() ?? relays.count
        if slot == relays.count { relays.append(nil) }
        let relay = Relay(session, opening, slot: slot, on: self)
        relays[slot] = relay
        return relay
    }

    func send(_ body: consuming RelayOrder.Body, to slot: Int) {
        batch.append(RelayOrder(slot: slot, body: body))
        isBatchDue = true
    }

    /// A small acknowledgement waits for the next order, which is usually the response.
    func acknowledge(_ cost: Int, to slot: Int) {
        batch.append(RelayOrder(slot: slot, body: .acknowledge(cost)))
        acknowledged += cost
        if acknowledged >= InputBudget.leastWindow { isBatchDue = true }
    }

    func forget(_ slot: Int) {
        send(.forget, to: slot)
        relays[slot] = nil
        freeSlots.append(slot)
    }

    /// Once per turn.
    func flush() {
        guard isBatchDue, !isStopped else { return }
        (isBatchDue, acknowledged) = (false, 0)
        orders.post(&batch)
    }

    private func take(_ reports: [RelayReport]) {
        core.now = loop.now
        for report in reports { relays[report.slot]?.take(report.body) }
    }

    private func stop() {
        flush()
        (isStopped, reports.onBatch) = (true, nil)
        thread.stop()
        for relay in relays { relay?.abandon() }
    }
}
