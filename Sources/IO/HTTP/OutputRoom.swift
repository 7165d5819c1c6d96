import Base
import DequeModule
import EventLoop

/// Delays large responses while many are being written, so that a burst does not overrun the ledger and cost readers their connections.
///
/// Responses that wait for their clients delay nobody. The ledger evicts those when it must.
final class OutputRoom {
    private struct Waiter { weak var call: HTTPCall? }

    /// Waiters take their room only in a later turn, so they are resumed a few at a time.
    private static let batch = 32

    /// Bytes held for responses that wait for this member.
    var unsentBytes = 0
    private let limit: Int
    private var waiters = Deque<Waiter>()
    private var timer: Timer!

    init(_ loop: Loop, limit: Int) {
        self.limit = limit
        timer = Timer(loop, resume)
    }

    var isAvailable: Bool { unsentBytes < limit }

    func add(waiter call: HTTPCall) {
        waiters.append(Waiter(call: call))
        if !timer.isActive { timer.start(after: .milliseconds(2), repeating: .milliseconds(2)) }
    }

    private func resume() {
        var left = Self.batch
        while left > 0, isAvailable, let waiter = waiters.popFirst() {
            guard let call = waiter.call else { continue }
            left -= 1
            call.useRoom()
        }
        if waiters.isEmpty { timer.stop() }
    }
}
