import Admission
import Base
import EventLoop

/// Sends large responses and events to only so many connections at a time, once unread ones take much memory. Many clients may list at
/// once, and one change can give thousands of watchers a large event. The ledger would then evict readers that are doing their best.
///
/// A connection that has stopped reading no longer counts here, so it cannot hold up the others. The ledger evicts it in time.
public final class ResponsePacer {
    /// Room for a response that is not made yet. It counts until it is freed.
    final class Reservation {
        private let bytes: Int
        private let pacer: ResponsePacer

        fileprivate init(_ bytes: Int, in pacer: ResponsePacer) {
            self.bytes = bytes
            self.pacer = pacer
            pacer.reserved += bytes
        }

        deinit { pacer.reserved -= bytes }
    }

    private final class Waiter {
        let call: Call
        /// Nil if it reserves nothing, and asks again.
        let bytes: Int?
        let work: () -> Void
        var handle: FairQueue<Waiter>.Handle?

        init(_ call: Call, bytes: Int?, work: @escaping () -> Void) {
            self.call = call
            self.bytes = bytes
            self.work = work
        }
    }

    private struct Transfer {
        let exchange: any Exchange
        /// It counts as at least this much until it ends.
        let reserved: Int
        var unsent = 0
        var movedAt: Instant
    }

    /// Smaller events are never held back.
    private static let smallBytes = 8 << 10
    /// Nor are smaller responses to reads, which a client takes without opening its window.
    static let smallResponseBytes = 64 << 10
    /// What a stream's buffers hold while it sends a large revision or a listing.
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
    private var reserved = 0
    private var movedAt = Instant.zero
    private var waiting = FairQueue<Waiter>()
    private var refusedBytes = 1
    private var isTicking = false

    init(_ loop: Loop, _ ledger: Ledger) {
        self.loop = loop
        self.ledger = ledger
    }

    /// This much is sent without pacing, and as much again with it.
    private var window: Int { ledger.limit(.outbound) / 4 }

    private func fitsUnpaced(_ bytes: Int) -> Bool { ledger.used(.outbound) + reserved + bytes <= window }
    private var hasPacedRoom: Bool { held + reserved < window }

    /// Whether to send so many bytes now. If not, use `wait`.
    public func admits(_ bytes: Int, on call: Call) -> Bool {
        guard bytes > Self.smallBytes, !fitsUnpaced(bytes) else { return true }
        guard hasPacedRoom else {
            refusedBytes = bytes
            return false
        }
        beginTransfer(of: bytes, on: call)
        return true
    }

    /// The same for the response to a read, which overtakes no waiter. If not, use `reserve`.
    func admitsResponse(_ bytes: Int, on call: Call, holding reservation: Reservation?) -> Bool {
        guard bytes > Self.smallResponseBytes, !fitsUnpaced(bytes) else { return true }
        guard reservation != nil || waiting.isEmpty && hasPacedRoom else { return false }
        beginTransfer(of: bytes, on: call)
        return true
    }

    private func beginTransfer(of bytes: Int, on call: Call) {
        if transfers.isEmpty { movedAt = loop.now }
        transfers[call.flow.connection, default: Transfer(exchange: call.exchange, reserved: bytes, movedAt: loop.now)].unsent += bytes
        held += bytes
        tickSoon()
    }

    /// The same for the next part of a large revision or a listing. Once admitted, a stream goes on: its own buffers bound it, and
    /// stopping would free none of them.
    public func admitsPart(on call: Call) -> Bool {
        guard transfers[call.flow.connection] != nil else { return admits(Self.streamBytes, on: call) }
        movedAt = loop.now
        transfers[call.flow.connection]?.movedAt = movedAt
        return true
    }

    /// Runs `work` when it is worth trying again. Clients take turns.
    public func wait(for call: Call, then work: @escaping () -> Void) { enqueue(Waiter(call, bytes: nil, work: work)) }

    /// Runs `work` once there is room for a response of about `bytes`, unless the call ends first.
    func reserve(_ bytes: Int, for call: Call, then work: @escaping (Reservation) -> Void) {
        if fitsUnpaced(bytes) || waiting.isEmpty && hasPacedRoom { return work(Reservation(bytes, in: self)) }
        let waiter = Waiter(call, bytes: bytes) { [self] in work(Reservation(bytes, in: self)) }
        enqueue(waiter)
        call.whenEnded { [self, weak waiter] in if let handle = waiter?.handle.take() { waiting.remove(handle) } }
    }

    private func enqueue(_ waiter: Waiter) {
        waiter.handle = waiting.append(waiter, for: waiter.call.flow)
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
        var room = window - held - reserved
        while room > 0, let waiter = waiting.popFirst() {
            waiter.handle = nil
            guard !waiter.call.isClosed else { continue }
            room -= waiter.bytes ?? refusedBytes
            waiter.work()
        }
    }
}
