import Base
import DequeModule
import Glibc
import Synchronization

/// Counts and bounds what the kernel queues for a loop's accepted connections. A control group charges that to the process, and cannot
/// reclaim it (docs/operate/sizing.md).
///
/// Above the limit, clients that have stopped reading are reset, and the others are paced: each is given a slice when its last one has
/// left. Above twice the limit, only small responses are written.
public final class SocketQueues {
    /// One connection's share.
    struct Share {
        var isAccepted = false
        var isListed = false
        /// Since the last look.
        var written = 0
        var sending = 0
        var receiving = 0
        /// Since when its client has taken nothing from the send queue.
        var stalledSince: Instant?
    }

    private static let total = Atomic(0)
    /// The part of `total` that pacing can reduce.
    private static let totalSending = Atomic(0)
    private static let congestedAt = Atomic<UInt64>(0)
    private static let budget = Atomic(0)
    private static let period = Interval.milliseconds(250)
    private static let patience = Interval.seconds(1)
    /// A client that acknowledges nothing for this long is gone. A congested link delays acknowledgements for seconds.
    private static let longestSilence = Interval.seconds(20)
    /// After so many written bytes, a connection is looked at in the next period, or at once.
    static let listedBytes = 4 << 10
    private static let urgentBytes = 64 << 10
    private static let sliceBytes = 16 << 10

    /// Of all loops.
    public static var bytes: Int { total.load(ordering: .relaxed) }

    /// Whether, in the last second, a connection had more to send than its link would carry to a client that reads.
    public static func isCongested(at now: Instant) -> Bool {
        now.nanoseconds < congestedAt.load(ordering: .relaxed) + patience.nanoseconds
    }

    /// The process's memory budget. While it is 0, nothing is counted or bounded.
    public static var memoryBytes: Int {
        get { budget.load(ordering: .relaxed) }
        set { budget.store(newValue, ordering: .relaxed) }
    }

    private static var limit: Int { memoryBytes / 16 }
    private static var sendingBytes: Int { totalSending.load(ordering: .relaxed) }

    private var listed: [TCPConnection] = []
    private var timer: Timer?
    /// Connections whose writes wait for their turn.
    private var paced = Deque<TCPConnection>()
    /// Written by all connections since the listed ones were last looked at.
    private var unseenBytes = 0

    /// Limits only the bytes that wait to be sent. A smaller send buffer would also limit those in flight, and so slow a distant client.
    static func adopt(_ tcp: TCPConnection) {
        guard memoryBytes > 0, let descriptor = tcp.descriptor else { return }
        var unsent = Int32(min(max(memoryBytes / 4_096, 64 << 10), 1 << 20))
        setsockopt(descriptor, Int32(IPPROTO_TCP), TCP_NOTSENT_LOWAT, &unsent, socklen_t(MemoryLayout<Int32>.size))
        tcp.share.isAccepted = true
    }

    static func release(_ tcp: TCPConnection) {
        total.subtract(tcp.share.sending + tcp.share.receiving, ordering: .relaxed)
        totalSending.subtract(tcp.share.sending, ordering: .relaxed)
        tcp.share = Share()
    }

    /// Whether a write must wait for `pace`.
    @inline(__always)
    static func holdsBack(_ bytes: @autoclosure () -> Int, of tcp: TCPConnection) -> Bool {
        guard tcp.share.isAccepted, sendingBytes > limit, !tcp.isReadFirst else { return false }
        guard bytes() <= listedBytes else { return true }
        if tcp.share.sending + tcp.share.written > listedBytes { tcp.loop.socketQueues.measure(tcp) }
        return tcp.share.sending > listedBytes
    }

    /// Starts the connection's queued writes when there is room.
    func pace(_ tcp: TCPConnection) {
        paced.append(tcp)
        if paced.count == 1 { reviewSoon(on: tcp.loop) }
    }

    /// The connection's queues may have grown.
    func watch(_ tcp: TCPConnection, written: Int = 0) {
        guard tcp.share.isAccepted else { return }
        if tcp.share.written >= Self.urgentBytes { look(at: tcp) } else { unseenBytes += written }
        if unseenBytes > Self.limit / 4 {
            unseenBytes = 0
            for other in listed where other.share.written > 0 { look(at: other) }
        }
        guard tcp.isOpen, !exchange(&tcp.share.isListed, with: true) else { return }
        listed.append(tcp)
        if listed.count == 1, paced.isEmpty { reviewSoon(on: tcp.loop) }
    }

    private func reviewSoon(on loop: Loop) {
        if timer == nil {
            timer = Timer(loop) { [unowned self] in review(on: loop) }
            loop.onStop { [self] in (timer, listed, paced) = (nil, [], []) }
        }
        // A review takes a few microseconds for each connection.
        timer?.start(after: paced.isEmpty ? Self.period : min(Self.period, .microseconds(5_000 + 20 * UInt64(listed.count))))
    }

    private func review(on loop: Loop) {
        unseenBytes = 0
        for tcp in listed.sorted(by: { $0.share.sending > $1.share.sending }) {
            look(at: tcp)
            tcp.share.isListed = tcp.isOpen && tcp.share.sending + tcp.share.receiving > 0
        }
        listed.removeAll { !$0.share.isListed }
        for _ in paced.indices {
            guard Self.sendingBytes < 2 * Self.limit, let tcp = paced.popFirst() else { break }
            guard tcp.isOpen else { continue }
            let isCrowded = Self.sendingBytes > Self.limit
            if isCrowded { measure(tcp) }
            if isCrowded, tcp.share.sending > Self.sliceBytes { paced.append(tcp) } else { write(to: tcp, isSliced: isCrowded) }
        }
        if !listed.isEmpty || !paced.isEmpty { reviewSoon(on: loop) }
    }

    /// The kernel takes most of it before libuv reports that, so the total is brought up to date at once.
    private func write(to tcp: TCPConnection, isSliced: Bool) {
        guard tcp.isOpen else { return }
        tcp.startWriting(atMost: isSliced ? Self.sliceBytes : .max)
        measure(tcp)
        watch(tcp)
    }

    private func measure(_ tcp: TCPConnection) {
        guard tcp.isOpen, let descriptor = tcp.descriptor else { return }
        // Indexed by the SK_MEMINFO constants of linux/sock_diag.h. A Unix socket has its send queue at 2.
        var (info, size) = (SIMD8<UInt32>(), socklen_t(MemoryLayout<SIMD8<UInt32>>.size))
        getsockopt(descriptor, SOL_SOCKET, SO_MEMINFO, &info, &size)
        let (old, receiving, sending, now) = (tcp.share, Int(info[0]), Int(max(info[2], info[5])), tcp.loop.turnTime)
        Self.total.add(sending + receiving - old.sending - old.receiving, ordering: .relaxed)
        Self.totalSending.add(sending - old.sending, ordering: .relaxed)
        (tcp.share.sending, tcp.share.receiving, tcp.share.written) = (sending, receiving, 0)
        let isStuck = sending > 0 && sending >= old.sending + old.written
        // Bytes that are on their way over a slow link do not make a reader a stalled one.
        let isBacklogged = sending > 0 && !tcp.queue.isEmpty
        let isReading = !isStuck && !isBacklogged || !tcp.isWindowShut && !tcp.isSilent(for: Self.longestSilence)
        tcp.share.stalledSince = isStuck && !isReading ? old.stalledSince ?? now : nil
        if isBacklogged, isReading { Self.congestedAt.store(now.nanoseconds, ordering: .relaxed) }
    }

    private func look(at tcp: TCPConnection) {
        measure(tcp)
        guard tcp.isOpen, let since = tcp.share.stalledSince, !tcp.isReadFirst else { return }
        guard tcp.loop.turnTime - since >= Self.patience, Self.bytes > Self.limit else { return }
        // After an ordinary close, the kernel would keep the queue for minutes.
        tcp.reset()
        tcp.closeReason = .writeQueueFull
        Self.release(tcp)
    }
}

extension TCPConnection {
    /// The kernel has taken these.
    @inline(__always)
    func noteWritten(_ bytes: Int) {
        share.written &+= bytes
        if share.isAccepted, share.written >= SocketQueues.listedBytes { loop.socketQueues.watch(self, written: bytes) }
    }
}
