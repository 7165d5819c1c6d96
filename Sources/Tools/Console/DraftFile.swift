import Base
import Glibc

/// A file that gets its name only when it is complete and synced. Every command writes its files through this type.
///
/// A failure or a signal removes the draft. After SIGKILL or a power failure, the next draft in the same folder removes it. Only one
/// thread may use a draft at a time, and it must end with `commit` or `discard`.
package final class DraftFile: @unchecked Sendable {
    private static let prefix = ".swiftwater-"
    private static let suffix = ".partial"

    package let path: String
    /// Locked while it is open, which shows that the draft has a writer.
    package let descriptor: Int32
    private let folder: String
    private let draft: String
    /// Nil once the draft has ended.
    private var cleanup: StopCleanup?

    package init(_ path: String, mode: mode_t) throws(Failure) {
        let folder = path.lastIndex(of: "/").map { String(path[...$0]) } ?? "./"
        let draft = folder + Self.prefix + hexadecimal(.random(in: 0 ... .max)) + Self.suffix
        Self.removeAbandonedDrafts(in: folder)
        let cleanup = StopCleanup { unlink(draft) }
        descriptor = Self.createLocked(draft, mode: mode)
        guard descriptor >= 0 else {
            defer { cleanup.end() }
            throw Failure("open", on: path)
        }
        self.path = path
        self.folder = folder
        self.draft = draft
        self.cleanup = cleanup
    }

    /// Replaces the file at `path`. With `keptName`, that file gets this name first.
    package func commit(keepingOldFileAs keptName: String? = nil) throws(Failure) {
        defer { discard() }
        guard fsync(descriptor) == 0 else { throw Failure("fsync", on: path) }
        // With a hard link, `path` never goes missing. Some file systems have none.
        if let keptName, link(path, keptName) != 0, rename(path, keptName) != 0 { throw Failure("rename", on: keptName) }
        guard rename(draft, path) == 0 else { throw Failure("rename", on: path) }
        let listing = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
        guard listing >= 0 else { throw Failure("open", on: folder) }
        defer { close(listing) }
        // EINVAL: this file system cannot sync a folder.
        guard fsync(listing) == 0 || errno == EINVAL else { throw Failure("fsync", on: folder) }
    }

    /// Does nothing after `commit`.
    package func discard() {
        guard let cleanup = cleanup.take() else { return }
        unlink(draft)
        close(descriptor)
        cleanup.end()
    }

    /// Opens a temporary file without a name, which is gone when the process ends. Returns -1 and sets errno on failure.
    package static func openUnnamed(in folder: String) -> Int32 {
        var template = Array("\(folder)/\(prefix)XXXXXX\(suffix)".utf8CString)
        let descriptor = mkstemps(&template, Int32(suffix.utf8.count))
        guard descriptor >= 0 else { return descriptor }
        unlink(template)
        _ = fcntl(descriptor, F_SETFD, FD_CLOEXEC)
        return descriptor
    }

    private static func createLocked(_ draft: String, mode: mode_t) -> Int32 {
        while true {
            let descriptor = open(draft, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode)
            // Another process may have taken the draft for abandoned before it was locked.
            guard descriptor >= 0, flock(descriptor, LOCK_EX) == 0, access(draft, F_OK) != 0 else { return descriptor }
            close(descriptor)
        }
    }

    private static func removeAbandonedDrafts(in folder: String) {
        guard let listing = opendir(folder) else { return }
        defer { closedir(listing) }
        while let entry = readdir(listing) {
            let name = withUnsafeBytes(of: entry.pointee.d_name) { String(decoding: $0.prefix { $0 != 0 }, as: UTF8.self) }
            guard name.hasPrefix(prefix), name.hasSuffix(suffix) else { continue }
            let descriptor = open(folder + name, O_WRONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC)
            guard descriptor >= 0 else { continue }
            if flock(descriptor, LOCK_EX | LOCK_NB) == 0 { unlink(folder + name) }
            close(descriptor)
        }
    }
}

/// Writes a small file as a whole: a reader sees the old or the new one.
package func writeSmallFile(_ path: String, _ text: String, mode: mode_t = 0o644) throws(Failure) {
    do throws(Failure) {
        let draft = try DraftFile(path, mode: mode)
        defer { draft.discard() }
        guard write(Array(text.utf8), to: draft.descriptor) else { throw Failure("write", on: path) }
        try draft.commit()
    } catch {
        throw Failure("cannot write \(error)")
    }
}
