import Archive
import Base
import Glibc
import Synchronization

/// A data directory that may share its file system with the archive, and the room that it needs to grow.
public final class DiskNeighbor: Sendable {
    let directory: String
    private let bytes = Atomic(0)

    public init(directory: String) { self.directory = directory }

    public var neededBytes: Int {
        get { bytes.load(ordering: .relaxed) }
        set { bytes.store(newValue, ordering: .relaxed) }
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
        return try names(in: root) { $0.pointee != UInt8(ascii: ".") }
    }

    func list(_ folder: String, after: String, before: String) throws(ArchiveError) -> [(name: String, bytes: Int)] {
        try files(in: folder, after: after, before: before).map { ($0.name, $0.facts.st_size) }
    }

    func put(_ path: String, next: () throws(ArchiveError) -> Bytes?) throws(ArchiveError) {
        let (target, folder) = ("\(root)/\(path)", Self.parent(of: "\(root)/\(path)"))
        try makeDirectory(folder)
        let draft = "\(folder)/\(Self.draftPrefix)\(hexadecimal(.random(in: 0...UInt64.max)))"
        let file = open(draft, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0o600)
        guard file >= 0 else { throw .system("cannot write in \(folder)") }
        defer {
            close(file)
            unlink(draft)
        }
        var unsynced = 0
        while let bytes = try next() {
            try checkRoom(for: bytes.count, in: file)
            var done = 0
            while done < bytes.count {
                let count = bytes.withUnsafeBytes { write(file, $0.baseAddress! + done, $0.count - done) }
                guard count >= 0 || errno == EINTR else { throw .system("cannot write in \(folder)") }
                done += max(0, count)
            }
            // One large sync at the end would hold up the log's syncs on the same disk.
            unsynced += bytes.count
            guard unsynced >= 8 << 20 else { continue }
            guard fdatasync(file) == 0 else { throw .system("cannot write in \(folder)") }
            unsynced = 0
        }
        guard fsync(file) == 0, rename(draft, target) == 0 else { throw .system("cannot write in \(folder)") }
        try sync(folder)
    }

    func get(_ parts: [ObjectPart]) throws(ArchiveError) -> [Bytes] {
        try parts.map { part throws(ArchiveError) in
            let file = open("\(root)/\(part.path)", O_RDONLY | O_CLOEXEC)
            guard file >= 0 else { throw errno == ENOENT ? .missing(part.path) : .system("cannot read \(root)/\(part.path)") }
            defer { close(file) }
            return try Bytes(capacity: part.range.count) { target throws(ArchiveError) in
                var done = 0
                while done < target.count {
                    let count = pread(file, target.baseAddress! + done, target.count - done, part.range.lowerBound + done)
                    if count == 0 { break }
                    guard count > 0 || errno == EINTR else { throw .system("cannot read \(root)/\(part.path)") }
                    done += max(0, count)
                }
                return done
            }
        }
    }

    func remove(_ paths: [String]) throws(ArchiveError) {
        for path in paths where unlink("\(root)/\(path)") != 0 && errno != ENOENT { throw .system("cannot remove \(root)/\(path)") }
        for folder in Set(paths.map(Self.parent)) { try sync("\(root)/\(folder)") }
    }

    func discardDrafts(in folder: String) throws(ArchiveError) {
        let drafts = try files(in: folder, after: Self.draftPrefix, before: Self.draftPrefix + "~")
        try remove(drafts.filter { $0.facts.st_mtim.tv_sec < time(nil) - Self.draftLife }.map { "\(folder)/\($0.name)" })
    }

    /// A root that vanishes has probably been unmounted. Created again, it would be on a disk that no other member sees.
    private func checkRoot() throws(ArchiveError) {
        if access(root, F_OK) == 0 { return hasSeenRoot.store(true, ordering: .relaxed) }
        guard errno == ENOENT, hasSeenRoot.load(ordering: .relaxed) else { return }
        throw ArchiveError(.unavailable, "\(root) has vanished: mount it again, or create it to begin an empty archive")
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

    private func names(in path: String, where isWanted: (UnsafePointer<CChar>) -> Bool) throws(ArchiveError) -> [String] {
        guard let directory = opendir(path) else {
            guard errno == ENOENT else { throw .system("cannot list \(path)") }
            return []
        }
        defer { closedir(directory) }
        var names: [String] = []
        while true {
            errno = 0
            guard let entry = readdir(directory) else { break }
            let name = (UnsafeRawPointer(entry) + MemoryLayout<dirent>.offset(of: \.d_name)!).assumingMemoryBound(to: CChar.self)
            if isWanted(name) { names.append(String(cString: name)) }
        }
        guard errno == 0 else { throw .system("cannot list \(path)") }
        return names
    }

    private func makeDirectory(_ path: String) throws(ArchiveError) {
        guard !path.isEmpty, access(path, F_OK) != 0 else { return }
        if path == root { try checkRoot() }
        try makeDirectory(Self.parent(of: path))
        guard mkdir(path, 0o700) == 0 || errno == EEXIST else { throw .system("cannot create \(path)") }
        if path == root { hasSeenRoot.store(true, ordering: .relaxed) }
        try sync(Self.parent(of: path) + "/")
    }

    /// Some network file systems cannot sync a directory.
    private func sync(_ path: String) throws(ArchiveError) {
        let directory = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
        guard directory >= 0 else { throw .system("cannot open \(path)") }
        defer { close(directory) }
        guard fsync(directory) == 0 || errno == EINVAL else { throw .system("cannot sync \(path)") }
    }

    private static func parent(of path: String) -> String { String(path[..<(path.lastIndex(of: "/") ?? path.startIndex)]) }
}
