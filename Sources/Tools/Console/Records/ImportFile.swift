import Base
import Glibc

/// An input that can be read twice, in chunks of UTF-8. Standard input or a pipe is first copied to an unlinked temporary file.
package final class ImportFile {
    package let name: String
    package private(set) var size: UInt64 = 0
    private var descriptor: Int32
    private var reader: TextReader?

    package var position: UInt64 { reader?.bytesRead ?? 0 }

    /// `-` is standard input.
    package init(_ path: String) throws(ToolError) {
        name = path == "-" ? "standard input" : path
        descriptor = path == "-" ? dup(STDIN_FILENO) : open(path, O_RDONLY | O_CLOEXEC)
        var status = stat()
        guard descriptor >= 0, fstat(descriptor, &status) == 0 else { throw ToolError("open", on: name) }
        if path == "-" {
            try spool(TextReader.standardInput)
        } else if status.st_mode & S_IFMT == S_IFREG {
            size = UInt64(status.st_size)
        } else {
            try spool(TextReader(descriptor, named: name))
        }
    }

    deinit { close(descriptor) }

    private func spool(_ source: TextReader) throws(ToolError) {
        let directory = getenv("TMPDIR").flatMap { $0.pointee == 0 ? nil : String(cString: $0) } ?? "/var/tmp"
        let label = "temporary file in \(directory) ($TMPDIR)"
        var copy = DraftFile.openUnnamed(in: directory)
        guard copy >= 0 else { throw ToolError("create", on: label) }
        defer { close(copy) }
        let bar = ProgressBar()
        reader = source
        while case let chunk = try nextChunk(), !chunk.isEmpty {
            size += UInt64(chunk.count)
            guard write(chunk, to: copy) else { throw ToolError("write", on: label) }
            bar.show(0, of: 0, "read \(ProgressBar.size(size))")
        }
        swap(&descriptor, &copy)
    }

    /// Up to `count` bytes from the start.
    package func start(count: Int) -> Bytes { Bytes(capacity: count) { max(0, pread(descriptor, $0.baseAddress, $0.count, 0)) } }

    /// Starts a pass.
    func rewind() throws(ToolError) {
        guard lseek(descriptor, 0, SEEK_SET) == 0 else { throw ToolError("seek", on: name) }
        reader = TextReader(descriptor, named: name)
    }

    /// Empty at the end.
    func nextChunk() throws(ToolError) -> [UInt8] {
        do { return try reader?.nextChunk() ?? [] } catch { throw ToolError(error.message, code: .damaged) }
    }
}
