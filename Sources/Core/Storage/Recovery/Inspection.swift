import Base
import Consensus
import LogFormat

/// What a data directory holds, file by file, for people to look at. What is damaged is named, and the rest is told all the
/// same: a start ends at the first damage, this goes on.
public struct Inspection: Sendable {
    /// One segment of the log.
    public struct Segment: Sendable, Equatable {
        public var number: UInt64
        /// Of the file, and how many of them hold frames, the segment's head included.
        public var bytes: Int
        public var used: Int
        public var frames = 0
        public var entries = 0
        /// The lowest and the highest index of its entries, superseded ones included; nil without entries.
        public var indexes: ClosedRange<Index>?
        public var terms: ClosedRange<Term>?
    }

    /// Nil when it cannot be read, or when there is no member here.
    public internal(set) var identity: Identity?
    /// Whose directory it is: a segment tells, too.
    public internal(set) var member: MemberID?
    public internal(set) var bootstrap: Configuration?
    public internal(set) var hardState: HardState?
    /// What a start would go on with; nil when it would be refused.
    public internal(set) var log: ClosedRange<Index>?
    public internal(set) var lastTerm: Term?
    /// The log does not go on from the snapshot: a start sets it aside.
    public internal(set) var setsLogAside = false
    public internal(set) var segments: [Segment] = []
    /// Those whose heads can be read, ascending. Their contents are not checked here: `Storage.content`.
    public internal(set) var snapshots: [SnapshotHeader] = []
    /// What a crash left of files on their way to being made; a start removes them.
    public internal(set) var drafts: [(file: DiskFile, size: Int)] = []
    /// The end of the log, which was never acknowledged and which a start cuts off.
    public internal(set) var torn: Damage?
    /// Why a start would be refused, and all else that was found. Empty: all is well.
    public internal(set) var failures: [RecoveryFailure] = []
    /// A start goes on from here, and has no need of anything that `failures` names; the content of the newest snapshot is not looked at.
    public internal(set) var starts = false
    /// There is nothing of a member here.
    public internal(set) var isBlank = false
}

/// A frame as an inspection comes by it, in the order of the files.
public struct InspectedFrame: Sendable {
    public let header: FrameHeader
    /// Of the frame in its segment.
    public let offset: Int
    public let entries: [Entry]
    /// It takes the place of entries before it, from its first index on.
    public let supersedes: Bool
}

extension Storage {
    /// Looks at all of a directory and changes nothing. Blocking; little memory, however long the log. `eachFrame` sees every
    /// frame that is whole.
    public static func inspect(
        _ directory: some DirectoryImage, limits: StorageLimits = StorageLimits(),
        eachFrame: (InspectedFrame) -> Void = { _ in }
    ) -> Inspection {
        do {
            var inspector = Inspector(reader: try RecoveryReader(directory, limits))
            inspector.readAsAStartWould()
            inspector.inspection.member = inspector.inspection.identity?.member ?? inspector.memberOfSegments
            if inspector.inspection.isBlank { return inspector.inspection }
            inspector.surveySegments(eachFrame)
            inspector.surveySnapshots()
            return inspector.inspection
        } catch {
            var inspection = Inspection()
            inspection.failures = [error]
            return inspection
        }
    }
}

/// One inspection: first what a start would say, then each file by itself.
private struct Inspector<Image: DirectoryImage> {
    let reader: RecoveryReader<Image>
    var inspection = Inspection()
    /// Of the last frame and the last entry met.
    private var sequence: UInt64 = 0
    private var lastIndex: Index = 0

    init(reader: RecoveryReader<Image>) { self.reader = reader }

    /// Two readings of the same damage are one.
    private mutating func note(_ failure: RecoveryFailure) {
        let isKnown = inspection.failures.contains { known in
            guard case .damaged(let a) = known, case .damaged(let b) = failure else { return known == failure }
            return a.place == b.place
        }
        if !isKnown { inspection.failures.append(failure) }
    }

    mutating func readAsAStartWould() {
        for (file, size) in reader.files.sorted(by: { $0.file.name < $1.file.name }) where file.isDraft {
            inspection.drafts.append((file, size))
        }
        do {
            guard let (recovered, _) = try reader.read() else {
                inspection.isBlank = true
                return
            }
            inspection.identity = recovered.identity
            inspection.bootstrap = recovered.bootstrap
            inspection.hardState = recovered.hardState
            inspection.lastTerm = recovered.runs.last?.term ?? recovered.snapshot?.term
            inspection.torn = recovered.cut
            inspection.setsLogAside = recovered.restarts
            inspection.starts = true
            for damage in recovered.harmless { note(.damaged(damage)) }
            if recovered.firstIndex <= recovered.lastIndex { inspection.log = recovered.firstIndex...recovered.lastIndex }
        } catch {
            note(error)
            readAlone()
        }
    }

    /// Identity, term and vote, each by itself, when something else or one of them is damaged.
    private mutating func readAlone() {
        do throws(RecoveryFailure) {
            inspection.identity = try reader.readIdentity()
            inspection.bootstrap = try inspection.identity.flatMap { (identity) throws(RecoveryFailure) in
                try reader.bootstrap(identity)
            }
        } catch {
            note(error)
        }
        do throws(RecoveryFailure) {
            let (slot, damage) = try reader.readState(of: inspection.identity?.member)
            inspection.hardState = slot.hardState
            if let damage { note(.damaged(damage)) }
        } catch {
            note(error)
        }
    }

    // MARK: Segments

    var memberOfSegments: MemberID? {
        for segment in reader.segments {
            guard let bytes = try? reader.bytes(.segment(segment.number), 0, Format.sectorBytes) else { continue }
            if let head = try? SegmentHeader(decoding: bytes) { return head.member }
        }
        return nil
    }

    mutating func surveySegments(_ eachFrame: (InspectedFrame) -> Void) {
        for found in reader.segments {
            var segment = Inspection.Segment(number: found.number, bytes: found.size, used: 0)
            do {
                try survey(&segment, eachFrame)
            } catch {
                note(error)
            }
            inspection.segments.append(segment)
        }
    }

    private mutating func survey(
        _ segment: inout Inspection.Segment, _ eachFrame: (InspectedFrame) -> Void
    ) throws(RecoveryFailure) {
        let file = DiskFile.segment(segment.number)
        let head: SegmentHeader
        let bytes = try reader.bytes(file, 0, Format.sectorBytes)
        do {
            head = try SegmentHeader(decoding: bytes)
        } catch {
            // Whose it is cannot be told without its head, unless the identity can.
            note(RecoveryFailure(error, "the header of the segment", in: file, at: 0))
            guard let member = inspection.member else { return }
            return try surveyFrames(&segment, of: member, eachFrame)
        }
        try surveyFrames(&segment, of: inspection.member ?? head.member, eachFrame)
    }

    private mutating func surveyFrames(
        _ segment: inout Inspection.Segment, of member: MemberID, _ eachFrame: (InspectedFrame) -> Void
    ) throws(RecoveryFailure) {
        let open = OpenSegment(number: segment.number, size: segment.bytes, offset: Format.framesStart)
        var part = SegmentReading(open, in: reader.directory, member: member)
        try part.readWitnesses()
        segment.used = Format.framesStart
        while part.segment.room >= Format.sectorBytes {
            switch try part.next() {
            case .end:
                return noteIfGone(part)
            case .bad(let bad):
                guard try passes(bad, in: &part) else { return }
            case .frame(let frame):
                count(frame, in: part, &segment, eachFrame)
                part.segment.offset += frame.header.extent
                segment.used = part.segment.offset
            }
        }
        noteIfGone(part)
    }

    /// Notes what stands where a frame should be; false when no other frame follows.
    private mutating func passes(_ bad: BadFrame, in part: inout SegmentReading<Image>) throws(RecoveryFailure) -> Bool {
        let verdict = part.judge(bad, expected: sequence == 0 ? nil : sequence + 1)
        let later = try part.laterFrame(behind: bad, expected: max(1, sequence))
        let why = later.map { "frame \($0.sequence) at byte \($0.offset) was written after it" } ?? verdict.why
        let damage = Damage(part.file, at: part.segment.offset, "\(bad.reason), and \(why)")
        if later != nil || !verdict.isTorn || inspection.starts {
            if damage.place != inspection.torn?.place { note(.damaged(damage)) }
        } else if inspection.torn == nil {
            inspection.torn = damage
        }
        guard let later else { return false }
        part.segment.offset = later.offset
        sequence = later.sequence - 1
        return true
    }

    private mutating func noteIfGone(_ part: SegmentReading<Image>) {
        guard let witness = part.witness, witness.sequence > sequence else { return }
        note(
            .damaged(
                part.file, at: witness.offset, "frame \(witness.sequence) is missing, although its witness shows that it was fully written")
        )
    }

    private mutating func count(
        _ frame: FoundFrame, in part: SegmentReading<Image>, _ segment: inout Inspection.Segment, _ eachFrame: (InspectedFrame) -> Void
    ) {
        let (file, offset) = (part.file, part.segment.offset)
        if sequence > 0, frame.header.sequence != sequence + 1 {
            note(.damaged(file, at: offset, "expected frame \(sequence + 1), found frame \(frame.header.sequence)"))
        }
        sequence = frame.header.sequence
        segment.frames += 1
        let header = frame.header
        let entries: [Entry]
        do {
            entries = try Frame.entries(header, frame.bytes)
        } catch {
            return note(RecoveryFailure(error, "a frame", in: file, at: offset))
        }
        let supersedes = header.restarts || header.firstIndex <= lastIndex
        lastIndex = header.lastIndex
        segment.entries += entries.count
        for entry in entries {
            segment.indexes = Self.widened(segment.indexes, by: entry.index)
            segment.terms = Self.widened(segment.terms, by: entry.term)
        }
        eachFrame(InspectedFrame(header: header, offset: offset, entries: entries, supersedes: supersedes))
    }

    private static func widened<Value: Comparable>(_ range: ClosedRange<Value>?, by value: Value) -> ClosedRange<Value> {
        guard let range else { return value...value }
        return min(range.lowerBound, value)...max(range.upperBound, value)
    }

    // MARK: Snapshots

    mutating func surveySnapshots() {
        guard let member = inspection.member else { return }
        for found in reader.snapshots {
            do {
                inspection.snapshots.append(try reader.snapshotHeader(found.index, size: found.bytes, of: member))
            } catch {
                note(error)
            }
        }
    }
}
