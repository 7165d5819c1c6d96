import Base

/// What every object is wrapped in: a header, then chunks that are each compressed, and checksummed or encrypted. Each chunk is tied to
/// its place and to the object's path, and the last one is marked. So an object that was cut, altered or renamed does not open.
struct Envelope {
    static let magic: Bytes = "SWAR"
    static let version: UInt16 = 1
    static let saltBytes = 16
    static let headerBytes = 8 + saltBytes
    static let chunkHeadBytes = 8
    static let chunkBytes = 1 << 20

    struct Flags: OptionSet {
        let rawValue: UInt32
        static let packed = Flags(rawValue: 1 << 31)
        static let last = Flags(rawValue: 1 << 30)
    }

    private let cipher: (any ArchiveCipher)?
    private let context: Bytes
    private var checksum = CRC32C()
    private var number: UInt64 = 0

    init(header: Bytes, path: String, cipher: (any ArchiveCipher)?) {
        self.cipher = cipher
        context = Bytes(joining: [header, Bytes(utf8: path)])
        checksum.add(context)
    }

    var tagBytes: Int { cipher == nil ? 4 : 16 }

    /// The chunk's payload and tag.
    mutating func seal(_ payload: Bytes, head: Bytes) -> [Bytes] {
        defer { number += 1 }
        if let cipher { return [cipher.seal(payload, context: context, number: number, head: head)] }
        return [payload, sum(head, payload)]
    }

    mutating func open(_ sealed: Bytes, head: Bytes) -> Bytes? {
        defer { number += 1 }
        if let cipher { return cipher.open(sealed, context: context, number: number, head: head) }
        let payload = sealed[0..<sealed.count - tagBytes]
        return sum(head, payload) == sealed[payload.count..<sealed.count] ? payload : nil
    }

    private mutating func sum(_ head: Bytes, _ payload: Bytes) -> Bytes {
        checksum.add(head)
        checksum.add(payload)
        var writer = ByteWriter()
        writer.write(checksum.value)
        return writer.finish()
    }
}

struct EnvelopeWriter {
    private var header: Bytes?
    private var envelope: Envelope
    private var unwritten = Bytes()
    private var isDone = false

    init(path: String, cipher: (any ArchiveCipher)?) {
        var writer = ByteWriter()
        writer.write(Envelope.magic)
        writer.write(Envelope.version)
        writer.write(UInt16(cipher == nil ? 0 : 1))
        if let cipher { writer.write(cipher.salt(count: Envelope.saltBytes)) } else { writer.writeZeros(Envelope.saltBytes) }
        let header = writer.finish()
        (self.header, envelope) = (header, Envelope(header: header, path: path, cipher: cipher))
    }

    /// The next bytes of the object; nil after the last. `content` is asked until it returns nil.
    mutating func next(from content: () -> Bytes?) -> Bytes? {
        guard !isDone else { return nil }
        var (pieces, count) = (unwritten.isEmpty ? [] : [unwritten], unwritten.count)
        while count <= Envelope.chunkBytes, let piece = content() {
            pieces.append(piece)
            count += piece.count
        }
        let all = pieces.count == 1 ? pieces[0] : Bytes(joining: pieces)
        let plain = all[0..<min(count, Envelope.chunkBytes)]
        (unwritten, isDone) = (all[plain.count..<count], plain.count == count)
        let packed = Self.isWorthPacking(plain) ? Compression.zlib.pack(plain) : nil
        var flags: Envelope.Flags = isDone ? .last : []
        if packed != nil { flags.insert(.packed) }
        var writer = ByteWriter()
        writer.write(UInt32((packed ?? plain).count))
        writer.write(UInt32(plain.count) | flags.rawValue)
        let head = writer.finish()
        return Bytes(joining: [header.take() ?? Bytes(), head] + envelope.seal(packed ?? plain, head: head))
    }

    /// Values that are encrypted or compressed already take longest to pack, and gain nothing. A sample tells.
    private static func isWorthPacking(_ plain: Bytes) -> Bool {
        let (middle, sample) = (plain.count / 2, 64 << 10)
        guard plain.count >= 4 * sample else { return true }
        return Compression.zlib.pack(plain[middle..<middle + sample]).map { $0.count < sample / 10 * 9 } ?? false
    }
}

struct EnvelopeReader {
    private let path: String
    private let cipher: (any ArchiveCipher)?
    private var envelope: Envelope?
    private var unread = Bytes()
    private var offset = 0
    private var isDone = false

    init(path: String, cipher: (any ArchiveCipher)?) { (self.path, self.cipher) = (path, cipher) }

    mutating func feed(_ bytes: Bytes) { unread = unread.isEmpty ? bytes : Bytes(joining: [unread, bytes]) }

    /// The content of the next chunk; nil when more must be fed first, or the last chunk was read.
    mutating func next() throws(ArchiveError) -> Bytes? {
        if envelope == nil, unread.count >= Envelope.headerBytes { try readHeader() }
        guard !isDone, let tagBytes = envelope?.tagBytes, unread.count >= Envelope.chunkHeadBytes else { return nil }
        let (stored, word) = (Int(number(UInt32.self, at: 0)), number(UInt32.self, at: 4))
        let (flags, count) = (Envelope.Flags(rawValue: word), Int(word & (1 << 30 - 1)))
        let damage = ArchiveError.damaged(path, "the chunk at byte \(offset) fails its \(cipher == nil ? "checksum" : "authentication")")
        guard stored <= count, count <= Envelope.chunkBytes else { throw damage }
        guard unread.count >= Envelope.chunkHeadBytes + stored + tagBytes else { return nil }
        let head = take(Envelope.chunkHeadBytes)
        let sealed = take(stored + tagBytes)
        guard let payload = envelope?.open(sealed, head: head) else { throw damage }
        let plain = flags.contains(.packed) ? try? payload.withUnsafeBytes { try Compression.zlib.unpack($0, limit: count) } : payload
        guard let plain, plain.count == count else { throw damage }
        isDone = flags.contains(.last)
        return plain
    }

    func finish() throws(ArchiveError) {
        guard isDone else { throw .damaged(path, "it is cut short at byte \(offset + unread.count)") }
        guard unread.isEmpty else { throw .damaged(path, "bytes follow its end at byte \(offset)") }
    }

    private mutating func readHeader() throws(ArchiveError) {
        guard unread.hasPrefix(Envelope.magic) else { throw .damaged(path, "it does not begin as an archive object does") }
        let version = number(UInt16.self, at: 4)
        guard version == Envelope.version else { throw .damaged(path, "it has format \(version), which this version cannot read") }
        envelope = Envelope(header: take(Envelope.headerBytes), path: path, cipher: cipher)
    }

    private func number<N: FixedWidthInteger & BitwiseCopyable>(_: N.Type, at place: Int) -> N {
        unread.withUnsafeBytes { N(littleEndian: $0.loadUnaligned(fromByteOffset: place, as: N.self)) }
    }

    private mutating func take(_ count: Int) -> Bytes {
        defer { (unread, offset) = (unread[count..<unread.count], offset + count) }
        return unread[0..<count]
    }
}
