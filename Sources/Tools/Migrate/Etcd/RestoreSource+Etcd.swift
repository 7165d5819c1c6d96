import Base
import CLI
import Console
import Disk
import EtcdFiles
import Keyspace
import TLS

extension RestoreSource {
    /// Reads a snapshot, or a database. A database in a member's folder lacks the newest writes, so the log beside it is replayed.
    /// `follows`: the store will follow that etcd. `loss` is nil for a command that only reports.
    init(etcdAt path: String, follows: Bool = false, _ loss: LossGuard?, into keyspace: inout Keyspace) throws(ToolError) {
        guard let folder = EtcdFolder(holding: path) else {
            self = try RestoreSource(etcd: try BoltFile.at(path), loss, into: &keyspace)
            return
        }
        guard (try? folder.lock()) != false else {
            throw ToolError(
                "\(path) is in use: its etcd is running", hint: "stop it first, or use a file from etcdctl snapshot save",
                code: .unavailable)
        }
        let stopped = Result { () throws(EtcdFileError) in
            guard try folder.hasLog() else { throw EtcdFileError("\(folder.logPath) has no log files", code: .damaged) }
            return try StoppedEtcd(folder, maxLearners: 1)
        }
        var found = try EtcdFile.load(BoltFile.at((try? stopped.get().databasePath) ?? path))
        swap(&keyspace, &found.keyspace)
        var remarks = ["\(path) has no checksum, so damaged values cannot be detected"] + found.warnings
        do throws(EtcdFileError) {
            remarks += try Self.replay(try stopped.get(), follows: follows, onto: &keyspace)
        } catch {
            let problem = "\(error). Without all of etcd's log, acknowledged writes after revision \(keyspace.revision) may be missing"
            guard let loss else { throw ToolError(problem, code: ToolError(error).code) }
            try loss.check(problem, remedy: "use a snapshot or another member's directory", code: ToolError(error).code)
            remarks.append(problem)
        }
        self = RestoreSource(etcdStore: keyspace, isVerified: false, remarks: remarks)
    }

    /// Returns remarks for the user.
    private static func replay(_ etcd: StoppedEtcd, follows: Bool, onto keyspace: inout Keyspace) throws(EtcdFileError) -> [String] {
        let bar = ProgressBar()
        defer { bar.clear() }
        // etcd's default election timeout. It only sets the shortest lease.
        let settings = LogReplay.Settings(electionTimeout: .seconds(1)) { (password) throws(EtcdFileError) in
            do { return try Password.hash(password, as: .bcrypt) } catch { throw EtcdFileError("\(error)", code: .diskError) }
        }
        let hasPeers = etcd.membership.members.count > 1
        // Another leader may replace uncommitted entries. A mirror fetches those that survive.
        let last = follows && hasPeers ? max(etcd.log.committed, etcd.applied) : etcd.log.lastIndex
        try etcd.replay(onto: &keyspace, through: last, settings) { index, _ in
            bar.show(index.rawValue - etcd.applied.rawValue, of: last.rawValue - etcd.applied.rawValue, "replaying etcd's log")
        }
        let end = "entry \(etcd.log.lastIndex) of term \(etcd.log.lastTerm) is the last that this member held"
        return hasPeers ? ["\(end). Later writes that never reached it are missing"] : []
    }

    init(etcd file: consuming BoltFile, _ loss: LossGuard?, into keyspace: inout Keyspace) throws(ToolError) {
        var found = try EtcdFile.load(file)
        swap(&keyspace, &found.keyspace)
        if let saved = found.origin {
            self.init(try BackupSummary(saved, file, isVerified: found.isVerified), keyspace, remarks: found.warnings)
            return
        }
        var remarks: [String] = []
        if !found.isVerified {
            let problem = """
                \(file.name) is a copy of etcd's database, not a file from etcdctl snapshot save. Without etcd's log, acknowledged writes \
                after revision \(keyspace.revision) may be missing
                """
            try loss?.check(problem, remedy: "use a snapshot or etcd's whole data directory", code: .damaged)
            remarks = [problem, "\(file.name) has no checksum, so damaged values cannot be detected"]
        }
        self.init(etcdStore: keyspace, isVerified: found.isVerified, remarks: remarks + found.warnings)
    }
}

extension EtcdFolder {
    /// Nil unless `database` is the file `snap/db` of a folder.
    fileprivate init?(holding database: String) {
        let suffix = "/snap/db"
        let parent = database.lastIndex(of: "/").map { String(database[...$0]) } ?? ""
        self.init(at: database.hasSuffix(suffix) ? String(database.dropLast(suffix.count)) : parent + "..")
        guard let id = DiskPath(database).fileID, DiskPath(databasePath).fileID == id else { return nil }
    }
}
