import Base

/// One file of etcd's write-ahead log. A frame is an 8-byte length and a `walpb.Record`, padded to 8 bytes. Each record's CRC-32C
/// continues that of the record before it, across files. Preallocated zeros follow the last frame.
struct LogSegment {
    enum Kind: UInt64 { case metadata = 1, entry, state, checksum, snapshot }

    struct Record {
        var kind: Kind
        var checksum: UInt32
        /// Where its data is in the file.
        var data: Range<Int>
        /// Whether the frame's length agrees with the record's own.
        var isFramed: Bool

        var next: Int { (data.upperBound + 7) & ~7 }
    }

    private static let sectorBytes = 512
    private static let zeros = Bytes([UInt8](repeating: 0, count: 64 << 10))

    let file: BufferedFile

    /// Visits every record. `checksum` is nil before the oldest file. Returns whether the file ends with an interrupted write.
    func read(
        checksum: inout UInt32?, isLast: Bool, _ visit: (Record, Bytes) throws(EtcdFileError) -> Void
    ) throws(EtcdFileError) -> Bool {
        var offset = 0
        while let record = try record(at: offset), try follows(record, checksum) {
            guard record.isFramed else { throw damage(at: offset, "invalid record length") }
            let data = try file.read(at: record.data.lowerBound, count: record.data.count)
            do { try visit(record, data) } catch { throw damage(at: offset, error.description) }
            (checksum, offset) = (record.checksum, record.next)
        }
        guard offset > 0 else { throw damage(at: 0, "it has no valid header, or does not continue the previous file") }
        var isBlank = true
        for start in stride(from: offset, to: file.size, by: Self.zeros.count) where try !isZero(start, Self.zeros.count) {
            isBlank = false
            // etcd would take a zeroed sector for the end of the log, and drop the acknowledged writes after it.
            for place in stride(from: start, to: min(start + Self.zeros.count, file.size), by: 8) where try hasChain(at: place) {
                throw damage(at: offset, "an unreadable record is followed by intact ones")
            }
        }
        guard !isBlank else { return false }
        guard isLast, try isTorn(at: offset) else { throw damage(at: offset, "checksum mismatch") }
        return true
    }

    private func record(at offset: Int) throws(EtcdFileError) -> Record? {
        var reader = ByteReader(try file.read(at: offset, count: 32))
        func field(_ tag: UInt8) -> UInt64? { (try? reader.read(UInt8.self)) == tag ? try? reader.readVarint() : nil }
        guard let frame = try? reader.read(UInt64.self), let kind = field(0x08).flatMap(Kind.init),
            let checksum = field(0x10).flatMap(UInt32.init(exactly:)), let length = kind == .checksum ? 0 : field(0x1a),
            length <= file.size - offset - reader.offset
        else { return nil }
        let (start, size) = (offset + reader.offset, UInt64(reader.offset - 8) + length)
        let padding = (8 - size % 8) % 8
        let expected = padding == 0 ? size : size | (0x80 | padding) << 56
        return Record(kind: kind, checksum: checksum, data: start..<start + Int(length), isFramed: frame == expected)
    }

    private func follows(_ record: Record, _ previous: UInt32?) throws(EtcdFileError) -> Bool {
        guard let previous else { return record.kind == .checksum }
        var sum = CRC32C(continuing: previous)
        sum.add(try file.read(at: record.data.lowerBound, count: record.data.count))
        return sum.value == record.checksum
    }

    private func hasChain(at offset: Int) throws(EtcdFileError) -> Bool {
        guard let first = try record(at: offset), first.isFramed, let second = try record(at: first.next), second.isFramed else {
            return false
        }
        return try follows(second, first.checksum)
    }

    /// etcd's rule: the frame goes beyond the file, or one of its sectors was never written.
    private func isTorn(at offset: Int) throws(EtcdFileError) -> Bool {
        var reader = ByteReader(try file.read(at: offset, count: 8))
        guard let frame = try? reader.read(UInt64.self), frame != 0 else { return true }
        var start = offset + 8
        let end = (start + Int(frame & (1 << 56 - 1)) + 7) & ~7
        while start < end, end <= file.size {
            let count = min(Self.sectorBytes - start % Self.sectorBytes, end - start)
            if try isZero(start, count) { return true }
            start += count
        }
        return end > file.size
    }

    private func isZero(_ offset: Int, _ count: Int) throws(EtcdFileError) -> Bool {
        let bytes = try file.read(at: offset, count: count)
        return bytes == Self.zeros[0..<bytes.count]
    }

    private func damage(at offset: Int, _ what: String) -> EtcdFileError { .invalid("\(file.path) is damaged at byte \(offset): \(what)") }
}
