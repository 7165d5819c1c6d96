@_spi(Sabotage) import Base
import DequeModule
import LogFormat

/// The spare segment: made ahead of need, so that the log goes on without a pause and a full disk is known a whole
/// segment before it hurts.
enum Preparation {
    case idle
    case running(id: UInt64, size: Int, since: Instant)
    /// The disk was full.
    case waiting(until: Instant)
}

/// A segment that holds frames, or did.
struct UsedSegment: Sendable, Equatable {
    var number: UInt64
    /// Of its frames.
    var bytes: Int
}

extension Deque<UsedSegment> {
    /// A frame was written, or found, in the last segment or in the one after it.
    mutating func note(_ frame: FrameHeader) {
        if last?.number != frame.segment { append(UsedSegment(number: frame.segment, bytes: 0)) }
        self[count - 1].bytes += frame.extent
    }
}

// MARK: The next segment

extension WriteAheadLog {
    mutating func startPreparation() -> DiskOperation? {
        guard case .idle = preparation, spares.isEmpty || isSpareTooSmall else { return nil }
        let id = newID()
        let size = nextSegmentBytes
        preparation = .running(id: id, size: size, since: now)
        var steps =
            stepsToFreeSpares() + stepsToRecycle(as: segment.number + 1)
            + Self.steps(preparing: segment.number + 1, size: size, member: member)
        if limits.sabotage == .directoryNotSynced { steps.removeAll { $0 == .syncDirectory } }
        return DiskOperation(id: id, lane: .background, steps: steps)
    }

    /// Neither the segment nor its spare has room for an entry that waits.
    private var isSpareTooSmall: Bool {
        let needed = wishes.waitingBytes
        return segment.room < needed && spares.first.map { $0.room < needed } ?? false
    }

    private var nextSegmentBytes: Int {
        let wanted = max(limits.segmentBytes(ofSnapshot: wishes.snapshotBytes), Format.framesStart + wishes.waitingBytes, pacedSegmentBytes)
        let blocks = (wanted + Format.blockBytes - 1) / Format.blockBytes
        return min(limits.segmentBytes, blocks * Format.blockBytes)
    }

    /// Spares that are of no use, as they are too small, go: the last first, so that no number is ever missing.
    private mutating func stepsToFreeSpares() -> [DiskStep] {
        defer { spares.removeAll() }
        return spares.reversed().flatMap { [.remove(.segment($0.number)), .syncDirectory] }
    }

    /// A segment gets its name only when all of it is zero, written and synced, and is used only when its name is
    /// durable too (pitfall 30).
    static func steps(preparing number: UInt64, size: Int, member: MemberID) -> [DiskStep] {
        let header = SegmentHeader(segment: number, member: member, size: size)
        return DiskStep.make(.segment(number), from: .segmentDraft(number), size: size, writing: header.encode()) + [.syncDirectory]
    }

    /// Each segment costs three syncs. If they are slow, the next one must last for longer than they take.
    mutating func pace(after result: DiskResult, since began: Instant) {
        guard case .done = result, now - began >= limits.slowPreparation, (freeBytes ?? .max) / 16 > limits.segmentBytes else {
            return pacedSegmentBytes = 0
        }
        pacedSegmentBytes = 3 * segment.offset
    }

    mutating func preparationEnded(_ result: DiskResult, size: Int) {
        endRecycling(result)
        switch result {
        case .done:
            preparation = .idle
            spares.append(OpenSegment(number: segment.number + 1, size: size, offset: Format.framesStart))
            full = nil
        case .failed(let error) where error.isFull && limits.sabotage == .fullDiskIgnored:
            preparationEnded(.done(reads: []), size: size)
        case .failed(let error) where error.isFull:
            preparation = .waiting(until: now + limits.spaceRetry)
            full = full ?? error
        case .failed(let error):
            fail(.disk(error))
        }
    }

    /// Something was given back, or may be written over now: a full disk is tried again at once.
    mutating func spaceMayHaveReturned() {
        if case .waiting = preparation { preparation = .idle }
    }
}

// MARK: Segments that hold nothing any more

/// Whole segments go, the oldest first, so that the numbers of those that are left never have a gap. The segment with the last frame
/// stays: with it the count of the frames would be lost.
extension WriteAheadLog {
    /// Whether there are segments to be given back.
    var hasSuperfluous: Bool { segments.first.map { $0.number < wishes.neededFrom } ?? false }

    /// The number of segments, counted from the oldest, that hold nothing any more and are not being read.
    private var countOfRemovable: Int {
        guard let lastFrame else { return 0 }
        return segments.prefix { $0.number < min(lastFrame.segment, wishes.neededFrom, wishes.readFrom) }.count
    }

    /// What only waits to be written over goes: nothing has been written for long, or space is wanted.
    private var givesSpaceBack: Bool { isIdle || full != nil || refusal != nil || wishes.snapshotLacksSpace }

    /// Removes segments that are not needed as spares: what the log may have stays, to be written over.
    mutating func startRemoval() -> DiskOperation? {
        guard removal == nil, recycled == nil, logBytes > wishes.roomBytes || givesSpaceBack else { return nil }
        var excess = givesSpaceBack ? Int.max : logBytes - wishes.roomBytes
        // One is left for the next spare in any case.
        var count = 0
        for segment in segments.prefix(max(0, min(countOfRemovable - 1, 8))) where excess > 0 {
            excess -= segment.bytes
            count += 1
        }
        guard count > 0 else { return nil }
        var steps: [DiskStep] = []
        for segment in segments.prefix(count) {
            steps += [.remove(.segment(segment.number)), .syncDirectory]
            logBytes -= segment.bytes
        }
        segments.removeFirst(count)
        let id = newID()
        removal = id
        return DiskOperation(id: id, lane: .background, steps: steps)
    }

    /// What makes the oldest segment a draft, if it may go: its space, written and synced long ago, becomes the next spare's.
    private mutating func stepsToRecycle(as number: UInt64) -> [DiskStep] {
        guard removal == nil, countOfRemovable > 0 else { return [] }
        let old = segments.removeFirst()
        logBytes -= old.bytes
        recycled = old
        return [.rename(.segment(old.number), to: .segmentDraft(number)), .syncDirectory]
    }

    /// The preparation ended. A segment that kept its name is still there, and the next to go: a later one that went first would leave
    /// a gap.
    private mutating func endRecycling(_ result: DiskResult) {
        guard let old = recycled.take(), case .failed(let error) = result, error.call == "rename", error.file == .segment(old.number)
        else { return }
        segments.prepend(old)
        logBytes += old.bytes
    }
}
