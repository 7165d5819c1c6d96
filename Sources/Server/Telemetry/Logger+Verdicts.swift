import Base
import Logging

// Installers wait for these phrases of etcd's, and Bitnami's image then erases the data directory.
extension Logger {
    func noteRemoval() { warning("the member has been permanently removed from the cluster") }

    func noteReplacement(by cluster: ClusterID) {
        error(
            "a quorum of this member's peers was restored without it. Restore it too, or add it again with an empty data directory",
            metadata: ["error": "cluster ID mismatch", "new_cluster": "\(cluster)"])
    }
}
