import Base
import Consensus
import DequeModule
import LogFormat

/// The log as recovery has read it so far: what every whole frame, in order, makes of it.
struct LogScan {
    /// The last entry that the newest snapshot covers; 0 without one.
    let covered: Index
    private let tailBytes: Int
    /// A frame was met that counts. Behind a snapshot the log may begin with any.
    private var hasBegun = false
    /// The index before the log's first: 0, or where the segments that are left begin, or where the log began anew.
    private(set) var base: Index = 0
    private(set) var lastIndex: Index = 0
    private(set) var termStarts: [Succession.Start] = []
    private(set) var configurations: [PlacedConfiguration] = []
    private(set) var tail = Deque<Entry>()
    private(set) var positions: Positions
    private(set) var spans = Deque<SegmentSpan>()
    private var tailSize = 0
    /// Gets the entries that leave the tail.
    private var replay: ReplayQueue

    init(covered: Index, limits: StorageLimits, replayer: (any LogReplayer)? = nil) {
        replay = ReplayQueue(for: replayer, limits: limits)
        self.covered = covered
        tailBytes = limits.tailBytes
        positions = Positions(limit: limits.maxPositions, spacing: limits.positionSpacing)
    }

    var runs: [LogShape.Run] { termStarts.map { LogShape.Run(first: $0.index, term: $0.term) } }
    var lastTerm: Term { termStarts.last?.term ?? 0 }

    /// The tail in bytes of its own: entries share the windows that they were read through, with all the padding
    /// between small frames, and would keep those alive.
    var ownTail: [Entry] {
        tail.map { entry in
            do {
                return try Entry(unpacking: entry.packed.compacted())
            } catch {
                preconditionFailure("what was read once cannot be read again: \(error)")
            }
        }
    }

    /// Takes in the next frame, whose checksums match. What it throws is damage, or a mistake of the writer.
    mutating func add(_ header: FrameHeader, _ frame: Bytes, at offset: Int) throws(RecordFault) {
        if !hasBegun, covered > 0 { begin(at: header.firstIndex) }
        hasBegun = true
        let entries = try Frame.entries(header, frame)
        let supersedes = header.restarts || header.firstIndex <= lastIndex
        if header.restarts { begin(at: header.firstIndex) }
        guard header.firstIndex <= lastIndex.next else {
            throw .invalid("expected entry \(lastIndex.next), found entry \(header.firstIndex)")
        }
        if supersedes { truncate(from: header.firstIndex) }
        for entry in entries { try add(entry) }
        positions.note(header, at: offset, supersedes: supersedes)
        spans.note(header)
        replay.release(through: header.committed)
    }

    private mutating func add(_ entry: Entry) throws(RecordFault) {
        guard entry.term >= lastTerm, entry.term > 0 else {
            throw .invalid("entry \(entry.index) has term \(entry.term), after an entry of term \(lastTerm)")
        }
        if entry.term > lastTerm { termStarts.append(Succession.Start(entry)) }
        if entry.kind == .configuration {
            guard let configuration = try? Configuration(decoding: entry.data) else {
                throw .invalid("entry \(entry.index) holds a configuration that cannot be decoded")
            }
            configurations.append(.init(index: entry.index, configuration: configuration))
        }
        lastIndex = entry.index
        tail.append(entry)
        tailSize += entry.packed.count
        while tailSize > tailBytes, tail.count > 1 {
            let oldest = tail.removeFirst()
            tailSize -= oldest.packed.count
            if oldest.index > covered { replay.append(oldest) }
        }
    }

    /// Nothing that was read counts: the log goes on with the next frame, or else behind the snapshot.
    mutating func beginAnew() {
        hasBegun = false
        begin(at: covered.next)
        positions.clear()
        spans = []
    }

    /// Nothing before counts.
    private mutating func begin(at index: Index) {
        truncate(from: 0)
        base = index.previous
        lastIndex = base
    }

    /// The term of an entry of the log; nil for others. O(runs).
    func term(at index: Index) -> Term? {
        guard index > base, index <= lastIndex else { return nil }
        return termStarts.last { $0.index <= index }?.term
    }

    private mutating func truncate(from index: Index) {
        replay.truncate(from: index)
        termStarts.removeAll { $0.index >= index }
        configurations.removeAll { $0.index >= index }
        while let last = tail.last, last.index >= index {
            tailSize -= last.packed.count
            tail.removeLast()
        }
        guard index > 0 else { return }
        lastIndex = index.previous
        base = min(base, lastIndex)
    }
}
