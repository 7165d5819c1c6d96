import Base
import Consensus
import LogFormat

/// Every whole entry in the segments of a damaged log, superseded ones included. The order of the files does not matter
/// here: index and term name an entry, and each record names the one before it.
public struct LogRemains {
    private var index = RecordIndex()
    private var configurations: [(position: LogPosition, value: Configuration)] = []
    /// The disk has lost an entry since the scan.
    public private(set) var isStale = false
    public private(set) var stretches: [Stretch] = []
    /// The highest commit index that a frame or a witness tells, with the last term of that frame.
    private(set) var commitHint = LogPosition.start
    let stateWitness: Witness?
    /// Of the last frame that anything tells of.
    private(set) var newestWitness: Witness?
    /// The end of the last frame, unless something shows or hides a later frame.
    public private(set) var end: LogPosition?
    /// The log once reached at least so far.
    public private(set) var witnessedEntry = LogPosition.start
    /// A segment of another member's, which the scan has skipped.
    private(set) var foreignSegment: Damage?
    /// The log fell quiet after that frame.
    public var isEndWitnessed: Bool { witnessed == lastFrame?.sequence }

    private let directory: any DirectoryImage
    private let limits: StorageLimits
    private let member: MemberID
    private let salt: UInt32?
    private var lastFrame: FrameHeader?
    private var witnessed: UInt64 = 0

    /// Without the salt, it finds only the entries of intact frames.
    init(_ reader: RecoveryReader<some DirectoryImage>, member: MemberID, salt: UInt32?) throws(RecoveryFailure) {
        (directory, limits) = (reader.directory, reader.limits)
        self.member = member
        self.salt = salt
        stateWitness = try reader.readStateWitness(of: member)
        if let stateWitness { note(stateWitness) }
        for segment in reader.segments { try scan(segment, reader) }
        if stateWitness == nil || witnessed > lastFrame?.sequence ?? 0 { end = nil }
        index.sort()
        stretches = Stretch.merging(index.extents.map(\.stretch))
        guard let lastFrame, let newestWitness, newestWitness.sequence == lastFrame.sequence else { return }
        // A crash leaves blank sectors. Without any, the last frame was whole once, and may have been acknowledged before its witness.
        let frame = try reader.bytes(.segment(lastFrame.segment), newestWitness.offset, lastFrame.extent)
        guard frame.withUnsafeBytes({ blankSectors($0) }) <= lastFrame.blankSectors else { return }
        witnessedEntry = max(witnessedEntry, LogPosition(index: lastFrame.lastIndex, term: lastFrame.lastTerm))
    }

    /// No frame that this log tells of has a higher sequence.
    var sequence: UInt64 { max(witnessed, lastFrame?.sequence ?? 0) }

    /// The newest configuration among the entries that no later leader has overwritten, here or in the `others`.
    public func configuration(beside others: [Stretch]) -> PlacedConfiguration? {
        let all = stretches + others
        let standing = configurations.filter { entry, _ in
            guard let rival = all.filter({ $0.term > entry.term && $0.first <= entry.index }).map(\.term).max() else { return true }
            // A still later leader may have kept it (dissertation, figure 3.7).
            return all.contains { $0.term > rival && $0.first > entry.index && $0.previousTerm == entry.term }
        }
        return standing.max { $0.position < $1.position }.map { PlacedConfiguration(index: $0.position.index, configuration: $0.value) }
    }

    /// Reads some consecutive entries of one term: about `StorageLimits.readBytes`, or one larger entry. Empty if `first` is not intact.
    public mutating func entries(from first: LogPosition, through last: Index) -> [Entry] {
        guard first.index <= last, let extent = index.extent(holding: first) else { return [] }
        var (entries, next) = ([Entry](), first)
        func take(_ entry: Entry) {
            guard entry.position == next, next.index <= last else { return }
            entries.append(entry)
            next.index = next.index.next
        }
        var scan = records(extent.offsets, of: extent.segment)
        // If a read fails, the next full scan reports the error.
        while let (found, _) = try? scan.next() {
            if case .record(let record) = found { take(record.entry) }
            if case .frame(_, let entries) = found { entries.forEach(take) }
        }
        if entries.isEmpty { isStale = true }
        return entries
    }

    /// The segments were removed.
    mutating func forgetEntries() { (index, stretches, isStale) = (RecordIndex(), [], false) }

    /// Finds out which entries are still intact. What the first scan learned about the log's end remains true.
    mutating func scanAgain(_ directory: some DirectoryImage) throws(RecoveryFailure) {
        let fresh = try LogRemains(try RecoveryReader(directory, limits), member: member, salt: salt)
        if let damage = fresh.foreignSegment { throw .damaged(damage) }
        (index, stretches, isStale) = (fresh.index, fresh.stretches, false)
    }

    // MARK: Scanning

    private mutating func note(_ witness: Witness) {
        witnessed = max(witnessed, witness.sequence)
        if witness.sequence >= newestWitness?.sequence ?? 0 { newestWitness = witness }
        witnessedEntry = max(witnessedEntry, LogPosition(index: witness.firstIndex, term: witness.lastTerm))
        if witness.committed > commitHint.index { commitHint = LogPosition(index: witness.committed, term: witness.lastTerm) }
    }

    private func records(_ offsets: Range<Int>, of segment: UInt64) -> RecordScan {
        RecordScan(offsets, of: segment, in: directory, member: member, salt: salt, reach: limits.segmentBytes)
    }

    private mutating func scan(_ file: OpenSegment, _ reader: RecoveryReader<some DirectoryImage>) throws(RecoveryFailure) {
        let segment = file.number
        let bytes = try reader.bytes(.segment(segment), 0, Format.framesStart)
        let head = try? SegmentHeader(decoding: bytes)
        if let head, head.member != member {
            foreignSegment = Damage(.segment(segment), at: 0, "it belongs to member \(head.member), and this is \(member)")
            return
        }
        for turn: UInt64 in [0, 1] {
            if let witness = try? Witness(decoding: bytes.sector(at: Witness.place(turn: turn)), member: member) { note(witness) }
        }
        var scan = records(Format.framesStart..<max(Format.framesStart, file.size), of: segment)
        var frameEnd = Format.framesStart
        func next() throws(RecoveryFailure) -> (found: RecordScan.Found, offsets: Range<Int>)? {
            do { return try scan.next() } catch { throw .disk(error) }
        }
        while let (found, offsets) = try next() {
            switch found {
            case .newerFormat(let version): throw .newerFormat(.segment(segment), version: version)
            case .frame(let header, let entries):
                frameEnd = offsets.lowerBound + header.extent
                if header.sequence > newestWitness?.sequence ?? 0 { newestWitness = Witness(header, at: offsets.lowerBound) }
                takeWholeFrame(entries, of: header, at: offsets)
                note(header, isLast: frameEnd == head?.size || scan.isBlankSector(at: frameEnd))
            case .record(let record):
                note(record, in: segment, at: offsets)
                if offsets.lowerBound >= frameEnd { end = nil }
            }
        }
    }

    private mutating func note(_ record: EntryRecord, in segment: UInt64, at offsets: Range<Int>) {
        index.add(record, in: segment, at: offsets, maxBytes: limits.readBytes)
        guard record.entry.kind == .configuration, let configuration = record.entry.configuration else { return }
        configurations.append((record.entry.position, configuration))
    }

    private mutating func note(_ header: FrameHeader, isLast: Bool) {
        if header.committed > commitHint.index { commitHint = LogPosition(index: header.committed, term: header.lastTerm) }
        lastFrame = header
        end = isLast ? LogPosition(index: header.lastIndex, term: header.lastTerm) : nil
    }

    /// For entries that only their frame's checksum vouches for. Earlier frames tell which entry precedes the first one.
    private mutating func takeWholeFrame(_ entries: [Entry], of header: FrameHeader, at offsets: Range<Int>) {
        var previousTerm: Term? = header.firstIndex == 1 ? 0 : nil
        if let lastFrame, lastFrame.sequence + 1 == header.sequence, lastFrame.count > 0, lastFrame.lastIndex.next == header.firstIndex {
            previousTerm = lastFrame.lastTerm
        } else if let earlier = index.extents.last?.stretch.end, earlier.term == entries.first?.term, earlier.index < header.firstIndex {
            previousTerm = earlier.term
        }
        for entry in entries {
            if let previousTerm { note(EntryRecord(entry, previousTerm: previousTerm), in: header.segment, at: offsets) }
            previousTerm = entry.term
        }
    }
}

extension Bytes {
    fileprivate func sector(at offset: Int) -> Bytes { self[min(offset, count)..<min(offset + Format.sectorBytes, count)] }
}
