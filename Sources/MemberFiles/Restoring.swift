public import Archive
import Disk
import Base
import Consensus
import Glibc
public import Keyspace
import LogFormat
import Platform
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

    /// The log of a restored cluster continues at the microseconds since 1970. No other cluster has reached that index, so no session id
    /// repeats (it derives from an index). If the clock is far behind, the log continues this many entries after the old one.
    private static let step: UInt64 = 10_000_000_000

    /// - Parameters:
    ///   - index: the last entry that the old cluster is known to have had.
    ///   - nowMs: the time.
    public init(name: String, address: String, behind index: Index, parent: Parentage? = nil, nowMs: UInt64 = wallMilliseconds()) {
        member = MemberID(UInt64.random(in: 1 ... .max))
        self.name = name
        self.address = address
        base = Index(max(nowMs * 1000, index.rawValue + Self.step))
        cluster = parent?.child(salt: .random(in: 1 ... .max)) ?? Self.configuration(member, name, address).clusterID
    }

    /// Whether a log with this index continues a restore. Otherwise it would take 30 years at a million entries a second.
    package static func isRestored(_ index: Index) -> Bool { index.rawValue >= 1_000_000_000_000_000 }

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
    }

    /// Fills the empty directory of a starting member, for a cluster of all the members that `founder` has in its configuration.
    package func make(in directory: RealDirectory, for founder: Identity, of keyspace: consuming Keyspace, revision: UInt64)
        throws(RecoveryFailure)
    {
        keyspace.beginAnew(at: base, revision: revision)
        var identity = founder
        identity.cluster = cluster
        try fill(directory, identity, keyspace)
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
        do { try fill(directory, identity, consume keyspace) } catch { throw .recovery(error) }
        do { return try directory.list().map(\.file) } catch { throw .disk(error) }
    }

    private func fill(_ directory: RealDirectory, _ identity: Identity, _ keyspace: consuming Keyspace) throws(RecoveryFailure) {
        let position = LogPosition(index: base, term: Self.term)
        let snapshot = try FirstSnapshot(of: identity, at: position, HardState(term: Self.term), in: directory)
        var encoder = SnapshotEncoder(
            keyspace.frozen(), term: Self.term, configurationIndex: base, configuration: identity.configuration,
            chunkBytes: SnapshotFormat.chunkBytes)
        while let chunk = encoder.next() { try snapshot.append(chunk) }
        try snapshot.finish()
    }

    /// What stands in a snapshot must have been committed in some term.
    package static let term: Term = 1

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
