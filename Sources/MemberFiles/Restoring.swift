public import Archive
import Disk
import Base
import Consensus
import Files
import Glibc
public import Keyspace
import LogFormat
import Node
import Platform
import Start
import Storage
import Synchronization

/// Makes the data directory of a new cluster's first member out of a keyspace that came from a backup. Blocking.
///
/// The member is the cluster's only one; others join it (docs/internals/decisions/migration.md says why no more are made here). Its log is
/// empty and begins where no entry of the old cluster can have been.
public struct Restoring: Sendable {
    public let member: MemberID
    public let cluster: ClusterID
    public let name: String
    /// HOST:PORT, as others reach it.
    public let address: String
    /// The last index that the new log does not have.
    public let base: Index
    /// For every member, whatever its list of members says.
    public let followCode: FollowCode
    /// Nil unless the data is that of another Swiftwater cluster.
    private let record: StartRecord?
    private let pending = Pending()

    /// The draft that `abandon` must remove. The lock is held while a draft is created or put in place.
    private final class Pending: Sendable {
        let state = Mutex((draft: String?.none, isAbandoned: false))
    }

    /// - Parameters:
    ///   - index: the last entry that the old cluster is known to have had.
    ///   - source: the old cluster; 0 if it is not known.
    ///   - lineage: that of the old cluster, if its directory has recorded one.
    ///   - archived: what was restored from an archive.
    ///   - dataMs: the latest time at which the old cluster is known to have run.
    public init(
        name: String, address: String, behind index: Index, of source: ClusterID, lineage: Lineage?, archived: Restoration?, dataMs: UInt64
    ) {
        member = MemberID(UInt64.random(in: 1 ... .max))
        self.name = name
        self.address = address
        base = RestoredCluster.base(behind: index, nowMs: wallMilliseconds())
        cluster = archived?.parentage.child(salt: .random(in: 1 ... .max)) ?? Self.configuration(member, name, address).clusterID
        var child = (archived?.lineage ?? lineage ?? Lineage()).child(of: source, after: base)
        child.postpone(past: dataMs, atMs: wallMilliseconds())
        record = source == 0 ? nil : StartRecord(cluster: cluster, lineage: child)
        followCode = FollowCode(cluster, replacing: source)
    }

    /// What a stopped member of that cluster has recorded in its folder.
    public static func lineage(of cluster: ClusterID, in folder: String) -> Lineage? {
        StartRecord(in: folder).flatMap { $0.cluster == cluster ? $0.lineage : nil }
    }

    /// When a stopped member last wrote to its log, or recorded that its cluster was active.
    public static func lastActiveMs(in folder: String) -> UInt64 {
        let segments = ((try? DiskPath(folder).fileNames()) ?? []).filter { if case .segment? = DiskFile(name: $0) { true } else { false } }
        let modified = segments.compactMap { MarkerFile($0, in: folder).modificationTime }.map(DataDirectory.milliseconds)
        return max(modified.max() ?? 0, StartRecord(in: folder)?.activeMs ?? 0)
    }

    private static func configuration(_ member: MemberID, _ name: String, _ address: String) -> Configuration {
        Configuration(members: [Configuration.Member(id: member, name: name, address: address)])
    }

    private static func exists(_ path: String) -> Bool {
        var status = stat()
        return lstat(path, &status) == 0
    }

    /// Why nothing can be restored to `path`; nil when it is missing, empty, or has only a member that never found a cluster.
    public static func objection(to path: String) -> String? {
        guard exists(trimmed(path)) else { return Folder.objection(toMaking: path) }
        do { return objection(to: try RealDirectory(path: path), at: path) } catch { return "\(error)" }
    }

    private static func objection(to directory: RealDirectory, at path: String) -> String? {
        do throws(DiskError) {
            var names = try directory.foreignNames() + directory.list().map(\.file.name)
            if blankMember(in: path) != nil { names.removeAll { DiskFile(name: $0) != nil || $0 == "member" || $0 == "fixtures" } }
            // The directory is locked, so a draft in it is that of a restore that was killed.
            if names == [draftName] { return nil }
            if names.contains(draftName) { return "\(path) holds an interrupted restore: empty it and restore again" }
            return names.first.map { "\(path) is not empty (it holds '\($0)'): restore into a new or empty directory" }
        } catch {
            return "\(path): \(error.call) failed: \(error.message)"
        }
    }

    /// The layout of a member that has no data. One that has waited beside its archive leaves such files.
    private static func blankMember(in path: String) -> DirectoryLayout? {
        guard let found = try? DirectorySurvey(path).contents(), found.etcd == .absent, !found.hasGuard else { return nil }
        if found.flat == .blank, found.nested == .absent { return .flat }
        return found.flat == .absent && found.nested == .blank ? .nested : nil
    }

    private static func discardBlankMember(in root: RealDirectory, at path: String) throws {
        guard let layout = blankMember(in: path) else { return }
        let survey = DirectorySurvey(path)
        let folder = survey.path(of: layout).description
        try survey.record(of: layout).discard(layout == .flat ? root : RealDirectory(path: folder))
        guard layout == .nested else { return }
        rmdir(folder)
        rmdir(Folder.parent(of: folder))
    }

    private static let draftName = "restoring"
    private static var interruption: StartFailure { .usage("the restore was interrupted") }

    /// Writes a draft, and puts it in place when all of it is on disk. `revision` is that of `Keyspace.beginAnew`.
    public func make(_ path: String, of keyspace: consuming Keyspace, revision: UInt64?) throws(StartFailure) {
        let path = Self.trimmed(path)
        keyspace.beginAnew(at: base, revision: revision)
        var existing: RealDirectory?
        if Self.exists(path) {
            do { existing = try RealDirectory(path: path) } catch { throw .directory(error) }
            if let existing, let objection = Self.objection(to: existing, at: path) { throw .usage(objection) }
            if let existing { try StartFailure.catching { try Self.discardBlankMember(in: existing, at: path) } }
        }
        let draft = path + (existing == nil ? "." : "/") + Self.draftName
        let directory = try open(draft: draft)
        defer { withExtendedLifetime((existing, directory)) { removeDraft() } }
        let files = try fill(directory, keyspace)
        try pending.state.withLock { (state) throws(StartFailure) in
            guard !state.isAbandoned else { throw Self.interruption }
            if existing == nil { try Self.move(draft, to: path) } else { try Self.move(files, from: draft, into: path) }
            do throws(RealDirectory.Failure) { if let record { try record.save(in: path) } } catch { throw .directory(error) }
        }
    }

    /// Removes the draft of a `make` that runs on another thread, which then fails. A draft that is being put in place is completed.
    public func abandon() {
        pending.state.withLock { $0.isAbandoned = true }
        removeDraft()
    }

    private func removeDraft() {
        pending.state.withLock { state in
            guard let draft = state.draft.take() else { return }
            // `make` may add a file until the folder is gone.
            for _ in 0..<100 where Self.exists(draft) {
                try? Self.empty(draft)
                rmdir(draft)
            }
        }
    }

    /// Takes over the draft of a restore that was killed. One that still runs has it locked.
    private func open(draft: String) throws(StartFailure) -> RealDirectory {
        try pending.state.withLock { (state) throws(StartFailure) in
            guard !state.isAbandoned else { throw Self.interruption }
            guard StartRecord(in: draft) == nil else { throw .usage("\(draft) is in the way, and a member has run there: move it") }
            let directory: RealDirectory
            do throws(RealDirectory.Failure) { directory = try RealDirectory(path: draft) } catch { throw .directory(error) }
            state.draft = draft
            do throws(RealDirectory.Failure) { try Self.empty(draft) } catch { throw .directory(error) }
            return directory
        }
    }

    private static func move(_ draft: String, to path: String) throws(StartFailure) {
        guard rename(draft, path) == 0 else { throw .disk(DiskError(errno, from: "rename", nil)) }
        do { try RealDirectory.syncParent(of: path) } catch { throw .disk(error) }
    }

    /// A mount point cannot be replaced, so the files move into it one by one. The identity moves last: until then no member starts there.
    private static func move(_ files: [DiskFile], from draft: String, into path: String) throws(StartFailure) {
        let identities: [DiskFile] = [.identity, .identityCopy].filter(files.contains)
        for file in files.filter({ !identities.contains($0) }) + identities {
            guard rename("\(draft)/\(file.name)", "\(path)/\(file.name)") == 0 else { throw .disk(DiskError(errno, from: "rename", file)) }
            do { try RealDirectory.syncParent(of: draft) } catch { throw .disk(error) }
        }
    }

    private static func trimmed(_ path: String) -> String {
        var path = path
        while path.count > 1, path.last == "/" { path.removeLast() }
        return path
    }

    /// Returns the files that it made.
    private func fill(_ directory: RealDirectory, _ keyspace: consuming Keyspace) throws(StartFailure) -> [DiskFile] {
        let configuration = Self.configuration(member, name, address).encode()
        let identity = Identity(member: member, name: name, cluster: cluster, configuration: configuration)
        do { try RestoredCluster.fill(directory, as: identity, with: consume keyspace) } catch { throw .recovery(error) }
        do { return try directory.list().map(\.file) } catch { throw .disk(error) }
    }

    /// Removes only a member's files.
    private static func empty(_ draft: String) throws(RealDirectory.Failure) {
        for name in try DiskPath(draft).fileNames() where DiskFile(name: name) != nil { unlink("\(draft)/\(name)") }
    }
}
