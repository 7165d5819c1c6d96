import Base

/// Cuts the bytes of a stream's DATA frames into messages. A message that lies whole in one piece is lent from
/// there; only what is split is copied together.
struct MessageAssembler: ~Copyable {
    enum Fault: Error, Equatable {
        case badFlag(UInt8)
        case tooLong(length: Int, limit: Int)

        var status: Status {
            switch self {
            case .badFlag(let flag): Status(.internal, "a gRPC message has the invalid flag \(flag)")
            case .tooLong(let length, let limit):
                Status(.resourceExhausted, "a message of \(length) bytes is over the limit of \(limit)")
            }
        }
    }

    /// A split message so far, its prefix included.
    private var base: UnsafeMutableRawPointer?
    /// How much memory this holds.
    private(set) var capacity = 0
    private var count = 0
    /// The message in `base` was lent: its bytes are to be forgotten at the next call.
    private var wasLent = false
    /// Whether the last message is compressed as `grpc-encoding` says.
    private(set) var isCompressed = false
    /// Of the split message, with its prefix; 0 while that is not known.
    private(set) var expectedBytes = 0
    /// No more bytes are expected for now, so memory does not grow ahead beyond this size.
    var growthLimit = Int.max

    /// Memory up to this size is kept between messages.
    private static let keptCapacity = 16 << 10

    init() {}

    deinit { base?.deallocate() }

    /// In the middle of a message.
    var isPartial: Bool { partialBytes > 0 }
    var partialBytes: Int { wasLent ? 0 : count }

    /// The next message in `chunk`, which becomes what follows it; nil when the rest was kept for later. What is
    /// returned is lent until the next call, or until `chunk`'s bytes go.
    mutating func next(
        from chunk: inout UnsafeRawBufferPointer, limit: Int
    ) throws(Fault) -> UnsafeRawBufferPointer? {
        if wasLent { forget() }
        let prefix = MessageQueue.prefixBytes
        if count == 0, chunk.count >= prefix {
            let length = try length(of: chunk, limit: limit)
            if chunk.count >= prefix + length {
                defer { chunk = UnsafeRawBufferPointer(rebasing: chunk[(prefix + length)...]) }
                return UnsafeRawBufferPointer(rebasing: chunk[prefix..<prefix + length])
            }
        }
        guard !chunk.isEmpty else { return nil }
        if count < prefix {
            keep(&chunk, upTo: prefix, atLeast: prefix)
            if count < prefix { return nil }
        }
        let length = try length(of: UnsafeRawBufferPointer(start: base, count: prefix), limit: limit)
        expectedBytes = prefix + length
        keep(&chunk, upTo: prefix + length, atLeast: min(prefix + length, count + chunk.count))
        guard count == prefix + length else { return nil }
        wasLent = true
        return UnsafeRawBufferPointer(start: base! + prefix, count: length)
    }

    /// Forgets everything and gives its memory back.
    mutating func removeAll() {
        (count, expectedBytes, growthLimit) = (0, 0, .max)
        wasLent = false
        guard capacity > 0 else { return }
        base?.deallocate()
        base = nil
        capacity = 0
    }

    private mutating func forget() {
        (count, expectedBytes, growthLimit) = (0, 0, .max)
        wasLent = false
        if capacity > Self.keptCapacity { removeAll() }
    }

    /// Moves bytes from `chunk` until `total` are held. Memory grows with what has come, never with what a prefix
    /// promises: a client that promises much and sends nothing costs nothing.
    private mutating func keep(_ chunk: inout UnsafeRawBufferPointer, upTo total: Int, atLeast needed: Int) {
        if capacity < needed { grow(to: min(total, max(needed, needed <= growthLimit ? min(4 * capacity, growthLimit) : 4 * capacity))) }
        let taken = min(total - count, chunk.count)
        guard taken > 0 else { return }
        (base! + count).copyMemory(from: chunk.baseAddress!, byteCount: taken)
        count += taken
        chunk = UnsafeRawBufferPointer(rebasing: chunk[taken...])
    }

    private mutating func grow(to size: Int) {
        let larger = UnsafeMutableRawPointer.allocate(byteCount: size, alignment: 8)
        if let base {
            larger.copyMemory(from: base, byteCount: count)
            base.deallocate()
        }
        base = larger
        capacity = size
    }

    private mutating func length(of prefix: UnsafeRawBufferPointer, limit: Int) throws(Fault) -> Int {
        guard prefix[0] <= 1 else { throw .badFlag(prefix[0]) }
        isCompressed = prefix[0] == 1
        let length = Int(UInt32(bigEndian: prefix.loadUnaligned(fromByteOffset: 1, as: UInt32.self)))
        guard length <= limit else { throw .tooLong(length: length, limit: limit) }
        return length
    }
}
