import Base
import LogFormat

/// Work for a disk: steps that are done in order, and of which the first that fails ends the operation. Storage
/// only asks; whoever owns it runs the operation and answers with `WriteAheadLog.completed`, and
/// with `Storage.completed` when it was none of the log's.
public struct DiskOperation: Sendable {
    public enum Lane: Sendable, Hashable {
        /// The write-ahead log and the hard state: one at a time, in order, on a thread of its own. Storage never
        /// has two of them under way.
        case log
        /// Old entries. May run anywhere, several at a time.
        case read
        /// Preparing segments ahead of need, removing old ones, writing snapshots, scrubbing: slow, patient. Storage has one of each
        /// under way at most.
        case background
    }

    public let id: UInt64
    public let lane: Lane
    public let steps: [DiskStep]

    public init(id: UInt64, lane: Lane, steps: [DiskStep]) {
        self.id = id
        self.lane = lane
        self.steps = steps
    }
}

/// One thing that a disk does. Offsets and sizes are in bytes.
public enum DiskStep: Sendable, Equatable {
    /// Makes a file of `size` bytes, all zero and all allocated, so that no later write into it needs space. A file that is already
    /// there is zeroed in place. When it fails the file is removed again, so that it does not hold the last space of a full disk.
    case create(DiskFile, size: Int)
    /// Writes `slices` one after the other, all of them, from `offset` on. A draft grows by what is written
    /// behind its end; no other file is ever written there.
    case write(DiskFile, offset: Int, slices: [Bytes])
    /// Takes away what a draft has behind its first `size` bytes: it was another file once.
    case cut(DiskFile, size: Int)
    /// fdatasync. A failure is final: what is on the disk is then unknown, and a second sync would say nothing.
    case sync(DiskFile)
    case rename(DiskFile, to: DiskFile)
    /// A file that is not there is no error.
    case remove(DiskFile)
    /// fsync of the directory: creations, renames and removals before it are durable after it.
    case syncDirectory
    /// Reads `count` bytes, fewer at the end of the file.
    case read(DiskFile, offset: Int, count: Int)
}

extension DiskStep {
    /// A file that gets its name only when all of it is written and synced. The name is durable once the directory is synced too.
    static func make(
        _ file: DiskFile, from draft: DiskFile, size: Int, writing bytes: Bytes
    ) -> [DiskStep] {
        [.create(draft, size: size), .write(draft, offset: 0, slices: [bytes]), .sync(draft), .rename(draft, to: file)]
    }
}

/// An operation that ended.
public struct DiskCompletion: Sendable {
    public var operation: UInt64
    public var result: DiskResult

    public init(operation: UInt64, result: DiskResult) {
        self.operation = operation
        self.result = result
    }
}

/// How an operation ended.
public enum DiskResult: Sendable {
    /// Every step was done. One element for each `.read` step, in order. `free`: bytes that the disk still has room for, told after
    /// operations of the background lane.
    case done(reads: [Bytes], free: Int? = nil)
    case failed(DiskError)
}

/// What the operating system said.
public struct DiskError: Error, Sendable, Equatable, CustomStringConvertible {
    /// What was tried, in the system's own word: "fdatasync", "pwritev", …
    public let call: String
    public let file: DiskFile?
    /// errno.
    public let code: Int32
    /// The system's text for it.
    public let message: String
    /// No space, or no more of it for us: ENOSPC, EDQUOT, EFBIG.
    public let isFull: Bool

    public init(call: String, file: DiskFile?, code: Int32, message: String, isFull: Bool) {
        self.call = call
        self.file = file
        self.code = code
        self.message = message
        self.isFull = isFull
    }

    /// The disk cannot give back what was written: EIO, or a checksum of the file system's own (EBADMSG, EUCLEAN).
    public var isUnreadable: Bool { call == "pread" && [5, 74, 117].contains(code) }
    /// ENOENT.
    public var isMissing: Bool { code == 2 }

    public var description: String {
        "\(call) of \(file?.name ?? "the data directory") failed: \(message) (errno \(code))"
    }
}

/// A data directory while no member runs in it: blocking. For starts, restores and inspections.
public protocol DirectoryImage {
    /// The files of the directory that are ours, with their sizes, in any order.
    func list() throws(DiskError) -> [(file: DiskFile, size: Int)]
    /// `count` bytes from `offset`, fewer at the end of the file.
    func read(_ file: DiskFile, offset: Int, count: Int) throws(DiskError) -> Bytes
    /// Does the steps in order. Recovery syncs what it found before anyone relies on it, and takes a torn tail away.
    func perform(_ steps: [DiskStep]) throws(DiskError)
    /// A hint that these files are read next, in this order and front to back. It changes no result.
    func willRead(_ files: [(file: DiskFile, size: Int)])
}

extension DirectoryImage {
    public func willRead(_ files: [(file: DiskFile, size: Int)]) {}
}
