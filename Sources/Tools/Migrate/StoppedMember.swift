import CLI
import Console
import Disk
import Base
import Consensus
import Keyspace
import LogFormat
import MemberFiles
import Platform
import Replica
import Wire

/// The store of a member that does not run, as far as its directory can be read, and what may be missing in it.
struct StoppedMember: ~Copyable {
    let path: String
    var salvage: Salvage
    /// The member stopped before its slow disk had the committed entries up to here.
    let unsyncedThrough: Index?

    /// Refuses a directory that has lost entries. A torn tail is no loss, because it was never acknowledged.
    static func read(_ path: String, _ loss: LossGuard) throws(ToolError) -> StoppedMember {
        let member = try StoppedMember(path)
        if !member.isIntact {
            try loss.check(member.remarks.joined(separator: "\n"), remedy: "use another member's directory or a backup", code: .damaged)
        }
        return member
    }

    private init(_ path: String) throws(ToolError) {
        self.path = path
        let directory: ReadOnlyDirectory
        do { directory = try ReadOnlyDirectory(path: path) } catch { throw ToolError(.directory(error)) }
        guard let found = Salvage(directory) else {
            throw ToolError("there is no member in \(path), or none that can be recognized", code: .usage)
        }
        // An empty store must not look like a rescued one.
        guard found.index > 0 || found.missing.isEmpty else {
            throw ToolError(
                "\(path) cannot be restored: it has no intact snapshot, and the start of its log is missing. Keep it, and "
                    + "look for another member's directory or a backup. " + found.missing.joined(separator: "; "), code: .damaged)
        }
        let committed = ShortLog.committed(in: path)
        unsyncedThrough = committed > found.index ? committed : nil
        salvage = found
    }

    private var isIntact: Bool {
        guard salvage.missing.isEmpty, salvage.lostThrough == nil else { return false }
        return unsyncedThrough == nil
    }

    /// Zero when it is not known.
    var cluster: ClusterID { salvage.identity?.cluster ?? 0 }
    private var name: String { salvage.identity?.name ?? "member \(salvage.member)" }

    var remarks: [String] {
        let last = "entry \(salvage.index) of term \(salvage.term)"
        guard salvage.missing.isEmpty else {
            return salvage.missing.map { "DAMAGED: \($0)" } + [
                "\(path) could be read up to \(last): any later entries of \(name) are missing"
            ]
        }
        if let unsyncedThrough {
            return ["\(last) is the last that \(name) held. It stopped before its slow disk had the entries up to \(unsyncedThrough)"]
        }
        if let lost = salvage.lostThrough {
            return [
                "\(last) is the last that \(name) held. It had acknowledged entries up to \(lost), and its disk has lost them: another "
                    + "member's directory may have more"
            ]
        }
        return [
            "\(last) is the last that \(name) held. Later writes that never reached it are missing, and its newest writes may "
                + "not have been acknowledged"
        ]
    }

    var json: JSONText {
        .of([
            ("directory", path), ("name", name), ("member_id", "\(salvage.member)"), ("cluster_id", "\(cluster)"),
            ("index", salvage.index), ("term", salvage.term), ("revision", salvage.keyspace.revision),
            ("keys", salvage.keyspace.count), ("damage", salvage.missing),
        ])
    }

    /// As a backup. What becomes of it, the target tells.
    func copy(to target: BackupTarget) {
        let content = SnapshotEncoder(
            salvage.keyspace.frozen().restorable, term: salvage.term, configurationIndex: salvage.configuration.index,
            configuration: salvage.configuration.configuration.encode())
        var encoder = BackupEncoder(content, cluster: cluster, member: salvage.member, takenMs: wallMilliseconds())
        while let data = encoder.next() {
            let piece = Wire.BackupPiece(
                data: data, keys: UInt64(encoder.keysGiven), totalKeys: UInt64(encoder.keyCount), index: salvage.index)
            guard target.take([piece]) else { break }
        }
        target.bar.clear()
    }
}
