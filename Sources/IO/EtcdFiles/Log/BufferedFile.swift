import Base
import Files
import Glibc

/// Reads a file through a window, so that small reads in sequence need no system call.
final class BufferedFile {
    static let windowBytes = 256 << 10

    let path: String
    let size: Int
    let modified: timespec
    private let descriptor: Int32
    private var window = (start: 0, bytes: Bytes())

    init(_ path: String) throws(EtcdFileError) {
        let descriptor = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK)
        var status = stat()
        guard descriptor >= 0, fstat(descriptor, &status) == 0 else { throw EtcdFileError("open", on: path) }
        (self.path, self.descriptor, size, modified) = (path, descriptor, status.st_size, status.st_mtim)
    }

    deinit { close(descriptor) }

    /// Returns fewer bytes at the end of the file.
    func read(at offset: Int, count: Int) throws(EtcdFileError) -> Bytes {
        let count = min(count, size - offset)
        guard count > 0 else { return Bytes() }
        if offset < window.start || offset + count > window.start + window.bytes.count {
            let wanted = min(max(count, Self.windowBytes), size - offset)
            let bytes: Bytes
            do { bytes = try File.read(descriptor, at: offset, count: wanted) } catch { throw EtcdFileError(error, on: path) }
            guard bytes.count == wanted else { throw .invalid("\(path) shrank while it was being read") }
            window = (offset, bytes)
        }
        return window.bytes[offset - window.start..<offset - window.start + count]
    }
}
