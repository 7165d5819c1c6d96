import Glibc

/// Streams a text file as Unix or Windows saves it. A byte order mark is dropped, and UTF-16 becomes UTF-8. Other bytes are never altered.
package final class TextReader {
    private enum Encoding { case bytes, littleEndian, bigEndian }

    static let maxLineBytes = 256 << 20
    /// Shared, because a password and then commands may come from the same input. For one thread at a time.
    package nonisolated(unsafe) static let standardInput = TextReader(STDIN_FILENO, named: "standard input")

    /// The number of the line that `nextLine` returned last, from 1.
    package private(set) var lineNumber = 0
    /// Whether the latest line ending was CRLF; nil if the latest line had none.
    private(set) var endedInCRLF: Bool?
    /// Bytes consumed from the descriptor.
    private(set) var bytesRead: UInt64 = 0

    private let descriptor: Int32
    private let name: String
    private var encoding: Encoding?
    private var undecoded: [UInt8] = []
    private var decoded: ArraySlice<UInt8> = []
    private var utf16Line = 1
    private var isAtEnd = false

    /// `name` is for errors. The caller closes the descriptor.
    package init(_ descriptor: Int32, named name: String) { (self.descriptor, self.name) = (descriptor, name) }

    /// The next line without its LF or CRLF; nil at the end.
    package func nextLine() throws(UsageError) -> [UInt8]? {
        var line: [UInt8] = []
        while line.last != 10, try fill() {
            let end = decoded.firstIndex(of: 10).map { $0 + 1 } ?? decoded.endIndex
            line += decoded[..<end]
            decoded = decoded[end...]
            guard line.count <= Self.maxLineBytes else {
                throw UsageError("\(name): line \(lineNumber + 1) exceeds the limit of \(Self.maxLineBytes >> 20) MiB")
            }
        }
        guard !line.isEmpty else { return nil }
        lineNumber += 1
        endedInCRLF = line.last == 10 ? line.dropLast().last == 13 : nil
        if line.last == 10 { line.removeLast() }
        if line.last == 13 { line.removeLast() }
        return line
    }

    /// The next bytes, line endings included; nil at the end.
    func nextChunk() throws(UsageError) -> [UInt8]? {
        guard try fill() else { return nil }
        defer { decoded = [] }
        return Array(decoded)
    }

    /// All remaining lines, each ending in LF. Input over the limit is refused, never cut.
    package func remainingText(limit: Int) throws(UsageError) -> [UInt8] {
        var text: [UInt8] = []
        while let line = try nextLine() {
            text += line + [10]
            guard text.count <= limit else { throw UsageError("\(name) exceeds the limit of \(limit >> 20) MiB") }
        }
        return text
    }

    /// Waits only until some text is available, so a program at the other end of a pipe can wait for each response.
    private func fill() throws(UsageError) -> Bool {
        while decoded.isEmpty, !isAtEnd {
            var buffer = [UInt8](repeating: 0, count: 64 << 10)
            let count = read(descriptor, &buffer, buffer.count)
            if count < 0, errno == EINTR { continue }
            guard count >= 0 else { throw UsageError("cannot read \(name): \(String(cString: strerror(errno)))") }
            isAtEnd = count == 0
            bytesRead += UInt64(count)
            undecoded += buffer[..<count]
            if encoding == nil { try detectEncoding() }
            if encoding == .bytes { (decoded, undecoded) = (undecoded[...], []) } else if encoding != nil { try decodeUTF16() }
        }
        return !decoded.isEmpty
    }

    private func detectEncoding() throws(UsageError) {
        guard undecoded.count >= 4 || undecoded.contains(10) || isAtEnd else { return }
        if undecoded.starts(with: [0xff, 0xfe, 0, 0]) || undecoded.starts(with: [0, 0, 0xfe, 0xff]) {
            throw UsageError("\(name) is UTF-32; save it as UTF-8")
        }
        let marks: [([UInt8], Encoding)] = [([0xef, 0xbb, 0xbf], .bytes), ([0xff, 0xfe], .littleEndian), ([0xfe, 0xff], .bigEndian)]
        if let (mark, marked) = marks.first(where: { undecoded.starts(with: $0.0) }) {
            undecoded.removeFirst(mark.count)
            encoding = marked
            return
        }
        // UTF-16 without a mark shows in the zero bytes of its first two characters (RFC 4627, section 3).
        let zeros = undecoded.prefix(4).map { $0 == 0 }
        encoding = zeros == [false, true, false, true] ? .littleEndian : zeros == [true, false, true, false] ? .bigEndian : .bytes
    }

    private func decodeUTF16() throws(UsageError) {
        let high = encoding == .bigEndian ? 0 : 1
        var units = stride(from: 0, to: undecoded.count - 1, by: 2).map {
            UInt16(undecoded[$0 + high]) << 8 | UInt16(undecoded[$0 + 1 - high])
        }
        if let last = units.last, UTF16.isLeadSurrogate(last) { units.removeLast() }
        undecoded.removeFirst(2 * units.count)
        var text: [UInt8] = []
        let isInvalid = transcode(units.makeIterator(), from: UTF16.self, to: UTF8.self, stoppingOnError: true) { text.append($0) }
        utf16Line += text.count { $0 == 10 }
        if isInvalid || isAtEnd && !undecoded.isEmpty { throw UsageError("\(name): line \(utf16Line) is not valid UTF-16") }
        decoded = text[...]
    }
}
