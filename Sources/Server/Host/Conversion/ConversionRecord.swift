import Base
import Consensus
import Disk
import EtcdFiles
import Glibc
import LogFormat
import Logging
import Storage

/// Makes a conversion atomic, and tells at later starts whether etcd's files are still the ones that were converted.
///
/// While the draft exists, this member's files are incomplete and may be discarded. Renaming the draft commits the conversion.
struct ConversionRecord: Sendable {
    let folder: EtcdFolder
    let directory: RealDirectory
    private let path: String
    private let draft: MarkerFile
    private let marker: MarkerFile

    init(_ directory: RealDirectory, at path: String) {
        (self.directory, self.path, folder) = (directory, path, EtcdFolder(in: path))
        (draft, marker) = (MarkerFile("converting-from-etcd", in: path), MarkerFile(Restoring.conversionMarker, in: path))
    }

    /// Locks etcd out, and returns whether its files have yet to be converted.
    func isConversionDue(isAllowed: Bool, log: Logger) throws(StartFailure) -> Bool {
        try StartFailure.catching {
            let isEmpty = try directory.list().isEmpty
            guard isAllowed || isEmpty || marker.exists || draft.exists else { return false }
            guard try folder.lock() else {
                throw StartFailure.identity("etcd is running on \(path): \(folder.databasePath) is locked. Stop it first")
            }
            let isConverted = marker.exists && !isEmpty
            guard try folder.hasLog() else {
                if isConverted { log.info("this member's data is in \(path) itself; deleting etcd's \(folder.path) has not reset it") }
                if !isConverted { try checkNothingIsLost(isEmpty: isEmpty) }
                return false
            }
            if isConverted {
                try checkIsUnchanged()
                return false
            }
            guard isAllowed else { throw StartFailure.identity("\(path) holds etcd's data: add --convert-etcd-data to start from it") }
            // A member that never found its cluster has nothing to keep.
            if !draft.exists, case .member(let own) = try Storage.recover(from: directory), own.bootstrap != nil {
                throw conflict(
                    "\(path) holds both Swiftwater's data and unrelated data of etcd's: etcd has run there, or a restore added it")
            }
            return true
        }
    }

    private func checkNothingIsLost(isEmpty: Bool) throws {
        if draft.exists {
            throw StartFailure.identity(
                "\(folder.path) was removed before its conversion had finished. Put it back, or empty \(path) to start without data")
        }
        if isEmpty, try folder.hasUsedDatabase() {
            throw StartFailure.identity(
                "\(folder.logPath) has no log files, and the database alone may lack acknowledged writes. Move etcd's log there, or use "
                    + "'etcdutl snapshot restore --skip-hash-check' on \(folder.databasePath)")
        }
        try marker.remove()
    }

    private func checkIsUnchanged() throws {
        let lines = try marker.lines()
        guard lines.contains("fingerprint=\(try folder.fingerprint())") else {
            throw conflict("\(folder.path) has changed since it was converted: etcd has run on it, or a restore has replaced it")
        }
        // Restoring the same snapshot again gives the same bytes. Times tell, unless copying has changed the marker's time too.
        if let own = marker.modificationTime, lines.contains(Self.line(restoredAt: own)),
            try !lines.contains(Self.line(restoredAt: folder.modificationTime()))
        {
            throw conflict("a restore has replaced \(folder.path) since it was converted")
        }
    }

    private func conflict(_ what: String) -> StartFailure {
        .identity(
            """
            \(what). Each copy may have writes that the other lacks. Choose the same one on every member: to use etcd's, move \
            identity*, state, segment-* and snapshot-* out of \(path); to use Swiftwater's, move \(folder.path) out
            """)
    }

    private static func line(restoredAt time: timespec) -> String { "restored=\(time.tv_sec) \(time.tv_nsec)" }

    /// Discards what an earlier attempt has left.
    func begin() throws {
        try marker.remove()
        try draft.write()
        try directory.perform(directory.list().map { .remove($0.file) } + [.syncDirectory])
    }

    /// `claim` is what this member tells its peers from now on.
    func commit(claim: String, isRestored: Bool) throws {
        let time = isRestored ? try folder.modificationTime() : nil
        try draft.write(
            [claim, "fingerprint=\(try folder.fingerprint())"] + (time.map { [Self.line(restoredAt: $0)] } ?? []), modified: time)
        try draft.rename(to: marker)
    }

    /// For the features of this member's `Hello`.
    func claims() throws(StartFailure) -> [String] {
        try StartFailure.catching { try marker.lines().prefix(1).filter { $0.utf8.count <= 1 << 10 } }
    }
}
