import Base

/// How far a snapshot must be by how much the log has grown: its work is spread over the writes, so that none of them meets more
/// of it than others do.
struct SnapshotPace {
    /// A counter's value when the snapshot began, and how far it may advance until the snapshot is done.
    struct Span {
        var start: Int
        var length: Int

        func fraction(at value: Int) -> Double { Double(value - start) / Double(max(1, length)) }
    }

    /// Of the snapshot, by an estimate.
    var bytes: Int
    /// Bytes of the log: this bounds disk use.
    var log: Span
    /// `Keyspace.bytesWritten`: this bounds the memory that the frozen version keeps alive.
    var written: Span
    /// When work was last handed out.
    var lastPiece: Instant
    /// When a piece last found that the log had grown, and to what.
    private var lastGrowth: (at: Instant, bytes: Int)

    init(bytes: Int, log: Span, written: Span, now: Instant) {
        (self.bytes, self.log, self.written) = (bytes, log, written)
        lastPiece = now
        lastGrowth = (now, log.start)
    }

    mutating func notePiece(logBytes: Int, now: Instant) {
        lastPiece = now
        if logBytes != lastGrowth.bytes { lastGrowth = (now, logBytes) }
    }

    var timeWithoutWrites: Interval { lastPiece - lastGrowth.at }

    func isDue(bytesDone: Int, logBytes: Int, written bytesWritten: Int) -> Bool {
        Double(min(bytesDone, bytes)) <= max(log.fraction(at: logBytes), written.fraction(at: bytesWritten)) * Double(bytes)
    }
}
