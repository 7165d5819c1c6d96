import Base
import DequeModule

/// The messages that wait to go out on one stream, and how far the first of them got.
///
/// On the wire each is a flag (0: not compressed), its length as four big-endian bytes, and itself
/// (gRPC over HTTP/2, "Length-Prefixed-Message"). DATA frames cut this as they please.
struct MessageQueue {
    /// False: messages go out as they are, one behind the other.
    var isFramed = true
    var prefixBytes: Int { isFramed ? Self.prefixBytes : 0 }
    static let prefixBytes = 5

    private enum Message {
        case whole(Bytes)
        case source(any MessageSource)
        /// Small messages with their prefixes, one behind the other: each by itself would take ten times the bytes that are counted.
        case run(Bytes)
        /// Never appended to: another thread may own its storage.
        case unframed(Bytes)
    }

    private static let smallBytes = 512
    private static let runBytes = 16 << 10

    /// Of the message that goes out: the bytes at hand, and how many of them are written.
    private var piece = Bytes()
    private var offset = 0
    /// Where the others come from, and how many there are.
    private var source: (any MessageSource)?
    private var left = 0
    /// The message's length, and how much of the prefix that says so is written.
    private var length = 0
    private var prefixWritten = 0
    private var hasCurrent = false
    private var waiting = Deque<Message>()
    /// What waits, prefixes included.
    private(set) var bufferedBytes = 0
    /// No message will follow.
    var isEnded = false

    var isEmpty: Bool { !hasCurrent }
    /// Bytes of the current message that are written and still in memory.
    var sentPart: Int { offset }

    mutating func append(_ message: Bytes) {
        bufferedBytes += message.count + prefixBytes
        guard hasCurrent else { return begin(.whole(message)) }
        guard isFramed, message.count < Self.smallBytes else { return waiting.append(.whole(message)) }
        var run = Bytes()
        if case .run(let last) = waiting.last, last.count < Self.runBytes {
            run = last
            waiting.removeLast()
        }
        run = run.appending(Self.prefixBytes + message.count) { target in
            target[0] = 0
            target.storeBytes(of: UInt32(message.count).bigEndian, toByteOffset: 1, as: UInt32.self)
            message.withUnsafeBytes { UnsafeMutableRawBufferPointer(rebasing: target[Self.prefixBytes...]).copyMemory(from: $0) }
        }
        waiting.append(.run(run))
    }

    /// Queues bytes that get no prefix of their own.
    mutating func append(unframed bytes: Bytes) {
        bufferedBytes += bytes.count
        if hasCurrent { waiting.append(.unframed(bytes)) } else { begin(.unframed(bytes)) }
    }

    mutating func append(_ message: any MessageSource) {
        bufferedBytes += message.count + prefixBytes
        if hasCurrent { waiting.append(.source(message)) } else { begin(.source(message)) }
    }

    /// Writes as much as there is and as fits; how much that was.
    mutating func fill(_ target: UnsafeMutableRawBufferPointer) -> Int {
        var written = 0
        while hasCurrent, written < target.count {
            if prefixWritten < prefixBytes {
                written += writePrefix(UnsafeMutableRawBufferPointer(rebasing: target[written...]))
                if prefixWritten < prefixBytes { break }
            }
            if offset == piece.count, left > 0 { takePiece() }
            let count = min(piece.count - offset, target.count - written)
            if count > 0 {
                piece.withUnsafeBytes { source in
                    (target.baseAddress! + written).copyMemory(from: source.baseAddress! + offset, byteCount: count)
                }
                written += count
                offset += count
            }
            if offset == piece.count, left == 0 { advance() }
        }
        bufferedBytes -= written
        return written
    }

    private mutating func writePrefix(_ target: UnsafeMutableRawBufferPointer) -> Int {
        if prefixWritten == 0, target.count >= Self.prefixBytes {
            target[0] = 0
            target.storeBytes(of: UInt32(truncatingIfNeeded: length).bigEndian, toByteOffset: 1, as: UInt32.self)
            prefixWritten = Self.prefixBytes
            return prefixWritten
        }
        let first = prefixWritten
        while prefixWritten < prefixBytes, prefixWritten - first < target.count {
            let shift = UInt64(8 * (prefixBytes - 1 - prefixWritten))
            target[prefixWritten - first] = UInt8(truncatingIfNeeded: UInt64(length) >> shift)
            prefixWritten += 1
        }
        return prefixWritten - first
    }

    private mutating func begin(_ message: Message) {
        hasCurrent = true
        switch message {
        case .whole(let bytes):
            piece = bytes
            length = bytes.count
        case .source(let source):
            self.source = source
            length = source.count
            left = length
        case .run(let bytes), .unframed(let bytes):
            piece = bytes
            prefixWritten = prefixBytes
        }
    }

    private mutating func takePiece() {
        piece = source!.next()
        offset = 0
        precondition(!piece.isEmpty && piece.count <= left, "a message of another length than was said")
        left -= piece.count
    }

    private mutating func advance() {
        endCurrent()
        if let next = waiting.popFirst() { begin(next) }
    }

    private mutating func endCurrent() {
        piece = Bytes()
        source = nil
        (offset, left, length, prefixWritten) = (0, 0, 0, 0)
        hasCurrent = false
    }

    /// Forgets the messages of which nothing is written; how many bytes that was.
    mutating func removeWaiting() -> Int {
        guard prefixWritten > 0 else { return removeAll() }
        let begun = prefixBytes - prefixWritten + piece.count - offset + left
        defer { bufferedBytes = begun }
        waiting.removeAll()
        return bufferedBytes - begun
    }

    /// Forgets what waits; how many bytes that was.
    @discardableResult
    mutating func removeAll() -> Int {
        let forgotten = bufferedBytes
        guard hasCurrent else { return 0 }
        endCurrent()
        bufferedBytes = 0
        waiting.removeAll(keepingCapacity: waiting.count <= 16)
        return forgotten
    }
}
