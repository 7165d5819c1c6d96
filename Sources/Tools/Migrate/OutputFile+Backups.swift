import Base
import CLI
import Consensus
import Console
import Keyspace
import Start

extension OutputFile {
    /// Stops `new` from replacing anything but an empty file or an earlier backup of its own cluster. If the file is the backup of an
    /// ancestor, returns the name under which to keep it.
    func checkReplacement(by new: BackupOrigin, _ loss: LossGuard) throws(ToolError) -> String? {
        guard replacesData else { return nil }
        let remedy = "choose another file"
        guard let old = try? BackupFile(name).origin() else {
            try loss.check("\(name) would be replaced, and is not a readable backup of this cluster", remedy: remedy)
            return nil
        }
        if new.head.cluster != old.head.cluster, new.mayDescend(from: old) { return "\(name).\(old.head.cluster)-\(old.head.index)" }
        if !new.supersedes(old) {
            try loss.check("\(name) holds \(old.summary), and would be replaced by \(new.summary)", remedy: remedy)
        }
        return nil
    }

    /// Checks again, because another backup may have replaced the file meanwhile. Returns remarks for the user.
    func commit(_ new: BackupOrigin, _ loss: LossGuard) throws(ToolError) -> [String] {
        let keptName = try checkReplacement(by: new, loss)
        try commit(keepingOldFileAs: keptName)
        return keptName.map { ["the backup of the earlier cluster is kept as \($0)"] } ?? []
    }
}

extension BackupOrigin {
    fileprivate var summary: String {
        "\(countedKeys(content.keyCount)) of \(head.cluster == 0 ? "etcd" : "cluster \(head.cluster)") at revision \(content.revision)"
    }

    /// The ID alone does not tell: an old copy of the cluster has it too, and data from etcd has none.
    fileprivate func supersedes(_ old: BackupOrigin) -> Bool {
        guard head.cluster == old.head.cluster else { return false }
        return head.cluster == 0 ? summary == old.summary : content.revision >= old.content.revision
    }

    /// A backup has no lineage. But a restored or rebuilt cluster continues far beyond its ancestors' logs, and a forced one still lists
    /// their members. A wrong guess loses nothing, because the old file is kept.
    fileprivate func mayDescend(from old: BackupOrigin) -> Bool {
        if RestoredCluster.isRestored(head.index), head.index > old.head.index { return true }
        guard let configuration = try? Configuration(decoding: content.configuration) else { return false }
        return configuration[old.head.member] != nil || configuration.removed.contains(old.head.member)
    }
}
