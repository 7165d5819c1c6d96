public import Base

/// A piece of a snapshot that came from a leader (InstallSnapshot, dissertation figure 5.3).
public struct SnapshotChunk: Sendable, Equatable {
    /// For the answer; chosen by the caller.
    public var call: UInt64
    public var term: Term
    public var index: Index
    public var indexTerm: Term
    /// Where `data` begins in the content.
    public var offset: Int
    public var data: Bytes
    /// Nothing follows.
    public var isLast: Bool

    /// The most bytes of `data`.
    public static let maxBytes = 1 << 20
    /// The most unanswered chunks of one transfer.
    public static let maxUnanswered = 16

    public init(
        call: UInt64, term: Term, index: Index, indexTerm: Term, offset: Int, data: Bytes, isLast: Bool
    ) {
        self.call = call
        self.term = term
        self.index = index
        self.indexTerm = indexTerm
        self.offset = offset
        self.data = data
        self.isLast = isLast
    }
}

/// The answer to a chunk.
public struct SnapshotReply: Sendable, Equatable {
    public enum Result: Sendable, Equatable {
        /// Go on from this byte: the next one, or where an earlier transfer broke off.
        case next(offset: Int)
        /// Not now: the same again in some ten milliseconds.
        case wait
        /// It is on the disk, or this member has more than it already.
        case installed
        /// It will not do; the leader has to begin anew, or is none any more.
        case refused(String)
    }
    public var call: UInt64
    public var result: Result
    /// How many bytes may be unanswered. One chunk always may.
    public var window: Int

    public init(call: UInt64, result: Result, window: Int = 0) {
        self.call = call
        self.result = result
        self.window = window
    }
}
