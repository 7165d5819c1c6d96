import Base
import Consensus
import Replica

/// A snapshot on its way to another member (InstallSnapshot, dissertation figure 5.3). It is read from the disk and sent in pieces, and
/// the receiver answers each one.
///
/// The transfer starts with one unanswered piece, and allows more only while answers stay prompt. So it fills a long link, and builds no
/// queue before the heartbeats on a thin one.
struct Transfer {
    struct Piece {
        var offset: Int
        var bytes: Bytes

        var end: Int { offset + bytes.count }
    }

    /// An answer is late if its piece has queued for this long, or for a whole round trip.
    private static let longestQueueing = Interval.milliseconds(100)
    /// A link that needs longer for one piece is too thin for two.
    private static let longestAnswer = Interval.seconds(1)

    /// Its number among this node's, and that of its reads.
    let number: UInt64
    let send: SnapshotToSend
    let address: String
    let began: Instant
    /// When it has failed, unless something is heard.
    var expiry: Instant
    /// The piece that was read and not sent.
    var ahead: Piece?
    /// Where the piece begins that is being read.
    var reading: Int?
    /// Where the next piece begins.
    private(set) var next = 0
    private(set) var bytesSent = 0
    /// The receiver has asked for a pause until then.
    private(set) var resumesAt = Instant.never
    /// Oldest first.
    private var unanswered: [(piece: Piece, sentAt: Instant)] = []
    /// Answers that are still due for pieces that were sent before the transfer changed its course.
    private var obsoleteAnswers = 0
    private var allowedPieces = 1
    private var allowedBytes = 0
    private var quickestAnswer: Interval?

    init(number: UInt64, send: SnapshotToSend, address: String, began: Instant, expiry: Instant) {
        self.number = number
        self.send = send
        self.address = address
        self.began = began
        self.expiry = expiry
    }

    var deadline: Instant { min(expiry, resumesAt) }

    /// The piece that may be sent now, if any.
    mutating func takePiece(at now: Instant) -> Piece? {
        if resumesAt <= now { resumesAt = .never }
        guard resumesAt == .never, obsoleteAnswers == 0, let piece = ahead, piece.offset == next else { return nil }
        if let oldest = unanswered.first?.piece {
            guard unanswered.count < allowedPieces, piece.end - oldest.offset <= allowedBytes else { return nil }
        }
        ahead = nil
        next = piece.end
        bytesSent += piece.bytes.count
        unanswered.append((piece, now))
        return piece
    }

    /// The receiver has everything before `offset`, and accepts `window` unanswered bytes.
    mutating func noteStored(upTo offset: Int, window: Int, at now: Instant) {
        guard let (piece, sentAt) = unanswered.first, piece.end == offset else { return changeCourse(to: offset) }
        unanswered.removeFirst()
        let took = now - sentAt
        let quickest = min(quickestAnswer ?? took, took)
        quickestAnswer = quickest
        let isPrompt = took <= min(quickest + min(quickest, Self.longestQueueing), Self.longestAnswer)
        allowedPieces = isPrompt ? min(allowedPieces + 1, SnapshotChunk.maxUnanswered) : max(allowedPieces - 1, 1)
        allowedBytes = window
    }

    /// The receiver could not take a piece yet.
    mutating func pause(until end: Instant) {
        if let piece = unanswered.first?.piece { ahead = piece }
        changeCourse(to: unanswered.first?.piece.offset ?? next)
        resumesAt = end
    }

    /// Takes one answer, and falls back to a single piece once the other answers are in.
    private mutating func changeCourse(to offset: Int) {
        obsoleteAnswers = max(obsoleteAnswers + unanswered.count - 1, 0)
        unanswered = []
        allowedPieces = 1
        next = offset
    }
}
