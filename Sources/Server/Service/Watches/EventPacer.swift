import Admission
import Base
import EventLoop

/// Sends large events to only so many connections at a time, once unread responses take much memory. One change can give thousands of
/// watchers a large event at once, and on a slow link the ledger would then evict readers that are doing their best.
///
/// A connection that has stopped reading no longer counts here, so it cannot hold up the others. The ledger evicts it in time.
public final class EventPacer {
    private struct Transfer {
        let exchange: any Exchange
        /// It counts as at least this much until it ends.
        let reserved: Int
        var unsent = 0
        var movedAt: Instant
    }

    /// Smaller events are never held back.
    private static let smallBytes = 8 << 10
    /// What a stream's buffers hold while it sends a large revision.
    private static let streamBytes = 640 << 10
    private static let period = Interval.milliseconds(10)
    /// A transfer is given up after this long without progress, and sooner if no other transfer makes any. On a congested link, progress
    /// shows only when a socket's queue has emptied.
    private static let patience = (each: Interval.seconds(10), all: Interval.milliseconds(500), congested: Interval.seconds(60))

    private let loop: Loop
    private let ledger: Ledger
    /// By connection.
    private var transfers: [UInt64: Transfer] = [:]
    private var held = 0
    private var movedAt = Instant.zero
    private var waiting = FairQueue<(call: Call, work: () -> Void)>()
    private var refusedBytes = 1
    private var isTicking = false

    init(_ loop: Loop, _ ledger: Ledger) {
        self.loop = loop
        self.ledger = ledger
    }

    /// This much is sent without pacing, and as much again with it.
    private var window: Int { ledger.limit(.outbound) / 4 }

    /// Whether to send so many bytes now. If not, use `wait`.
    public func admits(_ bytes: Int, on call: Call) -> Bool {
        guard bytes > Self.smallBytes, ledger.used(.outbound) > window else { return true }
        guard held < window else {
            refusedBytes = bytes
            return false
        }
        if transfers.isEmpty { movedAt = loop.now }
        transfers[call.flow.connection, default: Transfer(exchange: call.exchange, reserved: bytes, movedAt: loop.now)].unsent += bytes
        held += bytes
        tickSoon()
        return true
    }

    /// The same for the next part of a large revision. Once admitted, a stream goes on: its own buffers bound it, and stopping would free
    /// none of them.
    public func admitsPart(on call: Call) -> Bool {
        guard transfers[call.flow.connection] != nil else { return admits(Self.streamBytes, on: call) }
        movedAt = loop.now
        transfers[call.flow.connection]?.movedAt = movedAt
        return true
    }

    /// Runs `work` when it is worth trying again. Clients take turns.
    public func wait(for call: Call, then work: @escaping () -> Void) {
        waiting.append((call, work), for: call.flow)
        tickSoon()
    }

    private func tickSoon() {
        guard !exchange(&isTicking, with: true) else { return }
        OneShot(loop).start(after: Self.period) { [self] in
            isTicking = false
            review(at: loop.now)
            if !transfers.isEmpty || !waiting.isEmpty { tickSoon() }
        }
    }

    func review(at now: Instant) {
        let isCongested = SocketQueues.isCongested(at: now)
        let patience = isCongested ? Self.patience.congested : Self.patience.each
        transfers = transfers.compactMapValues { transfer in
            var transfer = transfer
            let left = transfer.exchange.unreadBytes
            if left.unsent < transfer.unsent {
                transfer.movedAt = now
                movedAt = now
            }
            transfer.unsent = left.unsent
            return left.held > Self.smallBytes && now < transfer.movedAt + patience ? transfer : nil
        }
        if !isCongested, now >= movedAt + Self.patience.all { transfers = [:] }
        held = transfers.values.reduce(0) { $0 + max($1.reserved, $1.exchange.unreadBytes.held) }
        var room = window - held
        while room > 0, let (call, work) = waiting.popFirst() {
            guard !call.isClosed else { continue }
            room -= refusedBytes
            work()
        }
    }
}
