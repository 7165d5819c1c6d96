import Glibc

/// Drops a byte order mark, and turns marked UTF-16 into UTF-8. Other bytes are never altered. Foundation decodes no stream.
package struct TextDecoder {
    private enum Encoding { case bytes, littleEndian, bigEndian }

    private static let marks: [(bytes: [UInt8], encoding: Encoding)] = [
        ([0xef, 0xbb, 0xbf], .bytes), ([0xff, 0xfe], .littleEndian), ([0xfe, 0xff], .bigEndian),
    ]

    private var encoding: Encoding?
    private var undecoded: [UInt8] = []
    private var utf16Line = 1

    package init() {}

    package static func decode(_ file: [UInt8]) throws(FileError) -> [UInt8] {
        var decoder = TextDecoder()
        return try decoder.decode(file, isLast: true)
    }

    /// Holds back an incomplete mark or character until the next chunk.
    package mutating func decode(_ chunk: [UInt8], isLast: Bool) throws(FileError) -> [UInt8] {
        undecoded += chunk
        if encoding == nil {
            guard undecoded.count >= 4 || undecoded.contains(10) || isLast else { return [] }
            let mark = Self.marks.first { undecoded.starts(with: $0.bytes) }
            undecoded.removeFirst(mark?.bytes.count ?? 0)
            encoding = mark?.encoding ?? .bytes
            // UTF-32, and UTF-16 without a mark, would begin with a NUL.
            guard encoding == .bytes ? !undecoded.prefix(2).contains(0) : !undecoded.starts(with: [0, 0]) else {
                throw FileError(code: EILSEQ, reason: "it is not UTF-8 text; save it as UTF-8")
            }
        }
        guard encoding == .bytes else { return try decodeUTF16(isLast: isLast) }
        defer { undecoded = [] }
        return undecoded
    }

    private mutating func decodeUTF16(isLast: Bool) throws(FileError) -> [UInt8] {
        let high = encoding == .bigEndian ? 0 : 1
        var units = stride(from: 0, to: undecoded.count - 1, by: 2).map {
            UInt16(undecoded[$0 + high]) << 8 | UInt16(undecoded[$0 + 1 - high])
        }
        if let last = units.last, UTF16.isLeadSurrogate(last) { units.removeLast() }
        undecoded.removeFirst(2 * units.count)
        var text: [UInt8] = []
        let isInvalid = transcode(units.makeIterator(), from: UTF16.self, to: UTF8.self, stoppingOnError: true) { text.append($0) }
        utf16Line += text.count { $0 == 10 }
        if isInvalid || isLast && !undecoded.isEmpty {
            throw FileError(code: EILSEQ, reason: "line \(utf16Line) is not valid UTF-16; save it as UTF-8")
        }
        return text
    }
}
