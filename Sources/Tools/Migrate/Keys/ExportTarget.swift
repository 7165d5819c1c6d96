import Console
import Glibc

/// The destination of an export. A regular file is written under a temporary name and renamed when complete.
struct ExportTarget: Sendable {
    private let name: String
    private let descriptor: Int32
    private var replacement: (draft: String, path: String)?

    var isTerminal: Bool { isatty(descriptor) == 1 }
    /// As after `export | head`.
    var isClosedPipe: Bool {
        var state = pollfd(fd: descriptor, events: 0, revents: 0)
        return poll(&state, 1, 0) == 1 && state.revents & Int16(POLLERR) != 0
    }
    var isFile: Bool { replacement != nil }

    /// `-` is standard output.
    init(_ path: String) throws(Failure) {
        name = path == "-" ? "standard output" : path
        var status = stat()
        if path == "-" || path == "/dev/stdout" {
            descriptor = dup(STDOUT_FILENO)
        } else if stat(path, &status) == 0, status.st_mode & S_IFMT != S_IFREG {
            descriptor = open(path, O_WRONLY | O_CLOEXEC)
        } else {
            let resolved = realpath(path, nil)
            defer { free(resolved) }
            let path = resolved.map { String(cString: $0) } ?? path
            let draft = "\(path).\(UInt32.random(in: 0 ... .max)).partial"
            replacement = (draft, path)
            descriptor = open(draft, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0o600)
        }
        guard descriptor >= 0 else { throw Failure("open", on: name) }
    }

    func append(_ lines: [UInt8]) throws(Failure) {
        if isTerminal { StatusLine.makeWay() }
        guard write(isTerminal ? ExportFormat.forTerminal(lines) : lines, to: descriptor) else { throw Failure("write", on: name) }
    }

    func commit() throws(Failure) {
        guard !isFile || fsync(descriptor) == 0, close(descriptor) == 0 else { throw Failure("write", on: name) }
        guard let (draft, path) = replacement else { return }
        guard rename(draft, path) == 0 else { throw Failure("rename", on: draft) }
        try BackupTarget.syncDirectory(of: path)
    }

    func discard() {
        if let replacement { unlink(replacement.draft) }
    }
}
