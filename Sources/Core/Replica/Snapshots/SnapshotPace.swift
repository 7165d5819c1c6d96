import Base

/// How far a snapshot must be by how much the log has grown: its work is spread over the writes, so that none of them meets more
/// of it than others do.
struct SnapshotPace {
    /// Of the snapshot, by an estimate.
    var bytes: Int
    /// Bytes of the log when it began.
    var logBytes: Int
    /// It is to be done when the log has grown by so many.
    var span: Int
    /// When work was last handed out.
    var lastPiece: Instant
    /// When a piece last found that the log had grown, and to what.
    private var lastGrowth: (at: Instant, bytes: Int)

    init(bytes: Int, logBytes: Int, span: Int, now: Instant) {
        self.bytes = bytes
        self.logBytes = logBytes
        self.span = max(1, span)
        lastPiece = now
        lastGrowth = (now, logBytes)
    }

    mutating func notePiece(logBytes: Int, now: Instant) {
        lastPiece = now
        if logBytes != lastGrowth.bytes { lastGrowth = (now, logBytes) }
    }

    var timeWithoutWrites: Interval { lastPiece - lastGrowth.at }

    func isDue(bytesDone: Int, logBytes now: Int) -> Bool {
        Double(min(bytesDone, bytes)) * Double(span) <= Double(now - logBytes) * Double(bytes)
    }
}
