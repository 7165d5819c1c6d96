import Base
import Client
import Console
import Disk
import EtcdFiles
import Glibc
import Keyspace
import Synchronization

/// A snapshot of an etcd that runs, on its way into a file that has no name: it is gone with this process, however that ends.
final class EtcdDownload: Sendable {
    private let descriptor: Int32
    private let path: String
    private let bar = ProgressBar()
    private let state = Mutex((bytes: UInt64(0), failure: ToolError?.none))

    /// The file is made in `directory`, or in its nearest ancestor that exists.
    init(near directory: String) throws(ToolError) {
        var directory = directory
        while !DiskPath(directory + "/").isFolder, directory != "." {
            directory = directory.lastIndex(of: "/").map { String(directory[..<$0]) } ?? "."
        }
        path = "temporary file in \(directory)"
        descriptor = DraftFile.openUnnamed(in: directory)
        guard descriptor >= 0 else { throw ToolError("open", on: path) }
    }

    deinit { close(descriptor) }

    func fetch(from etcd: Client) async {
        defer { bar.clear() }
        do throws(ClientError) { try await etcd.eachEtcdSnapshotPiece { self.take($0) } } catch {
            let failure = ToolError(error, at: "etcd")
            state.withLock { $0.failure = $0.failure ?? failure }
        }
    }

    /// The result of `fetch`.
    func file(named name: String = "etcd's snapshot") throws(ToolError) -> BoltFile {
        if let failure = state.withLock({ $0.failure }) { throw failure }
        do { return try BoltFile(fcntl(descriptor, F_DUPFD_CLOEXEC, 0), name: name) } catch { throw ToolError(error) }
    }

    /// For a snapshot that comes from a pipe.
    func append(_ piece: Bytes) throws(ToolError) {
        guard write(piece.array, to: descriptor) else { throw ToolError("write", on: path) }
    }

    func users() throws(ToolError) -> AuthTable {
        let file = try file()
        do { return try file.users() } catch { throw ToolError(error) }
    }

    private func take(_ pieces: [(piece: Bytes, left: UInt64)]) -> Bool {
        state.withLock { state in
            for (piece, left) in pieces {
                guard write(piece.array, to: descriptor) else {
                    state.failure = ToolError("write", on: path)
                    return false
                }
                state.bytes += UInt64(piece.count)
                bar.show(state.bytes, of: state.bytes + left, "\(ProgressBar.size(state.bytes)) from etcd")
            }
            return true
        }
    }
}
