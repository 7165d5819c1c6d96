import Base
import LogFormat

/// A segment's file as a start comes by it.
struct FoundSegment {
    var segment: OpenSegment
    /// Why none of its frames can be read.
    var damage: Damage?
    var isMissing = false
}

/// What a start found damaged and does not need, and what it writes to put it right.
struct Healing {
    var harmless: [Damage] = []
    var repairs: [DiskStep] = []
    /// These need space: on a full disk they wait for the next start.
    var copies: [DiskStep] = []
}

extension RecoveryReader {
    /// The segments of the log, in order. One stands for all that are missing in one place.
    func findSegments(
        of member: MemberID, mayBeginLater: Bool, _ healing: inout Healing
    ) throws(RecoveryFailure) -> [FoundSegment] {
        let listed = self.segments
        guard let first = listed.first else { throw .damaged(.segment(1), at: 0, "the file is missing") }
        let opening = try bytes(.segment(first.number), Format.framesStart, Format.sectorBytes)
        let beginsAnew = (try? FrameHeader(decoding: opening, member: member))?.restarts ?? false
        var next = mayBeginLater || beginsAnew ? first.number : 1
        var segments: [FoundSegment] = []
        for segment in listed {
            if segment.number != next {
                let damage = Damage(.segment(next), at: 0, "the file is missing")
                segments.append(FoundSegment(segment: OpenSegment(number: next, size: 0, offset: 0), damage: damage, isMissing: true))
            }
            segments.append(try checkHead(of: segment, member, &healing))
            next = segment.number + 1
        }
        return segments
    }

    /// File name, size and frames tell all that the head of a segment says: one that cannot be read is written anew.
    private func checkHead(
        of segment: OpenSegment, _ member: MemberID, _ healing: inout Healing
    ) throws(RecoveryFailure) -> FoundSegment {
        let file = DiskFile.segment(segment.number)
        let bytes = try bytes(file, 0, Format.sectorBytes)
        let header: SegmentHeader
        do {
            header = try SegmentHeader(decoding: bytes)
        } catch {
            let failure = RecoveryFailure(error, "the header of the segment", in: file, at: 0)
            guard case .damaged(let damage) = failure else { throw failure }
            guard segment.size > Format.framesStart, segment.size.isMultiple(of: Format.blockBytes) else {
                return FoundSegment(segment: segment, damage: damage)
            }
            healing.harmless.append(damage)
            let head = SegmentHeader(segment: segment.number, member: member, size: segment.size)
            healing.repairs += [.write(file, offset: 0, slices: [Format.block(of: [head.encode()])]), .sync(file)]
            return FoundSegment(segment: segment)
        }
        guard header.segment == segment.number else {
            throw .damaged(file, at: 0, "it is segment \(header.segment) under another name")
        }
        guard header.member == member else {
            throw .damaged(file, at: 0, "it belongs to member \(header.member), and this is \(member)")
        }
        guard header.size == segment.size else {
            let end = min(segment.size, header.size)
            return FoundSegment(
                segment: segment, damage: Damage(file, at: end, "the file is \(segment.size) bytes long, not \(header.size)"))
        }
        return FoundSegment(segment: segment)
    }

    /// How many of the first segments need not be read, as a snapshot covers all that counts in them: they wait to be written over.
    ///
    /// A frame takes the place of every earlier entry from its first index on. So where a segment's first one is covered by the
    /// snapshot, all before that segment is, or is superseded. That one may be torn itself: the log is read from two segments before
    /// it on, of which the second is whole, since a later frame was written. Followers, and people, may want what is covered: from
    /// more of them.
    func superfluous(of segments: [FoundSegment], member: MemberID, behind snapshot: Index) throws(RecoveryFailure) -> Int {
        guard snapshot > 0 else { return 0 }
        func isCovered(_ place: Int) throws(RecoveryFailure) -> Bool {
            guard segments[place].damage == nil else { return false }
            let number = segments[place].segment.number
            let sector = try bytes(.segment(number), Format.framesStart, Format.sectorBytes)
            guard let frame = try? FrameHeader(decoding: sector, member: member) else { return false }
            return frame.segment == number && frame.firstIndex <= snapshot
        }
        var first: Int?
        for place in segments.indices.reversed() where try isCovered(place) {
            first = place - 2
            break
        }
        guard var first, first > 0 else { return 0 }
        var kept = segments[first..<first + 2].reduce(0) { $0 + $1.segment.size }
        while first > 0, kept < limits.coveredBytesRead {
            first -= 1
            kept += segments[first].segment.size
        }
        return try isCovered(first) ? first : 0
    }
}
