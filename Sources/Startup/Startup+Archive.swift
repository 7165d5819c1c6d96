import Archive
import ArchiveStores
import Base
import Consensus
import Disk
import EventLoop
import Files
import Keyspace
import LogFormat
import Logging
import MemberFiles
import Node
import Platform
import Server
import Start
import Storage

// Before an empty member founds a cluster.
extension Startup {
    func inspect(_ directory: DataDirectory, for request: RestoreRequest?) async throws(StartFailure) -> (ArchiveContents, String?) {
        try await offLoop { [source = options.archive] in
            let isMissing = source?.url.directory.map(Folder.isMissing) ?? false
            let contents = isMissing ? .missing : source.map { ArchiveContents(of: $0.archive, for: request) } ?? .nothing
            return (contents, try directory.removedFolders().last?.description)
        }
    }

    func restoreArchive(as founder: Identity, for request: RestoreRequest, in directory: DataDirectory) async throws(StartFailure)
        -> StartRecord
    {
        guard let archive = options.archive?.archive else { preconditionFailure("a restore was ordered without an archive") }
        defer { options.releaseFreeMemory() }
        return try await offLoop { [progress, log] in
            var keyspace = Keyspace()
            let (found, record) = try RestoredCluster.load(
                from: archive, for: request, into: &keyspace, salt: .random(in: 1 ... .max), nowMs: wallMilliseconds
            ) { progress.enter("restoring the archive", bytes: $0, of: $1) }
            var identity = founder
            identity.cluster = record.cluster
            try directory.beginRestore(of: founder.name)
            try RestoredCluster.fill(directory.files, as: identity, with: keyspace)
            try record.save(in: directory.path)
            try directory.finishRestore()
            for damage in found.skipped { log.warning("restored from an older base: \(damage)") }
            log.warning(
                "restored timeline \(found.timeline) through \(found.point). Later writes were not archived, and are lost",
                metadata: ["cluster": "\(record.cluster)"])
            return record
        }
    }
}
