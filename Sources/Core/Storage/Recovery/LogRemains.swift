import Base
import Consensus
import LogFormat

/// Every whole entry in the segments of a damaged log, superseded ones included, in memory. The order of the files does not matter
/// here: index and term name an entry, and each record names the one before it.
public struct LogRemains {
    /// Invariant: ascending by position.
    private var records: [EntryRecord] = []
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
    /// The log fell quiet after that frame.
    public var isEndWitnessed: Bool { witnessed == lastFrame?.sequence }

    private let member: MemberID
    private let salt: UInt32
    private var lastFrame: FrameHeader?
    private var witnessed: UInt64 = 0

    init(_ reader: RecoveryReader<some DirectoryImage>, member: MemberID, salt: UInt32) throws(RecoveryFailure) {
        self.member = member
        self.salt = salt
        stateWitness = try reader.readStateWitness(of: member)
        if let stateWitness { note(stateWitness) }
        for segment in reader.segments {
            try scan(try reader.bytes(.segment(segment.number), 0, segment.size), of: segment.number)
        }
        if stateWitness == nil || witnessed > lastFrame?.sequence ?? 0 { end = nil }
        records.sort { $0.entry.position < $1.entry.position }
        stretches = Stretch.merging(
            records.map { Stretch(term: $0.entry.term, first: $0.entry.index, last: $0.entry.index, previousTerm: $0.previousTerm) })
    }

    /// No frame that this log tells of has a higher sequence.
    var sequence: UInt64 { max(witnessed, lastFrame?.sequence ?? 0) }

    /// The newest configuration among the entries.
    public var configuration: PlacedConfiguration? {
        guard let entry = records.last(where: { $0.entry.kind == .configuration })?.entry else { return nil }
        return entry.configuration.map { PlacedConfiguration(index: entry.index, configuration: $0) }
    }

    /// Consecutive entries of one term, as many as are whole and fit into `maxBytes`. The first one always fits.
    public func entries(from first: LogPosition, through last: Index, maxBytes: Int = .max) -> [Entry] {
        var found: [Entry] = []
        var (next, room) = (first, maxBytes)
        // An entry that was written twice is there twice.
        for record in records[records.partition(at: first, by: \.entry.position)...] where record.entry.position >= next {
            room -= record.entry.packed.count
            guard record.entry.position == next, next.index <= last, room >= 0 || found.isEmpty else { break }
            found.append(record.entry)
            next.index = next.index.next
        }
        return found
    }

    // MARK: Scanning

    private mutating func note(_ witness: Witness) {
        witnessed = max(witnessed, witness.sequence)
        if witness.sequence >= newestWitness?.sequence ?? 0 { newestWitness = witness }
        witnessedEntry = max(witnessedEntry, LogPosition(index: witness.firstIndex, term: witness.lastTerm))
        if witness.committed > commitHint.index { commitHint = LogPosition(index: witness.committed, term: witness.lastTerm) }
    }

    /// Looks for a frame's header at each sector, and for a record at each byte that belongs to no other record.
    private mutating func scan(_ bytes: Bytes, of segment: UInt64) throws(RecoveryFailure) {
        let head = try? SegmentHeader(decoding: bytes)
        if let head, head.member != member {
            throw .damaged(.segment(segment), at: 0, "it belongs to member \(head.member), and this is \(member)")
        }
        for turn: UInt64 in [0, 1] {
            if let witness = try? Witness(decoding: bytes.sector(at: Witness.place(turn: turn)), member: member) { note(witness) }
        }
        var offset = Format.framesStart
        var frameEnd = offset
        while offset < bytes.count {
            let isSectorStart = offset.isMultiple(of: Format.sectorBytes)
            if isSectorStart, bytes.isBlankSector(at: offset) {
                offset += Format.sectorBytes
            } else if isSectorStart, let header = try frameHeader(in: bytes.sector(at: offset), of: segment) {
                frameEnd = offset + header.extent
                if header.sequence > newestWitness?.sequence ?? 0 { newestWitness = Witness(header, at: offset) }
                if header.format == 1 { takeFormat1(header, bytes[offset..<bytes.count]) }
                note(header, isLast: frameEnd == head?.size || bytes.isBlankSector(at: frameEnd))
                offset += header.format == 1 ? header.extent : Format.frameHeaderBytes
            } else if bytes[offset] != 0, let (record, next) = EntryRecord.find(at: offset, in: bytes, salt: salt) {
                records.append(record)
                if offset >= frameEnd { end = nil }
                offset = next
            } else {
                offset += 1
            }
        }
    }

    private func frameHeader(in sector: Bytes, of segment: UInt64) throws(RecoveryFailure) -> FrameHeader? {
        do {
            let header = try FrameHeader(decoding: sector, member: member)
            return header.segment == segment ? header : nil
        } catch {
            if case .newerFormat(let version) = error { throw .newerFormat(.segment(segment), version: version) }
            return nil
        }
    }

    private mutating func note(_ header: FrameHeader, isLast: Bool) {
        if header.committed > commitHint.index { commitHint = LogPosition(index: header.committed, term: header.lastTerm) }
        lastFrame = header
        end = isLast ? LogPosition(index: header.lastIndex, term: header.lastTerm) : nil
    }

    /// Format 1 has one checksum for a whole frame, and only earlier frames tell which entry precedes its first one.
    private mutating func takeFormat1(_ header: FrameHeader, _ frame: Bytes) {
        guard Frame.payloadMatches(header, frame), let entries = try? Frame.entries(header, frame) else { return }
        var previousTerm: Term? = header.firstIndex == 1 ? 0 : nil
        if let lastFrame, lastFrame.sequence + 1 == header.sequence, lastFrame.count > 0, lastFrame.lastIndex.next == header.firstIndex {
            previousTerm = lastFrame.lastTerm
        } else if let earlier = records.last?.entry, earlier.term == entries.first?.term, earlier.index < header.firstIndex {
            previousTerm = earlier.term
        }
        for entry in entries {
            if let previousTerm { records.append(EntryRecord(entry, previousTerm: previousTerm)) }
            previousTerm = entry.term
        }
    }
}

extension Bytes {
    fileprivate func sector(at offset: Int) -> Bytes { self[min(offset, count)..<min(offset + Format.sectorBytes, count)] }

    fileprivate func isBlankSector(at offset: Int) -> Bool { offset < count && sector(at: offset).withUnsafeBytes { isBlank($0) } }
}
