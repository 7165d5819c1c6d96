import Base
import DequeModule
import LogFormat

/// Reads the segments that count in order. What is not as it should be is one of these:
/// - a torn tail, which was never acknowledged: it is cut;
/// - harmless: a later frame tells that nothing is missing, or that the newest snapshot covers what is;
/// - damage to what nothing else in this directory can give: `Repair` takes over.
struct LogReader<Image: DirectoryImage> {
    private let directory: Image
    private let member: MemberID
    /// All that were found, and how many of the first are not read.
    private let found: [FoundSegment]
    private let superfluous: Int
    private(set) var scan: LogScan
    /// The number of the last whole frame, and its place.
    private(set) var sequence: UInt64 = 0
    private(set) var lastFrame: Witness?
    /// The torn tail that was found.
    private(set) var cut: Damage?
    private(set) var healing: Healing
    /// Where the log goes on: behind the last whole frame.
    private(set) var current: OpenSegment
    private(set) var spares: [OpenSegment] = []
    /// The last witnessed frame of the segment that holds the last frame, and the turn of that witness.
    private(set) var witnessed: UInt64 = 0
    private(set) var witnessTurn: UInt64 = 0
    /// Up to here frames and witnesses know the log to be committed; and the frame of the newest such witness.
    private(set) var committed: Index = 0
    private var committedAt: UInt64 = 0
    private(set) var segments: Deque<UsedSegment>
    /// The first segment with a frame that counts.
    private var firstRead: UInt64?
    /// Where a frame should be and no whole one is. The next whole frame tells what that means.
    private var gap: Gap?
    /// Segments with something other than zeros behind their last whole frame, which is where they stand.
    private var littered: [SegmentReading<Image>] = []

    init(
        _ directory: Image, member: MemberID, segments: [FoundSegment], superfluous: Int, scan: LogScan, healing: Healing
    ) {
        self.directory = directory
        self.member = member
        self.superfluous = superfluous
        self.scan = scan
        self.healing = healing
        found = segments
        current = (segments.dropFirst(superfluous).first { $0.damage == nil } ?? segments[superfluous]).segment
        self.segments = Self.unread(segments.prefix(superfluous))
    }

    /// Segments that hold nothing that counts, and that this start does not read.
    private static func unread(_ segments: some Sequence<FoundSegment>) -> Deque<UsedSegment> {
        Deque(
            segments.filter { !$0.isMissing }.map {
                UsedSegment(number: $0.segment.number, bytes: max(0, $0.segment.size - Format.framesStart))
            })
    }

    mutating func read() throws(RecoveryFailure) {
        directory.willRead(found.dropFirst(superfluous).map { (.segment($0.segment.number), $0.segment.size) })
        for found in found.dropFirst(superfluous) {
            if let damage = found.damage {
                widenGap(Gap(damage.file, at: damage.offset, damage.reason, .damaged("later segments exist")))
                continue
            }
            var part = SegmentReading(found.segment, in: directory, member: member)
            try part.readWitnesses()
            healing.copies += part.erasureOfDamagedWitnesses
            if let witness = part.witness, witness.committed > committed {
                (committed, committedAt) = (witness.committed, witness.sequence)
            }
            try readFrames(&part)
        }
        try endGap()
        for var part in littered where part.segment.number >= firstRead ?? 0 { healing.repairs += try part.wipe() }
        spares = found.map(\.segment).filter { $0.number > current.number }
    }

    /// Takes in the frames of one segment, up to the zeros behind the last of them.
    private mutating func readFrames(_ part: inout SegmentReading<Image>) throws(RecoveryFailure) {
        var end = part.segment.offset
        var isLittered = false
        reading: while part.segment.room >= Format.sectorBytes {
            switch try part.next() {
            case .end:
                break reading
            case .frame(let frame):
                try take(frame, in: &part)
                end = part.segment.offset
                isLittered = false
            case .bad(let bad):
                isLittered = true
                var gap = Gap(part.file, at: part.segment.offset, bad.reason, part.judge(bad, expected: expectedSequence))
                gap.lastFrame = bad.header.map { PlacedFrame(header: $0, offset: part.segment.offset, supersedes: true) }
                widenGap(gap)
                guard let later = try part.laterFrame(behind: bad, expected: expectedSequence ?? 1) else {
                    // Nobody can say what that one held, nor whether the snapshot covers it.
                    if try part.wasFollowed(bad) { self.gap.update { $0.lastFrame = nil } }
                    break reading
                }
                part.segment.offset = later.offset
            }
        }
        if gap == nil, let witness = part.witness, witness.sequence > sequence {
            widenGap(
                Gap(
                    part.file, at: witness.offset, "the witness of frame \(witness.sequence) shows that it was fully written",
                    .damaged("it is missing")))
        }
        guard isLittered else { return }
        part.segment.offset = end
        littered.append(part)
    }

    /// Nil when the log may begin with any frame.
    private var expectedSequence: UInt64? { sequence == 0 && covered > 0 ? nil : sequence + 1 }

    private var covered: Index { scan.covered }

    private mutating func take(_ frame: FoundFrame, in part: inout SegmentReading<Image>) throws(RecoveryFailure) {
        let (header, offset) = (frame.header, part.segment.offset)
        // A repaired log begins with any sequence.
        let isFirst = sequence == 0 && header.restarts
        if gap != nil || !isFirst && header.sequence != expectedSequence ?? header.sequence {
            try closeGap(before: header, at: offset, in: part.file)
        }
        // Only a member that leaves an empty cluster of one takes back what was committed.
        if header.sequence > committedAt { committed = max(min(committed, header.firstIndex.previous), header.committed) }
        do {
            try scan.add(header, frame.bytes, at: offset)
        } catch {
            throw RecoveryFailure(error, "a frame", in: part.file, at: offset)
        }
        if let witness = part.witness, witness.sequence == header.sequence, !witness.matches(header, at: offset) {
            throw .damaged(part.file, at: offset, "the frame does not match its witness")
        }
        goOn(behind: PlacedFrame(header: header, offset: offset, supersedes: false), in: &part.segment)
        (witnessed, witnessTurn) = (part.witness?.sequence ?? 0, part.witnessTurn)
    }

    private mutating func goOn(behind frame: PlacedFrame, in segment: inout OpenSegment) {
        segments.note(frame.header)
        firstRead = firstRead ?? frame.header.segment
        sequence = frame.header.sequence
        lastFrame = Witness(frame.header, at: frame.offset)
        segment.offset = frame.offset + frame.header.extent
        current = segment
    }
}

// What is missing, and whether it is missed.
extension LogReader {
    private mutating func widenGap(_ other: Gap) {
        guard var gap else {
            gap = other
            return
        }
        // Of several places the first one is named; but only one can be torn, and that one last.
        if gap.verdict.isTorn, !other.verdict.isTorn { gap = other }
        gap.lastFrame = other.lastFrame
        self.gap = gap
    }

    /// A whole frame stands behind the gap. Nothing is missing when it is the next one: bytes changed where no frame was. A frame takes
    /// the place of every earlier entry from its first index on: when the snapshot reaches up to there, it covers all that is missing.
    private mutating func closeGap(before header: FrameHeader, at offset: Int, in file: DiskFile) throws(RecoveryFailure) {
        let gap =
            gap
            ?? Gap(
                file, at: offset, "expected frame \(sequence + 1), found frame \(header.sequence)",
                .damaged(""))
        self.gap = nil
        if header.sequence == sequence + 1 {
            return healing.harmless.append(gap.damage("nothing was written there"))
        }
        guard header.sequence > sequence, covered > 0, header.firstIndex <= covered.next else {
            throw .damaged(
                gap.damage("frame \(header.sequence) at byte \(offset)\(gap.file == file ? "" : " of \(file.name)") was written after it"))
        }
        healing.harmless.append(gap.damage("the snapshot of entry \(covered) covers what is missing"))
        beginAnew(in: header.segment)
    }

    /// Nothing that was read so far counts.
    private mutating func beginAnew(in segment: UInt64) {
        scan.beginAnew()
        segments = Self.unread(found.prefix { $0.segment.number < segment })
        firstRead = nil
    }

    /// No frame stands behind the gap.
    private mutating func endGap() throws(RecoveryFailure) {
        guard let gap else { return }
        if gap.verdict.isTorn {
            cut = Damage(gap.file, at: gap.offset, "\(gap.reason): \(gap.verdict.why)")
            return
        }
        guard let last = gap.lastFrame, last.header.sequence > sequence, covered > 0, last.header.lastIndex <= covered,
            var segment = found.first(where: { $0.segment.number == last.header.segment })?.segment
        else { throw .damaged(gap.damage(gap.verdict.why)) }
        healing.harmless.append(gap.damage("the snapshot of entry \(covered) covers it"))
        beginAnew(in: last.header.segment)
        goOn(behind: last, in: &segment)
        // The next start is to find it as this one did, and not nothing where a witness says that a frame was.
        littered.removeAll { $0.segment.number == last.header.segment }
    }
}

private struct Gap {
    let file: DiskFile
    let offset: Int
    let reason: String
    let verdict: Verdict
    /// The last frame in it, when its header can be read.
    var lastFrame: PlacedFrame?

    init(_ file: DiskFile, at offset: Int, _ reason: String, _ verdict: Verdict) {
        self.file = file
        self.offset = offset
        self.reason = reason
        self.verdict = verdict
    }

    func damage(_ why: String) -> Damage { Damage(file, at: offset, why.isEmpty ? reason : "\(reason), and \(why)") }
}
