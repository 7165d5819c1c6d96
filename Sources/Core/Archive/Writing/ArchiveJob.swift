@_spi(Sabotage) import Base
import Keyspace

/// Blocking work on the archive, for another thread.
public struct ArchiveJob: Sendable {
    enum Work: Sendable {
        /// Find the timeline that a leader should continue.
        case survey(Bearings)
        /// Find the archive's end for a follower.
        case follow(Bearings)
        case claim(Claim, TimelineLabel)
        /// Check that the timeline ends as its leader has left it.
        case check(Timeline, ExpectedTail)
        /// Check that the segment ends with this entry.
        case compare(ArchiveObject, Entry)
        /// Store a segment or an idle mark after the steps that precede it, unless the timeline was disturbed.
        case ship(ArchiveObject, Segment?, [ClockStep], Claim?, ExpectedTail)
        case base(ArchiveObject, BackupEncoder, [ClockStep])
        /// Remove what no point of the retention period needs.
        case prune(Timeline, Retention)
    }

    public enum Done: Sendable {
        case surveyed(Survey)
        case followed(ArchivePoint)
        case claimed
        case checked
        /// Somebody else has written to the timeline, or removed objects. Nothing was stored.
        case disturbed
        case compared(differs: Bool)
        case stored(ArchiveObject)
        case pruned
        case failed(ArchiveError)
    }

    let work: Work
    var sabotage: Sabotage?

    /// It keeps a version of the store alive while it runs.
    public var isBase: Bool { if case .base = work { true } else { false } }

    /// `objection` is asked before each chunk that is stored. If it gives a reason, the job fails with it.
    public func run(on archive: Archive, objection: () -> String? = { nil }) -> Done {
        do throws(ArchiveError) {
            switch work {
            case .survey(let known): return .surveyed(try archive.survey(known))
            case .follow(let known):
                if let end = try archive.follow(known) { return .followed(end) }
                return .surveyed(try archive.survey(known))
            case .claim(let claim, let label):
                try archive.put(label, on: claim.timeline)
                // A versioned bucket would keep every copy.
                if (try? archive.claim(of: claim.timeline)) != claim { try archive.put(claim) }
                return .claimed
            case .check(let timeline, let tail): return try archive.holds(tail, in: timeline) ? .checked : .disturbed
            case .compare(let object, let entry): return .compared(differs: try archive.contradicts(entry, in: object))
            case .ship(let object, let segment, let steps, let claim, let tail):
                if let claim, try !archive.isUndisturbed(claim, tail) { return .disturbed }
                for step in steps { try archive.put(step, on: object.timeline) }
                var content = segment?.encode()
                return .stored(try archive.put(object, objection: objection) { content.take() })
            case .base(let object, var encoder, let steps):
                for step in steps { try archive.put(step, on: object.timeline) }
                return .stored(try archive.put(object, objection: objection) { encoder.next() })
            case .prune(let timeline, let retention):
                try prune(timeline, of: archive, by: retention)
                return .pruned
            }
        } catch {
            return .failed(error)
        }
    }

    private func prune(_ timeline: Timeline, of archive: Archive, by retention: Retention) throws(ArchiveError) {
        let bases = try archive.objects(.base, of: timeline)
        let marks = try archive.objects(.idleMark, of: timeline)
        let steps = try archive.clockSteps(of: timeline)
        let entries = bases.first?.end.index.distance(to: retention.lastIndex) ?? .max
        let segments = bases.count > 1 && entries <= Retention.mostListedEntries ? try archive.objects(.segment, of: timeline) : []
        var kept = retention.oldestNeeded(of: bases, segments: segments, idleMarks: marks, steps: steps)
        if sabotage == .retentionDropsBase, let old = kept { kept = bases.first { $0.end.index > old.end.index } ?? old }
        if let kept = kept?.end.index {
            // Oldest first, and bases before segments: whenever this is interrupted, what is left has no hole.
            for base in bases where base.end.index < kept { try archive.store.remove([base.path]) }
            try archive.store.remove(try archive.objects(.segment, of: timeline, through: kept).map(\.path))
        }
        let first = kept?.end.index ?? 0
        try archive.store.remove(Retention.obsolete(marks, steps: steps, before: first).map(\.path))
        try archive.store.remove(steps.filter { $0.index < first }.map { $0.path(in: timeline) })
        for kind in [ArchiveObject.Kind.base, .segment, .idleMark] { try archive.store.discardDrafts(in: timeline.folder(kind)) }
    }
}

extension Archive {
    /// A segment that is damaged, has just expired, or that these credentials may not read contradicts nothing.
    func contradicts(_ entry: Entry, in object: ArchiveObject) throws(ArchiveError) -> Bool {
        var differs = false
        do throws(ArchiveError) {
            try read(segments: [object]) { _, segment in
                differs = segment.entries.last?.packed != entry.packed
                return false
            }
        } catch {
            if error.kind == .unavailable { throw error }
        }
        return differs
    }

    /// Returns the object with its size.
    func put(_ object: ArchiveObject, objection: () -> String? = { nil }, content: () -> Bytes?) throws(ArchiveError) -> ArchiveObject {
        var (stored, envelope) = (object, EnvelopeWriter(path: object.path, cipher: cipher))
        try store.put(object.path) { () throws(ArchiveError) in
            if let reason = objection() { throw ArchiveError(.unavailable, reason) }
            let bytes = envelope.next(from: content)
            stored.bytes += bytes?.count ?? 0
            return bytes
        }
        return stored
    }
}
