import Base
import Consensus
import Disk
import LogFormat
import Logging
import MemberFiles
import Replica
import Server
import Storage

extension Startup {
    /// `--force-new-cluster` acts at the first start that has it. Left in a unit file, it would otherwise split the regrown cluster at this
    /// member's next restart. `recovered` is nil during a repair.
    func forceNewClusterIfAsked(_ recovered: Recovered?, in directory: DataDirectory) async throws(StartFailure) -> Recovered? {
        let marker = directory.forcedMarker
        guard options.recovery.forcesNewCluster else {
            try StartFailure.catching { try marker.remove() }
            return recovered
        }
        guard !marker.exists else {
            log.warning(
                "ignoring --force-new-cluster, which the previous start had too. Remove the flag; to force again, delete \(marker.path)")
            return recovered
        }
        guard let recovered else {
            throw .identity(
                "--force-new-cluster needs an intact data directory. 'swiftwater backup FILE --from \(options.dataDirectory)' "
                    + "rescues what is readable (docs/operate/recovery.md)")
        }
        let cluster = ClusterID.drawn()
        let forced = try await reading(directory.files) { try ForcedCluster.force(recovered, in: $0, as: cluster) }
        try StartFailure.catching { try marker.write() }
        if forced != nil { log.noteForced(cluster) }
        return forced ?? recovered
    }
}

extension Logger {
    func noteForced(_ cluster: ClusterID) {
        warning(
            "forced a new cluster with only this member. Writes that only the others held are lost; add them again with empty directories",
            metadata: ["cluster": "\(cluster)"])
    }
}
