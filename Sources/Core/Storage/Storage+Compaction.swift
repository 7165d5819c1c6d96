import Consensus
@_spi(Sabotage) import Base
import DequeModule
import LogFormat

/// The log behind a snapshot goes (dissertation 5.1): a segment without needed entries is written over.
extension Storage {
    /// The log begins behind `index` from here on, which a durable snapshot covers. Its segments go when nothing reads
    /// them any more; until then a start may find more than this.
    public mutating func compact(through index: Index) {
        precondition(
            index <= snapshot?.index ?? 0 || limits.sabotage == .logCutBeforeSnapshot, "the log is cut before a snapshot covers it")
        guard index >= firstIndex else { return }
        firstIndex = index.next
        runs.removeFirst(runs.lastIndex { $0.first <= min(index, durableIndex) } ?? 0)
        reads.void(before: firstIndex)
        gaveSpaceBack = true
    }

    /// Where the last `bytes` of the log begin, or a little before: at the begin of a segment.
    public func firstIndex(ofLast bytes: Int) -> Index {
        var kept = 0
        for span in spans.reversed() {
            kept += span.bytes
            if kept >= bytes { return max(firstIndex, span.first) }
        }
        return firstIndex
    }

    /// What the frames take that are not only there to be written over.
    public var neededLogBytes: Int { logBytes(from: firstIndex) }

    /// What the frames take in the segments that hold `index` or later entries. O(segments).
    public func logBytes(from index: Index) -> Int { spans.reduce(0) { $1.last < index ? $0 : $0 + $1.bytes } }

    /// Of a new one, by the size of the store.
    public var usualSegmentBytes: Int { limits.segmentBytes(ofSnapshot: snapshot?.length ?? 0) }

    /// What the log and the next snapshot may take of the disk, with what they have already; nil when that is not known.
    public var diskRoomBytes: Int? {
        disk.freeBytes.map { $0 + disk.logBytes + staleSnapshots.reduce(0) { $0 + $1.bytes } }
    }

    /// Whether the log's next segments would take space that the snapshot under way needs.
    public func wouldLogCrowdOut(snapshotOf bytes: Int) -> Bool {
        guard let free = disk.freeBytes, free < bytes + 2 * usualSegmentBytes, let draft else { return false }
        let missing = max(0, bytes - max(draft.written, draft.recycledBytes))
        let canRecycle = spans.first.map { $0.last < firstIndex } ?? false
        return !canRecycle && free < missing + 2 * usualSegmentBytes
    }

    /// What only waits to be written over goes: nothing has been written for long, or space is wanted.
    var givesSpaceBack: Bool { disk.isIdle || isFull || snapshotLacksSpace }

    mutating func makeWishes() -> LogWishes {
        while coveredSpans < spans.count - 1, spans[coveredSpans].last < firstIndex { coveredSpans += 1 }
        var wishes = LogWishes(
            roomBytes: logRoomBytes, snapshotBytes: snapshot?.length ?? 0, snapshotLacksSpace: snapshotLacksSpace,
            hasStaleSnapshots: !staleSnapshots.isEmpty, isWaiting: !backlog.isEmpty, waitingBytes: bytesFirstWaitingTakes)
        if coveredSpans < spans.count, spans[coveredSpans].last >= firstIndex { wishes.neededFrom = spans[coveredSpans].number }
        if let first = spans.first, first.last < firstIndex { wishes.readFrom = reads.oldestSegment }
        return wishes
    }

    /// The log has let segments go.
    mutating func forgetSegments() {
        guard let oldest = spans.first, oldest.number < disk.oldestSegment else { return }
        while let span = spans.first, span.number < disk.oldestSegment { spans.removeFirst() }
        coveredSpans = 0
        if let first = spans.first { positions.forget(before: first.number, first: first.first) } else { positions.clear() }
    }
}
