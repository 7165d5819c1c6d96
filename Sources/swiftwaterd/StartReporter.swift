import Base
import EventLoop
import Glibc
import Server

/// Tells the log and systemd how a start is going, until the member is ready. systemd's timeout is extended only while the start
/// advances, so it still ends a start with a hung disk or missing peers. A short start sends nothing but `READY=1`.
final class StartReporter {
    /// systemd's default timeout. An extension never shortens the unit's own.
    private static let extensionMicroseconds = 90_000_000
    /// Disk traffic that counts as an advance: more than a new member's first files.
    private static let leastDiskBytes = 8 << 20

    private let progress: StartProgress
    private let quietUntil = Loop.now + .seconds(10)
    private var timer: EventLoop.Timer?
    private var reported: StartProgress.Phase?
    private var diskBytesAtAdvance: Int?

    init(_ progress: StartProgress, on loop: Loop) {
        self.progress = progress
        timer = EventLoop.Timer(loop) { [self] in report() }
        timer?.start(after: .seconds(1), repeating: .seconds(1))
    }

    func reportReady() throws(Systemd.Failure) {
        timer.take()?.close()
        try Systemd.notify("READY=1")
        if reported != nil { try? Systemd.notify("STATUS=", waits: false) }
    }

    private func report() {
        progress.logIfDue()
        let phase = progress.phase
        let hasAdvanced = hasUsedDisk() || phase.bytes != nil && phase != reported
        guard hasAdvanced || phase != reported && Loop.now >= quietUntil else { return }
        reported = phase
        // `reportReady` tells of a socket that does not work.
        try? Systemd.notify("STATUS=\(phase)" + (hasAdvanced ? "\nEXTEND_TIMEOUT_USEC=\(Self.extensionMicroseconds)" : ""), waits: false)
    }

    /// Covers the work that is not measured, such as catching up with a leader.
    private func hasUsedDisk() -> Bool {
        var usage = rusage()
        getrusage(RUSAGE_SELF.rawValue, &usage)
        let bytes = (usage.ru_inblock + usage.ru_oublock) * 512
        if let before = diskBytesAtAdvance, bytes - before < Self.leastDiskBytes { return false }
        return exchange(&diskBytesAtAdvance, with: bytes) != nil
    }
}
