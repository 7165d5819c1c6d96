import Base
import Consensus
import LogFormat
import Storage

/// What a member's disk holds for certain, followed write by write: the terms of its log, its term and vote.
struct DurableState {
    /// Of the frames, by index from 1; `covered` before the place where the log began anew.
    private var frames: [UInt64] = []
    private var snapshot: (index: Int, term: UInt64)?
    /// Named, and the name not synced.
    var nextSnapshot: (index: Int, term: UInt64)?
    var hardState = HardState()
    private struct Written {
        var first: Int
        var terms: [UInt64]
        var restarts: Bool
    }

    /// Written and not synced.
    private var frame: Written?
    var nextHardState: HardState?

    /// A step of the log's lane was done.
    mutating func did(_ step: DiskStep, _ member: MemberID) {
        switch step {
        case .write(.segment, let offset, let slices) where offset >= Format.framesStart:
            if let bytes = slices.first { frame = Self.terms(of: bytes, member) }
        case .write(.state, let offset, let slices) where offset.isMultiple(of: Format.blockBytes):
            guard let bytes = slices.first else { return }
            do throws(RecordFault) {
                nextHardState = try StateSlot(decoding: bytes).hardState
            } catch {
                preconditionFailure("a member wrote a slot that cannot be read: \(error)")
            }
        case .sync(.segment):
            if let frame { put(frame) }
            frame = nil
        case .sync(.state):
            if let next = nextHardState { hardState = next }
            nextHardState = nil
        default: break
        }
    }

    private mutating func put(_ frame: Written) {
        if frame.restarts { frames = Array(repeating: Self.covered, count: frame.first - 1) }
        if frame.first <= frames.count { frames.removeSubrange((frame.first - 1)...) }
        frames.append(contentsOf: frame.terms)
    }

    /// The newest snapshot has its name for good.
    mutating func nameSnapshot() {
        if let next = nextSnapshot { snapshot = next }
        nextSnapshot = nil
    }

    /// Whether the log goes on from the snapshot; otherwise only the snapshot counts (figure 5.3).
    private var isContinuous: Bool {
        guard let snapshot else { return true }
        return frames.count >= snapshot.index
            && (frames[snapshot.index - 1] == snapshot.term || frames[snapshot.index - 1] == Self.covered)
    }

    /// How many entries, from the first on, are there or covered.
    var count: Int { isContinuous ? frames.count : snapshot?.index ?? 0 }

    /// By index, from 1; `covered` where a snapshot stands for the entry.
    private var terms: [UInt64] {
        isContinuous ? frames : Array(repeating: Self.covered, count: snapshot?.index ?? 0)
    }

    /// Whether this is what a start may find: what is durable, with or without what was on its way.
    func mayBe(_ found: [UInt64]) -> Bool {
        var with = self
        if let frame { with.put(frame) }
        for var candidate in [self, with] {
            if Self.agree(found, candidate.terms) { return true }
            candidate.nameSnapshot()
            if Self.agree(found, candidate.terms) { return true }
        }
        return false
    }

    /// A start found it: nothing is on its way any more.
    mutating func found(_ terms: [UInt64], snapshot: (index: Int, term: UInt64)?, _ hardState: HardState) {
        self = DurableState()
        frames = terms
        self.snapshot = snapshot
        self.hardState = hardState
    }

    func holds(_ index: Int, _ term: UInt64) -> Bool {
        if let snapshot, index <= snapshot.index { return true }
        return isContinuous && index <= frames.count && (frames[index - 1] == term || frames[index - 1] == Self.covered)
    }

    /// Whether this log has all of the other's entries. By log matching it is enough to compare the last one.
    func holdsAll(of other: DurableState) -> Bool { other.terms.last.map { holds(other.count, $0) } ?? true }

    static let covered = UInt64.max

    /// Whether these are the same logs, as far as neither is covered by a snapshot.
    private static func agree(_ a: [UInt64], _ b: [UInt64]) -> Bool {
        a.count == b.count && zip(a, b).allSatisfy { $0 == $1 || $0 == covered || $1 == covered }
    }

    /// The terms of a frame's entries.
    private static func terms(of frame: Bytes, _ member: MemberID) -> Written {
        do {
            let header = try FrameHeader(decoding: frame, member: member)
            let terms = try Frame.entries(header, frame).map(\.term.rawValue)
            return Written(first: Int(header.firstIndex.rawValue), terms: terms, restarts: header.restarts)
        } catch {
            preconditionFailure("a member wrote a frame that cannot be read: \(error)")
        }
    }
}
