/// Reads the headers of a client's frames before nghttp2 does, to measure unfinished header blocks and to drop stray resets.
///
/// A stray RST_STREAM names a stream that the client never began. nghttp2 ends the connection for it (RFC 9113, 5.1). But grpc-go
/// sends one when a GOAWAY crosses a call that it was about to begin, and its other calls would all end in doubt.
struct FrameScanner {
    /// Bytes of the present frame that are still to come: at first of the client's preface.
    private var left = 24
    private var isLeftOut = false
    /// The first bytes of a frame whose header has not come whole.
    private var head: [UInt8] = []
    /// The newest stream that the client began.
    private var newest: UInt32 = 0

    /// Length of the last header block's frames so far, and whether more of them must follow.
    private var blockBytes = 0
    private var blockGoesOn = false

    private static let headBytes = 9

    /// Bytes that have come of an unfinished header block. nghttp2 buffers them, and does not tell how many they are.
    var unfinishedHeaderBytes: Int { blockGoesOn || left > 0 ? max(0, blockBytes - left) : 0 }

    /// Gives `bytes` on to `feed`, in as few pieces as it takes: mostly one.
    mutating func pass(_ bytes: UnsafeRawBufferPointer, to feed: (UnsafeRawBufferPointer) -> Void) {
        /// What stands before it was given on, or left out.
        var from = 0
        var at = 0
        func give(through end: Int) {
            if end > from { feed(UnsafeRawBufferPointer(rebasing: bytes[from..<end])) }
        }
        while at < bytes.count {
            if left > 0 {
                let count = min(left, bytes.count - at)
                left -= count
                at += count
                if isLeftOut { from = at }
            } else if head.isEmpty, bytes.count - at >= Self.headBytes {
                begin(UnsafeRawBufferPointer(rebasing: bytes[at..<at + Self.headBytes]))
                if isLeftOut { give(through: at) }
                at += Self.headBytes
                if isLeftOut { from = at }
            } else {
                give(through: at)
                let count = min(Self.headBytes - head.count, bytes.count - at)
                head.append(contentsOf: bytes[at..<at + count])
                at += count
                from = at
                guard head.count == Self.headBytes else { return }
                head.withUnsafeBytes { whole in
                    begin(whole)
                    if !isLeftOut { feed(whole) }
                }
                head.removeAll(keepingCapacity: true)
            }
        }
        give(through: at)
    }

    /// A frame begins (RFC 9113, 4.1): 24 bits of length, 8 of type, 8 of flags, 31 of stream.
    private mutating func begin(_ header: UnsafeRawBufferPointer) {
        left = Int(header[0]) << 16 | Int(header[1]) << 8 | Int(header[2])
        let stream = UInt32(bigEndian: header.loadUnaligned(fromByteOffset: 5, as: UInt32.self)) & 0x7fff_ffff
        isLeftOut = header[3] == 3 && stream > newest
        if header[3] == 1 { newest = max(newest, stream) }
        // HEADERS is 1, CONTINUATION 9, and END_HEADERS their flag 4.
        let isOfBlock = header[3] == 1 || header[3] == 9
        blockBytes = isOfBlock ? (blockGoesOn ? blockBytes : 0) + left : 0
        blockGoesOn = isOfBlock && header[4] & 4 == 0
    }
}
