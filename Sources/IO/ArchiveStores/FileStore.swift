import Archive
import Base
import Files
import Glibc
import Synchronization

/// A data directory that may share its file system with the archive, and the room that it needs to grow. It also remembers which
/// archive its member has seen.
public final class DiskNeighbor: Sendable {
    let directory: String
    private let bytes = Atomic(0)
    private let failure = Mutex<String?>(nil)

    public init(directory: String) { self.directory = directory }

    public var neededBytes: Int {
        get { bytes.load(ordering: .relaxed) }
        set { bytes.store(newValue, ordering: .relaxed) }
    }

    private var record: String { "\(directory)/.archive" }

    /// Why the last attempt to write the record failed; nil if it succeeded.
    public var recordFailure: String? { failure.withLock { $0 } }

    public func forgetArchive() { unlink(record) }

    fileprivate func remembers(_ root: String) -> Bool { (try? File.contents(at: record)) == Array(root.utf8) }

    /// A failure must not stop the archive, and the next upload tries again.
    fileprivate func remember(_ root: String) {
        guard !remembers(root) else { return }
        let draftPath = "\(record)-\(hexadecimal(.random(in: 0...UInt64.max)))"
        do {
            let draft = try Draft(of: record, at: draftPath, mode: 0o600)
            try Bytes(utf8: root).withSpan(draft.write)
            try draft.commit()
            failure.withLock { $0 = nil }
        } catch {
            let problem = "cannot write \(record): \(error)"
            failure.withLock { $0 = problem }
        }
    }
}

/// Objects as files under a directory. Only their owner can read them.
final class FileStore: ObjectStore {
    let root: String
    let neighbor: DiskNeighbor?
    private let hasSeenRoot = Atomic(false)

    private static let draftPrefix = ".draft-"
    /// A draft that was not written to for so many seconds is abandoned.
    private static let draftLife = 600

    init(root: String, neighbor: DiskNeighbor?) {
        self.root = root
        self.neighbor = neighbor
    }

    func folders() throws(ArchiveError) -> [String] {
        try checkRoot()
        return try names(in: root) { $0.utf8.first != UInt8(ascii: ".") }
    }

    func list(_ folder: String, after: String, before: String) throws(ArchiveError) -> [(name: String, bytes: Int)] {
        try files(in: folder, after: after, before: before).map { ($0.name, $0.facts.st_size) }
    }

    func put(_ path: String, next: () throws(ArchiveError) -> Bytes?) throws(ArchiveError) {
        let folder = Folder.parent(of: "\(root)/\(path)")
        try makeDirectory(folder)
        let draftPath = "\(folder)/\(Self.draftPrefix)\(hexadecimal(.random(in: 0...UInt64.max)))"
        do {
            let draft = try Draft(of: "\(root)/\(path)", at: draftPath, mode: 0o600)
            var unsynced = 0
            while let bytes = try next() {
                try checkRoom(for: bytes.count, in: draft.descriptor)
                try bytes.withSpan(draft.write)
                // One large sync at the end would hold up the log's syncs on the same disk.
                unsynced += bytes.count
                guard unsynced >= 8 << 20 else { continue }
                guard fdatasync(draft.descriptor) == 0 else { throw ArchiveError.system("cannot write in \(folder)") }
                unsynced = 0
            }
            try draft.commit()
        } catch {
            throw error as? ArchiveError ?? ArchiveError(.unavailable, "cannot write in \(folder): \(error)")
        }
        if neighbor?.recordFailure != nil { noteRoot() }
    }

    func get(_ parts: [ObjectPart]) throws(ArchiveError) -> [Bytes] {
        try parts.map { part throws(ArchiveError) in
            let file = open("\(root)/\(part.path)", O_RDONLY | O_CLOEXEC)
            guard file >= 0 else { throw errno == ENOENT ? .missing(part.path) : .system("cannot read \(root)/\(part.path)") }
            defer { close(file) }
            do { return try File.read(file, at: part.range.lowerBound, count: part.range.count) } catch {
                throw ArchiveError(.unavailable, "cannot read \(root)/\(part.path): \(error)")
            }
        }
    }

    func remove(_ paths: [String]) throws(ArchiveError) {
        for path in paths where unlink("\(root)/\(path)") != 0 && errno != ENOENT { throw .system("cannot remove \(root)/\(path)") }
        for folder in Set(paths.map { Folder.parent(of: "\(root)/\($0)") }) { try sync(folder) }
    }

    func discardDrafts(in folder: String) throws(ArchiveError) {
        let drafts = try files(in: folder, after: Self.draftPrefix, before: Self.draftPrefix + "~")
        try remove(drafts.filter { $0.facts.st_mtim.tv_sec < time(nil) - Self.draftLife }.map { "\(folder)/\($0.name)" })
    }

    /// A root that vanishes, also between two starts, has probably been unmounted. Created again, it would be on a disk that no
    /// other member sees.
    private func checkRoot() throws(ArchiveError) {
        if access(root, F_OK) == 0 { return noteRoot() }
        guard errno == ENOENT, hasSeenRoot.load(ordering: .relaxed) || neighbor?.remembers(root) == true else { return }
        throw ArchiveError(.unavailable, "\(root) has vanished: mount it again, or create it to begin an empty archive")
    }

    private func noteRoot() {
        hasSeenRoot.store(true, ordering: .relaxed)
        neighbor?.remember(root)
    }

    /// The archive leaves a tenth of its file system free, up to 1 GiB, and what a data directory there needs besides.
    private func checkRoom(for count: Int, in file: Int32) throws(ArchiveError) {
        var (system, own, other) = (statvfs(), stat(), stat())
        guard fstatvfs(file, &system) == 0, system.f_blocks > 0 else { return }
        var reserve = min(Int(clamping: system.f_blocks / 10).multipliedReportingOverflow(by: Int(system.f_frsize)).partialValue, 1 << 30)
        if let neighbor, fstat(file, &own) == 0, stat(neighbor.directory, &other) == 0, own.st_dev == other.st_dev {
            reserve += neighbor.neededBytes
        }
        guard system.f_bavail <= UInt(max(0, reserve) + count) / max(1, system.f_frsize) else { return }
        throw ArchiveError(.unavailable, "the disk of \(root) is almost full: the archive leaves \(reserve >> 20) MiB of it free")
    }

    private func files(in folder: String, after: String, before: String) throws(ArchiveError) -> [(name: String, facts: stat)] {
        var files: [(String, stat)] = []
        for name in try names(in: "\(root)/\(folder)", where: { strcmp($0, after) > 0 && strcmp($0, before) < 0 }) {
            var facts = stat()
            if stat("\(root)/\(folder)/\(name)", &facts) == 0 {
                files.append((name, facts))
            } else if errno != ENOENT {
                throw .system("cannot read \(root)/\(folder)/\(name)")
            }
        }
        return files
    }

    private func names(in path: String, where isWanted: (String) -> Bool) throws(ArchiveError) -> [String] {
        do { return try Folder.names(in: path, where: isWanted) } catch {
            guard error.code == ENOENT else { throw ArchiveError(.unavailable, "cannot list \(path): \(error)") }
            return []
        }
    }

    private func makeDirectory(_ path: String) throws(ArchiveError) {
        guard access(path, F_OK) != 0 else { return }
        if path == root { try checkRoot() } else { try makeDirectory(Folder.parent(of: path)) }
        do { try Folder.make(path, mode: 0o700) } catch { throw ArchiveError(.unavailable, "cannot create \(error.path): \(error)") }
        if path == root { noteRoot() }
    }

    private func sync(_ path: String) throws(ArchiveError) {
        do { try Folder.sync(path) } catch { throw ArchiveError(.unavailable, "cannot sync \(path): \(error)") }
    }
}

extension ArchiveError {
    /// With the text of `errno`.
    fileprivate static func system(_ what: @autoclosure () -> String) -> ArchiveError {
        let code = errno
        return ArchiveError(.unavailable, "\(what()): \(String(cString: strerror(code)))")
    }
}
