public import Archive
import Disk
import Base
import Consensus
import Glibc
public import Keyspace
import LogFormat
import Platform
import Start
import Storage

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

    /// - Parameters:
    ///   - index: the last entry that the old cluster is known to have had.
    ///   - source: the old cluster; 0 if it is not known.
    ///   - lineage: that of the old cluster, if its directory has recorded one.
    ///   - archived: what was restored from an archive.
    public init(name: String, address: String, behind index: Index, of source: ClusterID, lineage: Lineage?, archived: Restoration?) {
        member = MemberID(UInt64.random(in: 1 ... .max))
        self.name = name
        self.address = address
        base = RestoredCluster.base(behind: index, nowMs: wallMilliseconds())
        cluster = archived?.parentage.child(salt: .random(in: 1 ... .max)) ?? Self.configuration(member, name, address).clusterID
        let child = (archived?.lineage ?? lineage ?? Lineage()).child(of: source, after: base)
        record = source == 0 ? nil : StartRecord(cluster: cluster, lineage: child)
        followCode = FollowCode(cluster, replacing: source)
    }

    /// What a stopped member of that cluster has recorded in its folder.
    public static func lineage(of cluster: ClusterID, in folder: String) -> Lineage? {
        StartRecord(in: folder).flatMap { $0.cluster == cluster ? $0.lineage : nil }
    }

    private static func configuration(_ member: MemberID, _ name: String, _ address: String) -> Configuration {
        Configuration(members: [Configuration.Member(id: member, name: name, address: address)])
    }

    private static func exists(_ path: String) -> Bool {
        var status = stat()
        return lstat(path, &status) == 0
    }

    /// Why nothing can be restored to `path`; nil when it is missing or an empty directory.
    public static func objection(to path: String) -> String? {
        guard exists(trimmed(path)) else { return nil }
        do { return objection(to: try RealDirectory(path: path), at: path) } catch { return "\(error)" }
    }

    private static func objection(to directory: RealDirectory, at path: String) -> String? {
        do throws(DiskError) {
            let names = try directory.foreignNames() + directory.list().map(\.file.name)
            if names.contains(draftName) { return "\(path) holds an interrupted restore: empty it and restore again" }
            return names.first.map { "\(path) is not empty (it holds '\($0)'): restore into a new or empty directory" }
        } catch {
            return "\(path): \(error.call) failed: \(error.message)"
        }
    }

    private static let draftName = "restoring"

    /// Writes a draft, and puts it in place when all of it is on disk. `revision` is that of `Keyspace.beginAnew`.
    public func make(_ path: String, of keyspace: consuming Keyspace, revision: UInt64?) throws(StartFailure) {
        let path = Self.trimmed(path)
        keyspace.beginAnew(at: base, revision: revision)
        if Self.exists(path) { try make(inside: path, keyspace) } else { try make(new: path, keyspace) }
        do { if let record { try record.save(in: path) } } catch { throw .directory(error) }
    }

    private func make(new path: String, _ keyspace: consuming Keyspace) throws(StartFailure) {
        let draft = "\(path).\(Self.draftName)"
        guard !Self.exists(draft) else { throw .usage("\(draft) exists: remove it, unless another restore is running") }
        defer { Self.remove(draft) }
        _ = try fill(draft, keyspace)
        guard rename(draft, path) == 0 else { throw .disk(DiskError(errno, from: "rename", nil)) }
        do { try RealDirectory.syncParent(of: path) } catch { throw .disk(error) }
    }

    /// A mount point cannot be replaced, so the files move into it one by one. The identity moves last: until then no member starts there.
    private func make(inside path: String, _ keyspace: consuming Keyspace) throws(StartFailure) {
        let locked: RealDirectory
        do { locked = try RealDirectory(path: path) } catch { throw .directory(error) }
        if let objection = Self.objection(to: locked, at: path) { throw .usage(objection) }
        let draft = "\(path)/\(Self.draftName)"
        defer { withExtendedLifetime(locked) { Self.remove(draft) } }
        let files = try fill(draft, keyspace)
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
    private func fill(_ path: String, _ keyspace: consuming Keyspace) throws(StartFailure) -> [DiskFile] {
        let directory: RealDirectory
        do { directory = try RealDirectory(path: path) } catch { throw .directory(error) }
        let configuration = Self.configuration(member, name, address).encode()
        let identity = Identity(member: member, name: name, cluster: cluster, configuration: configuration)
        do { try RestoredCluster.fill(directory, as: identity, with: consume keyspace) } catch { throw .recovery(error) }
        do { return try directory.list().map(\.file) } catch { throw .disk(error) }
    }

    /// What was made of a directory that is not to be. What cannot be removed stays: the next restore names it.
    private static func remove(_ path: String) {
        guard let directory = opendir(path) else { return }
        while let record = readdir(directory) {
            let name = withUnsafePointer(to: &record.pointee.d_name) {
                $0.withMemoryRebound(to: CChar.self, capacity: 256) { String(cString: $0) }
            }
            if DiskFile(name: name) != nil { unlinkat(dirfd(directory), name, 0) }
        }
        closedir(directory)
        rmdir(path)
    }
}
