import CFiles
import Files
import Glibc
import Storage

/// A file or folder in a data directory. Every change is durable when it returns.
public struct DiskPath: Sendable, CustomStringConvertible {
    public let description: String

    public init(_ path: String) { description = path }

    public static func / (folder: DiskPath, name: String) -> DiskPath { DiskPath("\(folder)/\(name)") }

    public var exists: Bool { kind != nil }
    public var isFolder: Bool { kind == S_IFDIR }
    public var isFile: Bool { kind == S_IFREG }

    private var kind: mode_t? {
        var status = stat()
        return stat(description, &status) == 0 ? status.st_mode & S_IFMT : nil
    }

    /// Of the regular files in this folder, in order. Empty if the folder is missing.
    public func fileNames() throws(RealDirectory.Failure) -> [String] {
        do { return try Folder.names(in: description) { (self / $0).isFile }.sorted() } catch {
            guard error.isMissing else { throw .disk(path: description, DiskError(error.code, from: error.call, nil)) }
            return []
        }
    }

    /// Survives writes, renames and changes of owner, and differs in a copy. The inode alone would not, because numbers are reused.
    public var fileID: String? {
        var (inode, birth): (UInt64, UInt64) = (0, 0)
        return files_identify(description, &inode, &birth) == 0 ? "\(inode)-\(birth)" : nil
    }

    /// Makes its parents too.
    public func makeFolder() throws(RealDirectory.Failure) {
        do { try RealDirectory.make(description) } catch { throw .disk(path: description, error) }
    }

    /// Returns false, and changes nothing, if a mount point is in the way, or the folder is in a lower layer of overlayfs.
    public func moveIfPossible(to target: DiskPath) throws(RealDirectory.Failure) -> Bool {
        try finish("rename", rename(description, target.description), tolerating: [EBUSY, EXDEV], syncing: [target, self])
    }

    public func move(to target: DiskPath) throws(RealDirectory.Failure) {
        try finish("rename", rename(description, target.description), syncing: [target, self])
    }

    /// Swaps the two atomically. Returns false, and changes nothing, on a file system that cannot, such as NFS or overlayfs.
    public func exchange(with other: DiskPath) throws(RealDirectory.Failure) -> Bool {
        try finish(
            "renameat2", files_exchange(description, other.description), tolerating: [EINVAL, ENOSYS, EOPNOTSUPP, EXDEV],
            syncing: [other, self])
    }

    /// Does nothing if it is missing, or a folder that has content, is mounted or is a link.
    public func remove() throws(RealDirectory.Failure) {
        try finish(
            "remove", isFolder ? rmdir(description) : unlink(description), tolerating: [ENOENT, ENOTEMPTY, ENOTDIR, EBUSY], syncing: [self])
    }

    @discardableResult
    private func finish(
        _ call: String, _ result: Int32, tolerating: @autoclosure () -> [Int32] = [], syncing changed: @autoclosure () -> [DiskPath]
    ) throws(RealDirectory.Failure) -> Bool {
        let code = errno
        if result != 0, tolerating().contains(code) { return false }
        do throws(DiskError) {
            guard result == 0 else { throw DiskError(code, from: call, nil) }
            for path in changed() { try RealDirectory.syncParent(of: path.description) }
        } catch {
            throw .disk(path: description, error)
        }
        return true
    }
}
