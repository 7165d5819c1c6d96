import Base
import Consensus
import LogFormat

/// A log that is to replace a damaged one, written a frame at a time. It is one segment of any size, so that one rename brings all of it.
public struct LogDraft {
    public let base: LogPosition
    /// The last entry that was added.
    public var end: LogPosition { waiting.last?.position ?? written }

    private let directory: any DirectoryImage
    private let limits: StorageLimits
    private let segment: UInt64
    private let member: MemberID
    private let salt: UInt32
    private let committed: Index
    /// The sequence and the last entry of the previous frame.
    private var sequence: UInt64
    private var written: LogPosition
    private var offset = Format.framesStart
    private var synced = 0
    /// The entries of the next frame.
    private var waiting: [Entry] = []
    private var waitingBytes = 0

    init(
        behind base: LogPosition, in directory: any DirectoryImage, segment: UInt64, after sequence: UInt64, member: MemberID,
        salt: UInt32, committed: Index, limits: StorageLimits
    ) throws(DiskError) {
        (self.base, written, self.directory, self.limits) = (base, base, directory, limits)
        (self.segment, self.sequence, self.member, self.salt, self.committed) = (segment, sequence, member, salt, committed)
        try directory.perform([.create(file, size: Format.framesStart)])
    }

    private var file: DiskFile { .segmentDraft(segment) }

    public mutating func append(_ entry: Entry) throws(DiskError) {
        let size = Frame.size(of: entry)
        if !waiting.isEmpty, waitingBytes + size > min(limits.readBytes, limits.maxFrameBytes) { _ = try writeFrame() }
        waiting.append(entry)
        waitingBytes += size
    }

    /// Makes the segment durable under its final name. Returns the witness of its last frame.
    mutating func finish() throws(DiskError) -> Witness {
        let witness = try writeFrame()
        let size = (offset + min(limits.leastSegmentBytes, limits.segmentBytes) / 2) / Format.blockBytes * Format.blockBytes
        try directory.perform([
            .write(file, offset: offset, slices: [Bytes(repeatElement(0, count: size - offset))]),
            .write(file, offset: 0, slices: [SegmentHeader(segment: segment, member: member, size: size).encode()]),
            .sync(file), .rename(file, to: .segment(segment)), .syncDirectory,
        ])
        return witness
    }

    /// The first frame says that the log begins anew.
    private mutating func writeFrame() throws(DiskError) -> Witness {
        let (bytes, header) = Frame.encode(
            segment: segment, sequence: sequence + 1, firstIndex: written.index.next, entries: waiting, payloadBytes: waitingBytes,
            member: member, restarts: offset == Format.framesStart, previousTerm: written.term, committed: committed, salt: salt)
        let witness = Witness(header, at: offset)
        try directory.perform([.write(file, offset: offset, slices: [bytes])])
        (sequence, written, offset) = (sequence + 1, end, offset + bytes.count)
        (waiting, waitingBytes) = ([], 0)
        // Dirty pages count against a container's memory limit.
        if offset - synced >= limits.segmentBytes {
            try directory.perform([.sync(file)])
            synced = offset
        }
        return witness
    }
}
