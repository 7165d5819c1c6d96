import Base

/// Whether a list or a backup is still being read.
struct ReaderProgress {
    /// Buffers take a few pieces even if the client reads nothing.
    private static let bufferedPieces = 16

    private var lastAt: Instant
    private var pieces = 0
    /// When writers were first paced for it.
    var pacedSince: Instant?

    init(at now: Instant) { lastAt = now }

    mutating func advance(at now: Instant) { (lastAt, pieces) = (now, pieces + 1) }

    var hasBegun: Bool { pieces > Self.bufferedPieces }

    /// Writers are slowed before such a reader is ended.
    func isActive(_ core: borrowing ReplicaCore) -> Bool {
        core.now - lastAt < core.limits.readerPatience && core.now - min(pacedSince ?? .never, core.now) < core.limits.longestPacing
    }
}
