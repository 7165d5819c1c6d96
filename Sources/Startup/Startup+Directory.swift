import Base
import Consensus
import Disk
import LogFormat
import Logging
import MemberFiles
import Node
import Server
import Storage

extension Startup {
    func openDirectory() async throws(StartFailure) -> DataDirectory {
        try await offLoop { [options, log] in
            let directory = try DataDirectory(options.dataDirectory, convertsEtcdData: options.recovery.convertsEtcdData)
            if let folder = directory.setAside {
                log.warning("moved the removed member's data to \(folder): delete it when it is no longer needed")
            }
            if let floor = try CopyFloor.ofCopy(in: directory.path), try Storage.trimCopy(in: directory.files, after: floor) {
                log.warning("\(directory.path) was copied while its member ran: dropped the incomplete writes from the time of the copy")
            }
            return directory
        }
    }

    /// Records the cluster that a blank member has found, in the layout that suits that cluster.
    func settle(
        _ blank: Recovered, as identity: Identity, among peers: [Hello], in directory: inout DataDirectory
    ) async throws(StartFailure) -> Recovered {
        if directory.layout == .nested {
            try StartFailure.catching {
                if DirectoryLayout(joining: identity.cluster, among: peers) == .flat { try directory.flatten(as: identity) }
                if directory.layout == .nested { try directory.installGuard() }
            }
            if directory.layout == .flat { return try await recover(directory.files) }
        }
        return try change(blank, in: directory.files) { $0.write(token: 1, identity: identity) }
    }

    /// Guards a flat directory under etcd's name, or warns that it cannot yet.
    func reviewGuard(of directory: DataDirectory, at level: FeatureLevel) async throws(StartFailure) {
        guard directory.awaitsGuard else { return }
        guard level < .guardedDirectories else { return try await offLoop { [log] in try directory.finalize(log: log) } }
        log.warning(
            """
            this member's data is in \(directory.path) itself, so deleting 'member' there does not reset it, and a copy of 'member' is no \
            backup. Until you run 'swiftwater upgrade finalize', etcd would start on this directory with old data or none
            """)
    }

    /// What the directory adds to the features of this member's `Hello`.
    func announcements(for directory: DataDirectory, lastIndex: Index) throws(StartFailure) -> [String] {
        try directory.record.claims() + (directory.layout == .nested ? [DirectoryLayout.finalFeature] : [])
            + (Restoring.isRestored(lastIndex) ? [Hello.restoredFeature] : [])
    }
}
