import Base
import EventLoop
import Glibc
import LogFormat
import Storage

/// Reads the files announced by `willRead` ahead of their reader, on several threads and past the page cache. Anything else goes to the
/// directory itself, and so does a read that failed here: errors are those of a plain read. For one thread at a time.
public final class ReadAheadDirectory: DirectoryImage {
    /// Bytes of the announced files that the reader has passed.
    public typealias Progress = (_ file: DiskFile, _ done: Int, _ total: Int) -> Void

    private struct Block {
        let file: DiskFile
        let range: Range<Int>
        /// In all blocks up to and including this one.
        let bytesSoFar: Int
    }

    /// Blocks that are read at the same time.
    private static let depth = 4

    private let directory: RealDirectory
    private let blockBytes: Int
    private let progress: Progress
    private var blocks: [Block] = []
    private var files: [DiskFile: (firstBlock: Int, size: Int)] = [:]
    /// By position in `blocks`.
    private var reads: [Int: ThreadTask<Bytes>] = [:]
    private var current = -1

    /// `blockBytes` is a multiple of 4096.
    public init(_ directory: RealDirectory, blockBytes: Int = 4 << 20, progress: @escaping Progress) {
        (self.directory, self.blockBytes, self.progress) = (directory, blockBytes, progress)
    }

    public func list() throws(DiskError) -> [(file: DiskFile, size: Int)] { try directory.list() }

    public func perform(_ steps: [DiskStep]) throws(DiskError) {
        willRead([])
        try directory.perform(steps)
    }

    public func willRead(_ announced: [(file: DiskFile, size: Int)]) {
        (blocks, files, reads, current) = ([], [:], [:], -1)
        guard announced.reduce(0, { $0 + $1.size }) > blockBytes else { return }
        for (file, size) in announced {
            files[file] = (blocks.count, size)
            for start in stride(from: 0, to: size, by: blockBytes) {
                let range = start..<min(start + blockBytes, size)
                blocks.append(Block(file: file, range: range, bytesSoFar: (blocks.last?.bytesSoFar ?? 0) + range.count))
            }
        }
    }

    public func read(_ file: DiskFile, offset: Int, count: Int) throws(DiskError) -> Bytes {
        if let bytes = readAnnounced(file, offset..<offset + count) { return bytes }
        return try directory.read(file, offset: offset, count: count)
    }

    private func readAnnounced(_ file: DiskFile, _ wanted: Range<Int>) -> Bytes? {
        guard let (firstBlock, size) = files[file], !wanted.isEmpty, wanted.upperBound <= size else { return nil }
        var parts: [Bytes] = []
        for number in firstBlock + wanted.lowerBound / blockBytes...firstBlock + (wanted.upperBound - 1) / blockBytes {
            if number > current { advance(to: number) }
            let range = blocks[number].range
            guard let bytes = reads[number]?.wait(until: .never), bytes.count == range.count else { return nil }
            let part = wanted.clamped(to: range)
            parts.append(bytes[part.lowerBound - range.lowerBound..<part.upperBound - range.lowerBound])
        }
        return Bytes(joining: parts)
    }

    private func advance(to number: Int) {
        current = number
        reads = reads.filter { $0.key >= number }
        for ahead in number..<min(number + 1 + Self.depth, blocks.count) where reads[ahead] == nil {
            reads[ahead] = ThreadTask(name: "read-ahead") { [directory, block = blocks[ahead]] in
                Self.read(block, in: directory, flags: DirectFile.openFlag) ?? Self.read(block, in: directory, flags: 0) ?? Bytes()
            }
        }
        progress(blocks[number].file, blocks[number].bytesSoFar - blocks[number].range.count, blocks[blocks.count - 1].bytesSoFar)
    }

    /// The device writes straight into the result. For that, its address and length are multiples of the disk's block.
    private static func read(_ block: Block, in directory: RealDirectory, flags: Int32) -> Bytes? {
        let file = openat(directory.descriptor.number, block.file.name, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | flags)
        guard file >= 0 else { return nil }
        defer { close(file) }
        let unit = Format.blockBytes
        let length = (block.range.count + unit - 1) / unit * unit
        var start = 0
        let bytes = Bytes(capacity: length + unit) { memory in
            start = -Int(bitPattern: memory.baseAddress) & (unit - 1)
            return start + max(0, pread(file, memory.baseAddress! + start, length, off_t(block.range.lowerBound)))
        }
        return bytes.count - start == block.range.count ? bytes[start..<bytes.count] : nil
    }
}
