import Base
import Console
import EtcdFiles
import Glibc
import Keyspace

/// A backup or an etcd snapshot, in a file or a pipe. It can be read once.
final class BackupFile {
    private static let pieceBytes = 1 << 20

    private let name: String
    private let descriptor: Int32
    /// Nil for a pipe or standard input.
    private let size: UInt64?
    /// The bytes that were read to tell the format.
    private var start = Bytes()

    /// Whether that is a file, and no directory.
    static func isFile(_ path: String) -> Bool {
        var status = stat()
        return stat(path, &status) == 0 && status.st_mode & S_IFMT == S_IFREG
    }

    /// `-` is standard input.
    init(_ path: String) throws(ToolError) {
        let isPiped = path == "-"
        name = isPiped ? "standard input" : path
        descriptor = isPiped ? dup(STDIN_FILENO) : open(path, O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else { throw Self.unreadable(name) }
        var status = stat()
        size = !isPiped && fstat(descriptor, &status) == 0 && status.st_mode & S_IFMT == S_IFREG ? UInt64(status.st_size) : nil
        while start.count < Compression.startBytes, let piece = try nextPiece() { start = start.appending(piece) }
        // A key may hold a tar file, so only a file in no known format counts as packed.
        let isKnown = isEtcdSnapshot || start.hasPrefix("SWbk")
        if !isKnown, let refusal = Compression.refusal(of: name, startingWith: start) { throw ToolError(refusal, code: .damaged) }
    }

    deinit { close(descriptor) }

    var isEtcdSnapshot: Bool { BoltFile.begins(start) }
    /// Of either format, whole or not. etcd's own database, unlike a snapshot of it, has no checksum at its end.
    var isBackup: Bool { start.hasPrefix("SWbk") || isEtcdSnapshot && size.map(BackupDecoder.mayHaveSum) == true }

    /// Reads only the headers of a file. Nil if Swiftwater did not write it.
    func origin() throws -> BackupOrigin? {
        if isEtcdSnapshot { return try EtcdFile.origin(of: BoltFile(name)) }
        var decoder = BackupDecoder(checking: ())
        if size.map(BackupDecoder.mayHaveSum) ?? true { decoder.sum = SHA256() }
        try decoder.feed(start)
        while decoder.contentHead == nil, let piece = try nextPiece() { try decoder.feed(piece) }
        // The decoder holds the last bytes back, and those may be all of a small backup.
        if decoder.contentHead == nil { try decoder.finishChecking() }
        return decoder.origin
    }

    var isPipe: Bool { size == nil }

    /// A bbolt file needs random access, so a pipe is first copied to a temporary file near `directory`.
    func etcdSnapshot(bufferedNear directory: String) throws(ToolError) -> BoltFile {
        let copy = try EtcdDownload(near: directory)
        try forEachPiece { (piece) throws(ToolError) in try copy.append(piece) }
        return try copy.file(named: name)
    }

    /// Puts what a backup holds into `keyspace`.
    func read(into keyspace: inout Keyspace) throws(ToolError) -> BackupSummary {
        var decoder = BackupDecoder()
        let summary = try feed(&decoder)
        do { keyspace = try decoder.finish() } catch { throw damaged(error) }
        return summary
    }

    /// The same without a keyspace.
    func check() throws(ToolError) -> BackupSummary {
        var decoder = BackupDecoder(checking: ())
        return try feed(&decoder)
    }

    private func damaged(_ fault: BackupFault) -> ToolError { ToolError("\(name): \(fault)", code: .damaged) }

    private static func unreadable(_ path: String) -> ToolError {
        ToolError("\(path.abridged): \(String(cString: strerror(errno)))", code: .diskError)
    }

    private func feed(_ decoder: inout BackupDecoder) throws(ToolError) -> BackupSummary {
        if size.map(BackupDecoder.mayHaveSum) ?? true { decoder.sum = SHA256() }
        let bar = ProgressBar()
        defer { bar.clear() }
        try forEachPiece { (piece) throws(ToolError) in
            do throws(BackupFault) { try decoder.feed(piece) } catch { throw damaged(error) }
            bar.show(
                decoder.byteCount, of: size ?? 0,
                "\(ProgressBar.size(decoder.byteCount)), \(grouped(UInt64(decoder.keyCount))) keys")
        }
        do throws(BackupFault) {
            let content = try decoder.finishChecking()
            return try BackupSummary(decoder, content)
        } catch {
            throw damaged(error)
        }
    }

    private func forEachPiece(_ take: (Bytes) throws(ToolError) -> Void) throws(ToolError) {
        try take(start)
        while let piece = try nextPiece() { try take(piece) }
    }

    private func nextPiece() throws(ToolError) -> Bytes? {
        let piece = try Bytes(capacity: Self.pieceBytes) { (buffer) throws(ToolError) -> Int in
            while true {
                let count = Glibc.read(descriptor, buffer.baseAddress, buffer.count)
                if count >= 0 { return count }
                guard errno == EINTR else { throw Self.unreadable(name) }
            }
        }
        return piece.isEmpty ? nil : piece.compacted()
    }
}

extension BackupDecoder {
    /// Nil until both headers have been read.
    var origin: BackupOrigin? {
        guard let head, let contentHead else { return nil }
        return BackupOrigin(head: head, content: contentHead)
    }
}
