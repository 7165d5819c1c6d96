import Files
import Glibc

/// Streams a text file as `TextDecoder` decodes it.
package final class TextReader {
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
    private var decoder = TextDecoder()
    private var decoded: ArraySlice<UInt8> = []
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

    /// Waits only until some text is available, so a program at the other end of a pipe can wait for each response.
    private func fill() throws(UsageError) -> Bool {
        while decoded.isEmpty, !isAtEnd {
            do throws(FileError) {
                let chunk = try File.readAvailable(descriptor, upTo: 64 << 10)
                isAtEnd = chunk.isEmpty
                bytesRead += UInt64(chunk.count)
                decoded = try decoder.decode(chunk, isLast: isAtEnd)[...]
            } catch {
                throw UsageError("cannot read \(name): \(error)")
            }
        }
        return !decoded.isEmpty
    }
}
