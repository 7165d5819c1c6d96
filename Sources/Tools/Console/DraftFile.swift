import Base
import Files
import Glibc

/// A `Draft` that outlives no command. Every command writes its files through this type.
///
/// A failure or a signal removes the draft. After SIGKILL or a power failure, the next draft in the same folder removes it. Only one
/// thread may use a draft at a time, and it must end with `commit` or `discard`.
package final class DraftFile: @unchecked Sendable {
    private static let prefix = ".swiftwater-"
    private static let suffix = ".partial"

    package let path: String
    /// Locked while it is open, which shows that the draft has a writer.
    package let descriptor: Int32
    /// Nil once the draft has ended.
    private var draft: Draft?
    private let cleanup: StopCleanup

    package init(_ path: String, mode: mode_t) throws(ToolError) {
        let folder = Folder.parent(of: path)
        let draftPath = "\(folder)/\(Self.prefix)\(hexadecimal(.random(in: 0 ... .max)))\(Self.suffix)"
        Self.removeAbandonedDrafts(in: folder)
        let cleanup = StopCleanup { unlink(draftPath) }
        let draft: Draft
        do { draft = try Self.lockedDraft(of: path, at: draftPath, mode: mode) } catch {
            cleanup.end()
            throw ToolError(error)
        }
        self.path = path
        self.draft = draft
        self.cleanup = cleanup
        descriptor = draft.descriptor
    }

    /// Replaces the file at `path`. With `keptName`, that file gets this name first.
    package func commit(keepingOldFileAs keptName: String? = nil) throws(ToolError) {
        defer { discard() }
        do { try draft!.commit(keepingOldFileAs: keptName) } catch { throw ToolError(error) }
    }

    /// Does nothing after `commit`.
    package func discard() {
        guard draft != nil else { return }
        draft = nil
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

    private static func lockedDraft(of path: String, at draftPath: String, mode: mode_t) throws(FileError) -> Draft {
        while true {
            let draft = try Draft(of: path, at: draftPath, mode: mode)
            // Another process may have taken the draft for abandoned before it was locked.
            guard flock(draft.descriptor, LOCK_EX) == 0, access(draftPath, F_OK) != 0 else { return draft }
        }
    }

    private static func removeAbandonedDrafts(in folder: String) {
        for name in (try? Folder.names(in: folder) { $0.hasPrefix(prefix) && $0.hasSuffix(suffix) }) ?? [] {
            let descriptor = open("\(folder)/\(name)", O_WRONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC)
            guard descriptor >= 0 else { continue }
            if flock(descriptor, LOCK_EX | LOCK_NB) == 0 { unlink("\(folder)/\(name)") }
            close(descriptor)
        }
    }
}

extension ToolError {
    fileprivate init(_ error: FileError) { self.init("\(error.path.abridged): \(error.call) failed: \(error)", code: .diskError) }
}

/// Writes a small file as a whole: a reader sees the old or the new one.
package func writeSmallFile(_ path: String, _ text: String, mode: mode_t = 0o644) throws(ToolError) {
    do throws(ToolError) {
        let draft = try DraftFile(path, mode: mode)
        defer { draft.discard() }
        guard write(Array(text.utf8), to: draft.descriptor) else { throw ToolError("write", on: path) }
        try draft.commit()
    } catch {
        throw ToolError("cannot write \(error)")
    }
}
