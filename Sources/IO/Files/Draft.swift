import Glibc

/// A file that gets its name only when it is complete and synced. It has its final mode from the start. Without `commit`, it is removed.
package final class Draft {
    package let descriptor: Int32
    private let path: String
    private let draftPath: String

    /// `draftPath` is in the folder of `path`, and does not exist yet.
    package init(of path: String, at draftPath: String, mode: mode_t) throws(FileError) {
        let descriptor = open(draftPath, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode)
        guard descriptor >= 0 else { throw FileError(call: "open", path: path) }
        self.descriptor = descriptor
        self.path = path
        self.draftPath = draftPath
    }

    deinit {
        unlink(draftPath)
        close(descriptor)
    }

    package func write(_ bytes: RawSpan) throws(FileError) {
        guard File.write(bytes, to: descriptor) else { throw FileError(call: "write", path: path) }
    }

    /// Replaces the file at `path`. With `keptName`, that file gets this name first, which must be unused.
    package func commit(keepingOldFileAs keptName: String? = nil) throws(FileError) {
        guard fsync(descriptor) == 0 else { throw FileError(call: "fsync", path: path) }
        // With a hard link, `path` never goes missing. Some file systems have none.
        if let keptName, link(path, keptName) != 0 {
            guard errno != EEXIST, rename(path, keptName) == 0 else { throw FileError(call: "rename", path: keptName) }
        }
        guard rename(draftPath, path) == 0 else { throw FileError(call: "rename", path: path) }
        try Folder.sync(Folder.parent(of: path))
    }
}
