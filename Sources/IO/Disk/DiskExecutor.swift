import Base
import Glibc
import LogFormat
import Storage
import Synchronization

/// Does what Storage asks of a disk: plain blocking system calls in one data directory. Any thread may run an
/// operation; Storage sees to it that no two of them get into each other's way.
///
/// An error is reported and nothing is tried again, a sync least of all: after a failed fsync Linux marks the pages
/// clean, and the next one succeeds over data that never reached the disk.
public final class DiskExecutor: Sendable {
    /// The path, for messages.
    public let path: String
    private let directory: Descriptor
    /// Searching from the newest is cheaper than hashing.
    private let files = Mutex<[(file: DiskFile, descriptor: Descriptor)]>([])
    private let directWriter = DirectWriter()
    /// Its memory holds only zeros.
    private let zeroWriter = Mutex(DirectFile(memoryBytes: zeroBytes))
    private let segmentWriter = SegmentWriter()
    private let directReader = DirectReader()
    let readers = ReaderWatch()
    /// Descriptors kept open; past this many all are closed, and opened again when needed.
    private static let maxOpenFiles = 64

    /// An open file, closed when the last user lets go of it.
    final class Descriptor: Sendable {
        let number: Int32
        let name: String
        init(_ number: Int32, name: String = "") { (self.number, self.name) = (number, name) }
        deinit { close(number) }
    }

    init(path: String, directory: Descriptor) {
        self.path = path
        self.directory = directory
        // A file-size limit is an error like a full disk, not a signal that kills.
        signal(SIGXFSZ, SIG_IGN)
    }

    /// Blocks until every step is done, or one has failed. `replace` gives the steps to do in place of one, just before it is due.
    public func run(_ operation: DiskOperation, replacing replace: ((DiskStep) -> [DiskStep])? = nil) -> DiskResult {
        var reads: [Bytes] = []
        do {
            for step in operation.steps {
                if operation.lane == .background, case .read(let file, let offset, let count) = step { try evict(file, offset, count) }
                if let replace { for step in replace(step) { try perform(step, &reads) } } else { try perform(step, &reads) }
            }
            return .done(reads: reads, free: operation.lane == .background ? space?.free : nil)
        } catch {
            return .failed(error)
        }
    }

    /// What the file system has left for this process, and its size, in bytes; nil when it does not say.
    public var space: (free: Int, size: Int)? {
        var system = statvfs()
        guard fstatvfs(directory.number, &system) == 0 else { return nil }
        return (Int(clamping: system.f_bavail &* system.f_frsize), Int(clamping: system.f_blocks &* system.f_frsize))
    }

    func perform(_ step: DiskStep, _ reads: inout [Bytes]) throws(DiskError) {
        switch step {
        case .create(let file, let size):
            try create(file, size: size)
        case .write(let file, let offset, let slices):
            try write(slices, to: file, at: offset)
        case .cut(let file, let size):
            let descriptor = try open(file)
            shrink(descriptor, towards: size)
            guard ftruncate(descriptor.number, off_t(size)) == 0 else { throw failure("ftruncate", file) }
        case .sync(let file):
            let descriptor = try open(file)
            guard fdatasync(descriptor.number) == 0 else { throw failure("fdatasync", file) }
            try check(descriptor.name, of: file)
        case .rename(let file, let target):
            forget([file, target])
            guard renameat(directory.number, file.name, directory.number, target.name) == 0 else {
                throw failure("rename", file)
            }
        case .remove(let file):
            forget([file])
            try remove(file)
        case .syncDirectory:
            guard fsync(directory.number) == 0 else { throw failure("fsync", nil) }
        case .read(let file, let offset, let count):
            try check(file.name, of: file)
            reads.append(try readPiece(of: file, offset: offset, count: count))
        }
    }

    private func open(_ file: DiskFile, creating: Bool = false) throws(DiskError) -> Descriptor {
        if let known = files.withLock({ $0.last { $0.file == file }?.descriptor }) { return known }
        let number = open(file, flags: O_RDWR | (creating ? O_CREAT : 0))
        guard number >= 0 else { throw failure("open", file) }
        let opened = Descriptor(number, name: file.name)
        files.withLock { files in
            if files.count >= Self.maxOpenFiles { files.removeAll(keepingCapacity: true) }
            files.append((file, opened))
        }
        return opened
    }

    private func open(_ file: DiskFile, flags: Int32) -> Int32 {
        let name = file.name
        return readers.ignoring(name) { openat(directory.number, name, flags | O_CLOEXEC | O_NOFOLLOW, 0o600) }
    }

    /// An open file works on when somebody has removed it, and is gone at the next start.
    private func check(_ name: String, of file: DiskFile) throws(DiskError) {
        guard faccessat(directory.number, name, F_OK, 0) == 0 else { throw failure("access", file) }
    }

    /// A scrub is to see the disk, not the page cache. This is advice to the kernel: its failure changes nothing.
    private func evict(_ file: DiskFile, _ offset: Int, _ count: Int) throws(DiskError) {
        posix_fadvise(try open(file).number, off_t(offset), off_t(count), POSIX_FADV_DONTNEED)
    }

    private func forget(_ names: [DiskFile]) {
        files.withLock { $0.removeAll { names.contains($0.file) } }
        directWriter.forget(names)
        zeroWriter.withLock { _ = $0.forget(names) }
        segmentWriter.forget(names)
        directReader.forget(names)
    }

    /// Gives a snapshot's space back piece by piece: where a file system tells the device of it at once (`discard`), 280 MiB are
    /// 50 ms in which no sync ends, of anything on that disk. Its name goes first, so that nobody finds a part of it.
    private func remove(_ file: DiskFile) throws(DiskError) {
        let number: Int32 =
            switch file {
            case .snapshot, .snapshotDraft: open(file, flags: O_WRONLY)
            default: -1
            }
        let snapshot = number < 0 ? nil : Descriptor(number)
        guard unlinkat(directory.number, file.name, 0) == 0 || errno == ENOENT else { throw failure("unlink", file) }
        if let snapshot { shrink(snapshot, towards: 0) }
    }

    private func shrink(_ descriptor: Descriptor, towards size: Int) {
        var rest = lseek(descriptor.number, 0, SEEK_END)
        while rest > off_t(size) + Self.pieceGivenBack {
            rest -= Self.pieceGivenBack
            guard ftruncate(descriptor.number, rest) == 0 else { break }
        }
    }

    private static let pieceGivenBack: off_t = 8 << 20

    /// What errno says of `call`.
    private func failure(_ call: String, _ file: DiskFile?) -> DiskError {
        DiskError(errno, from: call, file)
    }
}

extension DiskError {
    public init(_ code: Int32, from call: String, _ file: DiskFile?) {
        self.init(
            call: call, file: file, code: code, message: String(cString: strerror(code)),
            isFull: code == ENOSPC || code == EDQUOT || code == EFBIG)
    }
}

extension DiskExecutor {
    /// Bytes that are read in one call: a device takes its requests in turn, and a sync of the log that
    /// comes behind half a megabyte waits for it (4 to 9 ms on a slow disk).
    static let bulkBytes = 128 << 10

    /// Bytes of zeros that are written and synced at a time: the log's own syncs pass in between.
    private static let zeroBytes = 1 << 20

    private func create(_ file: DiskFile, size: Int) throws(DiskError) {
        let descriptor = try open(file, creating: true)
        do {
            try fill(descriptor, file, size: size)
        } catch {
            // What could be had of the last space is given back; the error that is reported is the first one.
            forget([file])
            unlinkat(directory.number, file.name, 0)
            throw error
        }
    }

    private func fill(_ descriptor: Descriptor, _ file: DiskFile, size: Int) throws(DiskError) {
        guard ftruncate(descriptor.number, off_t(size)) == 0 else { throw failure("ftruncate", file) }
        // All the space at once, or none. Some file systems cannot reserve: there the zeros below ask for it.
        if size > 0 {
            let code = posix_fallocate(descriptor.number, 0, off_t(size))
            guard code == 0 || code == EOPNOTSUPP || code == EINVAL else { throw DiskError(code, from: "fallocate", file) }
        }
        if case .segmentDraft = file, segmentWriter.isWritingInBulk, descriptor.markAsZeros(size) { return }
        // Reserved space is not enough: the first write into it would still change metadata, and cost half as much
        // again at each sync (92 to 157 microseconds at 30 KB).
        var offset = 0
        while offset < size {
            let count = min(Self.zeroBytes, size - offset)
            try writeZeros(count, to: descriptor, of: file, at: offset)
            offset += count
            guard offset < size else { return }
            guard fdatasync(descriptor.number) == 0 else { throw failure("fdatasync", file) }
        }
    }

    /// Whole blocks of a segment go past the page cache. `offset` is the start of a block.
    private func writeZeros(_ count: Int, to descriptor: Descriptor, of file: DiskFile, at offset: Int) throws(DiskError) {
        try zeroWriter.withLock { (direct) throws(DiskError) in
            var done = 0
            if case .segmentDraft = file {
                direct.turn(to: file) { openDirectly(file, O_WRONLY) }
                done = try direct.write(0..<count - count % Format.blockBytes, at: offset)
            }
            try write(UnsafeRawBufferPointer(rebasing: direct.memory()[done..<count]), to: descriptor, of: file, at: offset + done)
        }
    }

    private func write(_ slices: [Bytes], to file: DiskFile, at offset: Int) throws(DiskError) {
        let descriptor = try open(file)
        let isLarge = slices.count > 1 || slices.first.map { $0.count > Format.blockBytes } ?? false
        switch file {
        case .snapshotDraft where isLarge:
            return try directWriter.write(slices, to: file, at: offset, opened: { openDirectly(file, O_WRONLY) }) {
                (bytes, offset) throws(DiskError) in
                try write(bytes, to: descriptor, of: file, at: offset)
            }
        case .segment where offset >= Format.framesStart:
            if try segmentWriter.append(slices, to: file, at: offset, opened: { openDirectly(file, O_WRONLY) }, cached: descriptor) {
                return
            }
        default: break
        }
        var offset = offset
        for slice in slices where !slice.isEmpty {
            try slice.withUnsafeBytes { (bytes) throws(DiskError) in try write(bytes, to: descriptor, of: file, at: offset) }
            offset += slice.count
        }
    }

    private func write(
        _ bytes: UnsafeRawBufferPointer, to descriptor: Descriptor, of file: DiskFile, at offset: Int
    ) throws(DiskError) {
        var done = 0
        while done < bytes.count {
            let count = pwrite(descriptor.number, bytes.baseAddress! + done, bytes.count - done, off_t(offset + done))
            if count < 0, errno == EINTR { continue }
            guard count > 0 else { throw failure("pwrite", file) }
            done += count
        }
    }

    /// Nil where the file system has no such thing.
    private func openDirectly(_ file: DiskFile, _ access: Int32) -> Descriptor? {
        let number = open(file, flags: access | DirectFile.openFlag)
        return number >= 0 ? Descriptor(number) : nil
    }

    private func readPiece(of file: DiskFile, offset: Int, count: Int) throws(DiskError) -> Bytes {
        if case .snapshot = file,
            let piece = try directReader.read(file, offset: offset, count: count, opened: { openDirectly(file, O_RDONLY) })
        {
            return piece
        }
        return try read(file, offset: offset, count: count)
    }

    func read(_ file: DiskFile, offset: Int, count: Int) throws(DiskError) -> Bytes {
        try open(file).read(file, offset: offset, count: count)
    }
}

extension DiskExecutor.Descriptor {
    /// Linux's own call, which glibc's headers hide from Swift.
    private static let fallocate = unsafeBitCast(dlsym(nil, "fallocate"), to: (@convention(c) (Int32, Int32, off_t, off_t) -> Int32)?.self)

    /// Makes the first `size` bytes read as zeros without writing them; they stay allocated. False if the file system cannot.
    fileprivate func markAsZeros(_ size: Int) -> Bool {
        let zeroRange: Int32 = 0x10  // FALLOC_FL_ZERO_RANGE
        return Self.fallocate?(number, zeroRange, 0, off_t(size)) == 0
    }

    /// `count` bytes from `offset`, fewer at the end of the file.
    func read(_ file: DiskFile, offset: Int, count: Int) throws(DiskError) -> Bytes {
        try Bytes(capacity: count) { (buffer) throws(DiskError) in
            var done = 0
            while done < count {
                let most = min(count - done, DiskExecutor.bulkBytes)
                let got = pread(number, buffer.baseAddress! + done, most, off_t(offset + done))
                if got < 0, errno == EINTR { continue }
                guard got >= 0 else { throw DiskError(errno, from: "pread", file) }
                guard got > 0 else { break }
                done += got
            }
            return done
        }
    }
}
