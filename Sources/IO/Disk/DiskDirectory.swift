import Base
import Files
import Glibc
import LogFormat
import Storage

/// A data directory of the real disk, held by this process alone.
public final class RealDirectory: DirectoryImage, Sendable {
    public let executor: DiskExecutor
    let descriptor: DiskExecutor.Descriptor

    /// Why a data directory cannot be used.
    public enum Failure: Error, Equatable, CustomStringConvertible {
        /// Another process has it open.
        case inUse(path: String)
        case disk(path: String, DiskError)

        public var description: String {
            switch self {
            case .inUse(let path): "\(path) is in use by another process: stop that process, or use a different --data-dir"
            case .disk(let path, let error): "\(path.abridged): \(error.call) failed: \(error.message)"
            }
        }
    }

    /// Opens the directory, and makes it, with its parents, when it is not there. It stays locked as long as the
    /// process lives: two members on one log would be the end of it.
    public init(path: String) throws(Failure) {
        do throws(DiskError) {
            try Self.make(path)
            let number = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
            guard number >= 0 else { throw DiskError(errno, from: "open", nil) }
            descriptor = DiskExecutor.Descriptor(number)
        } catch {
            throw .disk(path: path, error)
        }
        guard flock(descriptor.number, LOCK_EX | LOCK_NB) == 0 else {
            let code = errno
            throw code == EWOULDBLOCK ? .inUse(path: path) : .disk(path: path, DiskError(code, from: "flock", nil))
        }
        executor = DiskExecutor(path: path, directory: descriptor)
    }

    static func make(_ path: String) throws(DiskError) {
        do { try Folder.make(path, mode: 0o700) } catch { throw DiskError(error.code, from: error.call, nil) }
    }

    public static func syncParent(of path: String) throws(DiskError) {
        do { try Folder.sync(Folder.parent(of: path), isRequired: true) } catch { throw DiskError(error.code, from: error.call, nil) }
    }

    public func list() throws(DiskError) -> [(file: DiskFile, size: Int)] { try Self.list(descriptor) }

    /// The names of what belongs to somebody else. Hidden files, and what a new file system brings along, do not count.
    public func foreignNames() throws(DiskError) -> [String] {
        try Self.names(descriptor).filter { DiskFile(name: $0) == nil && !$0.hasPrefix(".") && $0 != "lost+found" }.sorted()
    }

    public func read(_ file: DiskFile, offset: Int, count: Int) throws(DiskError) -> Bytes {
        try executor.read(file, offset: offset, count: count)
    }

    public func perform(_ steps: [DiskStep]) throws(DiskError) {
        var reads: [Bytes] = []
        for step in steps { try executor.perform(step, &reads) }
    }
}
