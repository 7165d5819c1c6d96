public import Base
import Glibc
public import Keyspace

/// The state of a stopped etcd member: its database, and the entries of its log that the database lacks.
public struct StoppedEtcd {
    public let log: EtcdLog
    /// As of the log's last entry.
    public let membership: EtcdMembership
    /// The last entry that the database has.
    public let applied: Index
    public let databasePath: String

    /// Whether the log has only the entries that `etcdutl snapshot restore` writes. The first election is in term 2.
    public var isRestored: Bool { log.lastTerm == 1 && log.snapshot.index == log.lastIndex }

    public init(_ folder: EtcdFolder, maxLearners: Int) throws(EtcdFileError) {
        let log = try EtcdLog(directory: folder.logPath)
        // etcd was killed after it had logged a snapshot from the leader, and before it had put that database in place.
        let received = "\(folder.path)/snap/\(hexadecimal(log.snapshot.index.rawValue)).snap.db"
        let isReplaced = try BoltFile(folder.databasePath).appliedIndex() < log.snapshot.index && access(received, F_OK) == 0
        databasePath = isReplaced ? received : folder.databasePath
        let database = try BoltFile(databasePath)
        let (applied, stored) = (try database.appliedIndex(), try EtcdMembership(database))
        try log.checkContinues(applied)

        // Before 3.6 the database's list may be stale, with removed members or with voters as learners. etcd goes by the `.snap` file.
        let base =
            log.snapshot.index == 0 ? EtcdMembership() : EtcdMembership(snapshotFile: folder.snapshotPath(log.snapshot), database: stored)
        var membership = base ?? stored
        try log.forEachEntry(after: base == nil ? applied : log.snapshot.index) { (index, entry) throws(EtcdFileError) in
            try membership.apply(entry, isCommitted: index <= max(applied, log.committed)) { id, learners in
                stored[id] != nil || stored.removed.contains(id) || index > applied && learners < maxLearners
            }
        }
        (self.log, self.applied, self.membership) = (log, applied, membership)
    }

    /// The database's users. Authentication also counts as on if the rest of the log turns it on.
    public func users() throws(EtcdFileError) -> AuthTable {
        let stored = try BoltFile(databasePath).users()
        var isOn = stored.isOn
        try log.forEachEntry(after: applied) { (_, entry) throws(EtcdFileError) in
            if !isOn, !entry.changesMembers { isOn = try LoggedRequest(entry.data).kind == .enableAuth }
        }
        return AuthTable(isOn: isOn, revision: stored.revision, users: Array(stored.users), roles: Array(stored.roles))
    }

    /// Identifies the database's data and the cluster, whichever member they were restored for.
    public func digest() throws(EtcdFileError) -> (value: UInt64, revision: UInt64) {
        let database = try BoltFile(databasePath)
        var (sum, revision) = (SHA256(), UInt64(1))
        sum.add(Bytes(bigEndian: log.cluster.rawValue))
        for bucket: Bytes in ["key", "lease", "authUsers", "authRoles"] {
            try database.forEach(in: bucket) { key, value in
                sum.add(key)
                sum.add(value)
                if bucket == "key" { revision = StoredRevision(key)?.main ?? revision }
            }
        }
        try database.forEach(in: "auth") { key, value in if key == "authEnabled", value == [1] { sum.add(key) } }
        return (sum.finish().array.reduce(0) { $0 << 8 | UInt64($1) }, revision)
    }

    /// Applies the rest of the log to the database's store. That includes uncommitted entries, as it would if this member became leader.
    /// Entries after `last` are left out.
    public func replay(
        onto keyspace: inout Keyspace, through last: Index = .last, _ settings: LogReplay.Settings,
        progress: (Index, StoreSpace) throws(EtcdFileError) -> Void
    ) throws(EtcdFileError) {
        let database = try BoltFile(databasePath)
        var replay = try LogReplay(database, of: log.member, EtcdRelease(database, log, after: applied), settings)
        try log.forEachEntry(after: applied) { (index, entry) throws(EtcdFileError) in
            guard index <= last else { return }
            if !entry.changesMembers { try replay.apply(LoggedRequest(entry.data), to: &keyspace) }
            try progress(index, keyspace.space)
        }
        guard !replay.isCorrupt else { throw .corrupt(databasePath) }
    }
}

extension EtcdFileError {
    fileprivate static func corrupt(_ name: String) -> Self {
        .invalid("etcd's CORRUPT alarm is active in \(name), and must be resolved first")
    }
}

extension BoltFile {
    public func checkAlarms() throws(EtcdFileError) {
        guard try !LogReplay(self, of: 0, .unknown, .init(electionTimeout: .zero, hash: { $0 })).isCorrupt else { throw .corrupt(name) }
    }

    /// etcd's `consistent_index`.
    func appliedIndex() throws(EtcdFileError) -> Index {
        var index: UInt64 = 0
        try forEach(in: "meta") { name, value in
            if name == "consistent_index" { index = value.array.reduce(0) { $0 << 8 | UInt64($1) } }
        }
        return Index(index)
    }
}
