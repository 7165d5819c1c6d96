import Archive
import ArchiveStores
import Base
import Disk
import EventLoop
import Keyspace
import LogFormat
import Logging
import MemberFiles
import Node
import Platform
import Server
import Storage

// When every member is empty under `--bootstrap auto`. `AutoBootstrap` decides what follows.
extension Startup {
    func inspectEarlierData(in directory: DataDirectory) async throws(StartFailure) {
        guard bootstrap?.needsInspection(now: loop.now) == true else { return }
        let found = try await offLoop { [options] () -> AutoBootstrap.EarlierData in
            let archived = options.archive?.inspect() ?? .nothing
            guard archived == .nothing, let folder = try directory.removedFolders().last else { return archived }
            return .blocking(
                "\(folder) may hold the last copy of an earlier cluster's data. Restore it, or delete it to start without data")
        }
        if let complaint = bootstrap?.inspected(found, now: loop.now) { log.warning("\(complaint)") }
    }

    /// The other founders are voters from the start. So the restored cluster serves nothing unless a majority is still empty.
    func restoreArchive(as founder: Identity, in directory: DataDirectory) async throws(StartFailure) -> Recovered? {
        guard let source = options.archive else { return nil }
        log.warning("every member is empty: restoring the cluster from \(source.url)")
        try await offLoop { [progress, log] in
            var keyspace = Keyspace()
            let found = try source.archive.restore(source.archive.planNewestDescendant(), into: &keyspace) {
                progress.enter("restoring the archive", bytes: $0, of: $1)
            }
            let restoring = Restoring(name: founder.name, address: "", behind: found.point.index, parent: found.parentage)
            let revision = RevisionClock.revision(after: found.point.revision, at: keyspace.logTimeMs, nowMs: wallMilliseconds())
            try directory.beginRestore(of: founder.name)
            try restoring.make(in: directory.files, for: founder, of: keyspace, revision: revision)
            try directory.finishRestore()
            for damage in found.skipped { log.warning("restored from an older base: \(damage)") }
            log.warning(
                "restored timeline \(found.timeline) through \(found.point). Later writes were not archived, and are lost",
                metadata: ["cluster": "\(restoring.cluster)"])
        }
        options.releaseFreeMemory()
        return try await recover(directory.files)
    }
}

extension ArchiveOptions {
    /// Blocking.
    fileprivate func inspect() -> AutoBootstrap.EarlierData {
        if let path = url.directory, !DiskPath(path).isFolder {
            return .blocking("the archive \(url) does not exist. Mount it, or create the directory for a new cluster")
        }
        do {
            guard try archive.holdsData() else { return .nothing }
            guard restores else {
                return .blocking(
                    "every member is empty, but the archive \(url) holds data. Set --archive-restore to restore it, or name another "
                        + "archive to start without data")
            }
            _ = try archive.planNewestDescendant()
            return .restorable
        } catch {
            return .blocking("cannot use the archive \(url): \(error)")
        }
    }
}
