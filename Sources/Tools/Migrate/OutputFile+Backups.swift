import Base
import CLI
import Console
import Glibc
import Keyspace

/// A backup or an export replaces a file of its own kind. It keeps that file under another name if it does not supersede it.
extension OutputFile {
    func checkReplacementByBackup(_ loss: LossGuard) throws(ToolError) {
        guard isFile else { return }
        try loss.checkReplacement(of: name, by: "a backup") { _ in holdsBackup }
    }

    func checkReplacementByExport(_ loss: LossGuard) throws(ToolError) {
        guard isFile else { return }
        try loss.checkReplacement(of: name, by: "an export") { Bytes(utf8: $0).hasPrefix(ExportFormat.start) }
    }

    /// Checks again, because the file may have been replaced meanwhile. Returns remarks for the user.
    func commit(_ new: BackupOrigin, _ loss: LossGuard) throws(ToolError) -> [String] {
        try checkReplacementByBackup(loss)
        guard replacesData, holdsBackup else { return try commit(keeping: nil) }
        guard let old = try? BackupFile(name).origin() else {
            return try commit(keeping: KeptFile(suffix: modificationTime, reason: "is of unknown origin"))
        }
        let suffix = "\(old.head.cluster)-\(old.head.index)"
        return try commit(keeping: new.reasonToKeep(old).map { KeptFile(suffix: suffix, reason: $0) })
    }

    /// An export names neither its cluster nor its revision, so only an empty one is known to lose something.
    func commit(exportOf keyCount: Int, _ loss: LossGuard) throws(ToolError) -> [String] {
        try checkReplacementByExport(loss)
        guard keyCount == 0, replacesData, !loss.acceptLoss else { return try commit(keeping: nil) }
        return try commit(keeping: KeptFile(suffix: modificationTime, reason: KeptFile.hasKeys))
    }

    private var holdsBackup: Bool { (try? BackupFile(name))?.isBackup == true }

    /// Such as 20261224T183000Z.
    private var modificationTime: String {
        var status = stat()
        stat(name, &status)
        let text = WallTime.text(UInt64(clamping: status.st_mtim.tv_sec) * 1_000)
        return text.prefix { $0 != "." }.filter { $0 != "-" && $0 != ":" } + "Z"
    }
}

struct KeptFile {
    static let hasKeys = "has keys, and the new one has none"

    let suffix: String
    /// Continues "the previous file".
    let reason: String
}

extension BackupOrigin {
    /// Nil if this backup supersedes `old`.
    fileprivate func reasonToKeep(_ old: BackupOrigin) -> String? {
        if head.cluster != old.head.cluster { return "is another cluster's" }
        // Data from etcd has no cluster ID.
        let isSameState = content.revision == old.content.revision && content.keyCount == old.content.keyCount
        if head.cluster == 0, !isSameState { return "may be another cluster's" }
        // Changes to users and leases advance only the index.
        if content.revision < old.content.revision || head.index < old.head.index { return "is newer" }
        return content.keyCount == 0 && old.content.keyCount > 0 ? KeptFile.hasKeys : nil
    }
}
