import Base
import LogFormat

struct FoundFrame {
    var header: FrameHeader
    /// From the header to the end of the padding.
    var bytes: Bytes
}

/// A place where a frame should be and no whole one is.
struct BadFrame {
    /// Nil when the header itself cannot be read.
    var header: FrameHeader?
    var reason: String
    /// A sector that was written has content: fewer blank ones than sectors that were to be written.
    var hasUnwrittenSectors: Bool
}

/// What a bad frame is when no other stands behind it.
struct Verdict {
    /// A crash interrupted its write: it was never acknowledged. Otherwise it was damaged, or may have been.
    var isTorn: Bool
    var why: String

    static func damaged(_ why: String) -> Verdict { Verdict(isTorn: false, why: why) }
}

/// One segment while it is read.
struct SegmentReading<Image: DirectoryImage> {
    enum Next {
        case frame(FoundFrame)
        case bad(BadFrame)
        /// Only zeros from here on.
        case end
    }

    /// `offset` is where the next frame should be.
    var segment: OpenSegment
    private var window: LogWindow<Image>
    let member: MemberID
    private(set) var witness: Witness?
    private(set) var witnessTurn: UInt64 = 0
    /// The places of witnesses that are there and cannot be read.
    private var damagedWitnesses: [Int] = []

    init(_ segment: OpenSegment, in directory: Image, member: MemberID) {
        self.segment = segment
        window = LogWindow(directory, .segment(segment.number), size: segment.size)
        self.member = member
    }

    var file: DiskFile { .segment(segment.number) }

    mutating func readWitnesses() throws(RecoveryFailure) {
        for turn: UInt64 in [0, 1] {
            let bytes = try window.bytes(at: Witness.place(turn: turn), count: Format.sectorBytes)
            do {
                let found = try Witness(decoding: bytes, member: member)
                guard found.segment == segment.number else { throw RecordFault.invalid("it is misplaced") }
                let known = witness.map { ($0.sequence, $0.committed) } ?? (0, 0)
                guard (found.sequence, found.committed) > known else { continue }
                (witness, witnessTurn) = (found, turn)
            } catch {
                if !bytes.withUnsafeBytes({ isBlank($0) }) { damagedWitnesses.append(Witness.place(turn: turn)) }
            }
        }
    }

    /// Left in place, a damaged witness would make the next torn tail in this segment look like damage.
    var erasureOfDamagedWitnesses: [DiskStep] {
        damagedWitnesses.flatMap { [DiskStep.write(file, offset: $0, slices: [Format.zeroBlock]), .sync(file)] }
    }

    /// What stands at `segment.offset`.
    mutating func next() throws(RecoveryFailure) -> Next {
        let start = segment.offset
        let sector = try window.bytes(at: start, count: Format.sectorBytes)
        let header: FrameHeader
        do {
            header = try FrameHeader(decoding: sector, member: member)
        } catch {
            if case .newerFormat(let version) = error { throw .newerFormat(file, version: version) }
            guard sector.withUnsafeBytes({ wasNeverWritten($0) }) else {
                return .bad(BadFrame(reason: "the header of a frame: \(error)", hasUnwrittenSectors: false))
            }
            guard try window.firstWritten(from: start) != nil else { return .end }
            return .bad(BadFrame(reason: "the header of a frame is missing", hasUnwrittenSectors: true))
        }
        guard header.segment == segment.number, header.extent <= segment.room else {
            return .bad(BadFrame(reason: "the frame does not belong here", hasUnwrittenSectors: false))
        }
        let bytes = try window.bytes(at: start, count: header.extent)
        guard Frame.payloadMatches(header, bytes) else {
            let blank = bytes.withUnsafeBytes { blankSectors($0) }
            return .bad(
                BadFrame(
                    header: header, reason: "the checksum of frame \(header.sequence) does not match",
                    hasUnwrittenSectors: blank > header.blankSectors))
        }
        return .frame(FoundFrame(header: header, bytes: bytes))
    }

    /// Whether a bad frame with none behind it is a torn tail, which was never acknowledged. `expected`: its sequence, if that is known.
    ///
    /// The next frame is written only after this one's sync: where there is a witness, this one was whole and durable. Without one, a
    /// crash leaves sectors as they were, blank, or as they were to be: when each sector has been written, the checksum can only fail
    /// because something changed since.
    func judge(_ bad: BadFrame, expected: UInt64?) -> Verdict {
        let expected = expected ?? bad.header?.sequence ?? 1
        if let witness, witness.sequence >= expected {
            return .damaged(
                "frame \(witness.sequence) was fully written: its witness has index \(witness.firstIndex), term "
                    + "\(witness.lastTerm) and its checksum"
            )
        }
        if !damagedWitnesses.isEmpty { return .damaged("its witness cannot be read either") }
        if let header = bad.header, header.sequence != expected { return .damaged("it should be frame \(expected)") }
        guard bad.hasUnwrittenSectors else { return .damaged("all of its sectors have been written") }
        return Verdict(isTorn: true, why: "a write that a crash interrupted")
    }

    /// The next header of this log behind a bad frame at `segment.offset`.
    mutating func laterFrame(behind bad: BadFrame, expected: UInt64) throws(RecoveryFailure) -> (sequence: UInt64, offset: Int)? {
        var offset = segment.offset + (bad.header?.extent ?? Format.sectorBytes)
        while let found = try window.firstWritten(from: offset) {
            let sector = try window.bytes(at: found, count: Format.sectorBytes)
            if let header = try? FrameHeader(decoding: sector, member: member),
                header.segment == segment.number, header.sequence >= expected
            {
                return (header.sequence, found)
            }
            offset = found + Format.sectorBytes
        }
        return nil
    }

    /// Whether another frame stood behind a bad one, behind which no whole one stands.
    mutating func wasFollowed(_ bad: BadFrame) throws(RecoveryFailure) -> Bool {
        guard let header = bad.header else { return true }
        if let witness, witness.sequence > header.sequence { return true }
        return try window.firstWritten(from: segment.offset + header.extent) != nil
    }

    /// Zeros over all that stands from `segment.offset` on, and a sync, so that nothing of it is ever met again.
    mutating func wipe() throws(RecoveryFailure) -> [DiskStep] {
        let start = segment.offset
        var end = start
        while let found = try window.firstWritten(from: end) { end = found + Format.sectorBytes }
        guard end > start else { return [] }
        let blocks = (end - start) / Format.blockBytes
        let zeros =
            Array(repeating: Format.zeroBlock, count: blocks)
            + [Format.zeroBlock[0..<(end - start) % Format.blockBytes]]
        return [.write(file, offset: start, slices: zeros), .sync(file)]
    }
}

/// Whether a sector has nothing but zeros, or one byte that changed among them: the header of a frame has at least eight others.
private func wasNeverWritten(_ sector: UnsafeRawBufferPointer) -> Bool {
    isBlank(sector) || sector.count { $0 != 0 } == 1
}
