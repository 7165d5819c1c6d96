import Base
import Disk
import EtcdFiles
import LogFormat
import Node
import Storage

/// Finds out what a data directory holds, and explains a refusal. It changes nothing, and takes no lock.
package struct DirectorySurvey: Sendable {
    package let root: DiskPath
    package let etcd: EtcdFolder
    package let etcdGuard: EtcdGuard
    /// In the flat layout: the file ids of this file and of the guard.
    let guardRecord: MarkerFile

    /// `member` is etcd's folder, if a copy has given it another name.
    package init(_ path: String, member: DiskPath? = nil) {
        root = DiskPath(path)
        etcdGuard = EtcdGuard(member: member ?? root / "member")
        etcd = EtcdFolder(at: etcdGuard.member.description)
        guardRecord = MarkerFile("guarded", in: path)
    }

    package func path(of layout: DirectoryLayout) -> DiskPath { layout == .flat ? root : etcdGuard.member / "swiftwater" }
    package func record(of layout: DirectoryLayout) -> ConversionRecord { ConversionRecord(in: path(of: layout).description) }

    /// The lines of an accurate `guardRecord`.
    var guardIDs: [String] { [DiskPath(guardRecord.path), etcdGuard.path].map { $0.fileID ?? "unknown" } }

    /// Throws unless the verdict names one store, or none. A member `needsLog`; tools also read etcd's database alone.
    package func contents(mayConvert: Bool = true, needsLog: Bool = true) throws -> DirectoryContents {
        var found = DirectoryContents(flat: try store(.flat), nested: try store(.nested), etcd: .absent, guardState: .absent)
        found.guardState = try guardState(beside: found)
        if try etcd.hasLog() {
            found.etcd = try !found.hasGuard && record(of: .flat).describes(etcd) ? .converted : .unconverted
        } else if needsLog, etcdGuard.path.isFile, found.flat != .member, found.nested != .member, try etcd.hasUsedDatabase() {
            found.etcd = .databaseOnly
        }
        // etcd has made a new database while its own was moved away, so converting again could lose data.
        if found.nested == .finishedDraft, !found.hasGuard, try etcdGuard.isHalfInstalled() { found.nested = .member }
        if case .refuse(let refusal) = found.verdict { throw StartFailure.identity(explain(refusal, isFlat: found.flat == .member)) }
        guard mayConvert || found.verdict != .convert else {
            throw StartFailure.identity("\(root) holds etcd's data: add --convert-etcd-data to start from it")
        }
        return found
    }

    private func store(_ layout: DirectoryLayout) throws -> DirectoryContents.Store {
        let files: ReadOnlyDirectory
        do { files = try ReadOnlyDirectory(path: path(of: layout).description, locks: false) } catch {
            guard case .disk(_, let cause) = error, cause.isMissing || etcdGuard.member.isFile else { throw error }
            return .absent
        }
        let record = record(of: layout)
        let identity = Result { try Storage.identity(in: files) }
        if record.isDraft { return try record.isDraftFinished() && !files.list().isEmpty ? .finishedDraft : .draft }
        // Recovery reports what is wrong with an identity that cannot be read.
        guard case .success(let found) = identity else { return .member }
        return found.map { $0.configuration.isEmpty && !record.isCommitted ? .blank : .member } ?? .absent
    }

    private func guardState(beside found: DirectoryContents) throws -> DirectoryContents.Guard {
        guard found.flat == .member, guardRecord.exists else {
            return try etcdGuard.path.isFolder || etcdGuard.isHalfInstalled() && !etcdGuard.path.exists ? .present : .absent
        }
        // In a copy of the whole directory, both ids differ.
        let (recorded, actual) = (try guardRecord.lines(), guardIDs)
        return etcdGuard.path.isFolder && (recorded == actual || recorded.first != actual.first) ? .recorded : .lost
    }

    private func explain(_ refusal: DirectoryContents.Refusal, isFlat: Bool) -> String {
        let (member, nested) = (etcdGuard.member, path(of: .nested))
        let dropFlat = "move everything but 'member' out of \(root)"
        let keepFlat = "move \(member) out" + (guardRecord.exists ? ", and delete \(guardRecord.path)" : "")
        let makeGuard = "run 'mkdir -p \(etcdGuard.path)'"
        switch refusal {
        case .twoStores:
            return "both \(root) and \(nested) hold Swiftwater's data. To use the first, \(keepFlat); to use the second, \(dropFlat)"
        case .etcdBesideStore:
            return """
                \(root) holds both Swiftwater's data and etcd's: etcd has run on it, or a restore has replaced \(member). Each copy may \
                have writes that the other lacks. Choose the same one on every member: to use etcd's, \
                \(isFlat ? dropFlat : "move \(nested) out"); to use Swiftwater's, \
                \(isFlat ? keepFlat : "move 'snap' and 'wal' out of \(member), and \(makeGuard)")
                """
        case .guardLost where isFlat:
            return """
                \(member) was deleted or replaced, but this member's data is in \(root) itself, and was neither reset nor restored. To keep \
                the member, delete \(guardRecord.path); to reset it, empty \(root)
                """
        case .guardLost:
            return """
                \(etcdGuard.path) was deleted or replaced, but this member's data is in \(nested), and was neither reset nor restored. To \
                keep the member, move \(member)/snap out, and \(makeGuard); to reset it, delete \(member)
                """
        case .storeLost:
            return """
                Swiftwater has run on \(root), but its files are in neither \(nested) nor \(root), and any files of etcd's there are out of \
                date. Put Swiftwater's files back; or empty \(root), and then add this member again or restore a snapshot
                """
        case .sourceLost:
            return "\(etcd.logPath) was removed before its conversion had finished. Put it back, or empty \(root) to start without data"
        case .logLost:
            return """
                \(etcd.logPath) has no log files, and the database alone may lack acknowledged writes. Move etcd's log there, or use \
                'etcdutl snapshot restore --skip-hash-check' on \(etcd.databasePath)
                """
        }
    }
}
