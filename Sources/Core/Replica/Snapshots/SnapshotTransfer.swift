import Base
import Consensus
import Keyspace
import LogFormat

/// Some of the work of writing a snapshot. It needs nothing but itself, and so may be done on any thread.
public struct SnapshotWork: Sendable {
    /// Which snapshot it belongs to.
    let number: UInt64
    /// Nil when the work is done.
    private var encoder: SnapshotEncoder?
    private let bytes: Int

    init(number: UInt64, encoder: SnapshotEncoder, bytes: Int) {
        self.number = number
        self.encoder = encoder
        self.bytes = bytes
    }

    /// Encodes some more, once. O(`bytes`).
    ///
    /// Not `consuming`: what such a method changes on only one of its ways is never freed (Swift 6.3).
    public mutating func run() -> Done {
        guard var rest = encoder.take() else { preconditionFailure("the work was done before") }
        let piece = rest.nextPiece(bytes: bytes)
        // With the encoder goes the frozen version, here and not on the loop.
        return Done(number: number, piece: piece, rest: rest.isDone ? nil : rest, checksum: rest.checksum)
    }

    public struct Done: Sendable {
        let number: UInt64
        let piece: Bytes
        /// Nil when that was all.
        let rest: SnapshotEncoder?
        /// Of all chunks so far.
        let checksum: UInt32
    }
}

/// A snapshot to be sent to another member: the content of a file, read with `Turn.snapshotReads`. Its end is told with
/// `Turn.snapshotsSent`, unless leadership was lost before.
public struct SnapshotToSend: Sendable {
    public var token: SnapshotToken
    public var to: MemberID
    /// The leader's term, for every message.
    public var term: Term
    /// The last entry that it covers, and its term.
    public var index: Index
    public var indexTerm: Term
    /// Bytes of the content.
    public var length: Int
}

/// Asks for a piece of a snapshot's content: `ReplicaEffects.snapshotPieces`.
public struct SnapshotRead: Sendable {
    /// Chosen by the caller, and unique among those that are not answered.
    public var id: UInt64
    public var index: Index
    public var offset: Int
    public var count: Int
    public var recipient: MemberID

    public init(id: UInt64, index: Index, offset: Int, count: Int, recipient: MemberID) {
        self.recipient = recipient
        self.id = id
        self.index = index
        self.offset = offset
        self.count = count
    }
}

/// A piece that was asked for; nil when there is no such snapshot any more.
public struct SnapshotPiece: Sendable {
    public var id: UInt64
    public var bytes: Bytes?
}
