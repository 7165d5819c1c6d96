import Base
import Glibc
import Synchronization

/// Counts and bounds what the kernel queues for a loop's accepted connections. A control group charges that to the process, and cannot
/// reclaim it (docs/operate/sizing.md).
public final class SocketQueues {
    /// One connection's share.
    struct Share {
        var isAccepted = false
        var isListed = false
        /// Since the last look.
        var written = 0
        var sending = 0
        var receiving = 0
        /// Since when nothing has left its send queue.
        var stalledSince: Instant?
    }

    private static let total = Atomic(0)
    private static let budget = Atomic(0)
    private static let period = Interval.milliseconds(250)
    private static let patience = Interval.seconds(1)
    /// After so many written bytes, a connection is looked at in the next period, or at once.
    static let listedBytes = 4 << 10
    private static let urgentBytes = 64 << 10

    /// Of all loops.
    public static var bytes: Int { total.load(ordering: .relaxed) }

    /// The process's memory budget. While it is 0, nothing is counted or bounded.
    public static var memoryBytes: Int {
        get { budget.load(ordering: .relaxed) }
        set { budget.store(newValue, ordering: .relaxed) }
    }

    private static var limit: Int { memoryBytes / 16 }

    private var listed: [TCPConnection] = []
    private var timer: Timer?

    /// Limits only the bytes that wait to be sent. A smaller send buffer would also limit those in flight, and so slow a distant client.
    static func adopt(_ tcp: TCPConnection) {
        guard memoryBytes > 0, let descriptor = tcp.descriptor else { return }
        var unsent = Int32(min(max(memoryBytes / 4_096, 64 << 10), 1 << 20))
        setsockopt(descriptor, Int32(IPPROTO_TCP), TCP_NOTSENT_LOWAT, &unsent, socklen_t(MemoryLayout<Int32>.size))
        tcp.share.isAccepted = true
    }

    static func release(_ tcp: TCPConnection) {
        total.subtract(tcp.share.sending + tcp.share.receiving, ordering: .relaxed)
        tcp.share = Share()
    }

    /// The connection's queues may have grown.
    func watch(_ tcp: TCPConnection) {
        guard tcp.share.isAccepted else { return }
        if tcp.share.written >= Self.urgentBytes { look(at: tcp) }
        guard tcp.isOpen, !exchange(&tcp.share.isListed, with: true) else { return }
        listed.append(tcp)
        if timer == nil {
            timer = Timer(tcp.loop) { [unowned self] in review() }
            tcp.loop.onStop { [self] in (timer, listed) = (nil, []) }
        }
        if listed.count == 1 { timer?.start(after: Self.period) }
    }

    private func review() {
        for tcp in listed.sorted(by: { $0.share.sending > $1.share.sending }) {
            look(at: tcp)
            tcp.share.isListed = tcp.isOpen && tcp.share.sending + tcp.share.receiving > 0
        }
        listed.removeAll { !$0.share.isListed }
        if !listed.isEmpty { timer?.start(after: Self.period) }
    }

    private func look(at tcp: TCPConnection) {
        guard tcp.isOpen, let descriptor = tcp.descriptor else { return }
        // Indexed by the SK_MEMINFO constants of linux/sock_diag.h. A Unix socket has its send queue at 2.
        var (info, size) = (SIMD8<UInt32>(), socklen_t(MemoryLayout<SIMD8<UInt32>>.size))
        getsockopt(descriptor, SOL_SOCKET, SO_MEMINFO, &info, &size)
        let (old, receiving, sending, now) = (tcp.share, Int(info[0]), Int(max(info[2], info[5])), tcp.loop.turnTime)
        Self.total.add(sending + receiving - old.sending - old.receiving, ordering: .relaxed)
        (tcp.share.sending, tcp.share.receiving, tcp.share.written) = (sending, receiving, 0)
        tcp.share.stalledSince = sending > 0 && sending >= old.sending + old.written ? old.stalledSince ?? now : nil
        guard let since = tcp.share.stalledSince, !tcp.isReadFirst, Self.bytes > (now - since >= Self.patience ? 1 : 2) * Self.limit else {
            return
        }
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
        if share.isAccepted, share.written >= SocketQueues.listedBytes { loop.socketQueues.watch(self) }
    }
}
