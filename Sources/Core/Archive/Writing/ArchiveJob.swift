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
        /// Store a segment or an idle mark, unless the timeline was disturbed.
        case ship(ArchiveObject, Segment?, Claim?, ExpectedTail)
        case base(ArchiveObject, BackupEncoder)
        /// Remove what no point from the cutoff on needs.
        case prune(Timeline, cutoffMs: UInt64, nowMs: UInt64)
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
            case .ship(let object, let segment, let claim, let tail):
                if let claim, try !archive.isUndisturbed(claim, tail) { return .disturbed }
                var content = segment?.encode()
                return .stored(try archive.put(object, objection: objection) { content.take() })
            case .base(let object, var encoder):
                return .stored(try archive.put(object, objection: objection) { encoder.next() })
            case .prune(let timeline, let cutoffMs, let nowMs):
                try prune(timeline, of: archive, cutoffMs: cutoffMs, nowMs: nowMs)
                return .pruned
            }
        } catch {
            return .failed(error)
        }
    }

    private func prune(_ timeline: Timeline, of archive: Archive, cutoffMs: UInt64, nowMs: UInt64) throws(ArchiveError) {
        let bases = try archive.objects(.base, of: timeline)
        // The state at the cutoff needs the last base before it. A base that a wrong clock has dated cannot expire those before it.
        let old = bases.prefix { $0.end.wallMs <= cutoffMs || $0.end.wallMs > nowMs }
        var kept = old.last { $0.end.wallMs <= cutoffMs }
        if sabotage == .retentionDropsBase, kept != nil, old.count < bases.count { kept = bases[old.count] }
        if let kept = kept?.end.index {
            // Oldest first, and bases before segments: whenever this is interrupted, what is left has no hole.
            for base in bases where base.end.index < kept { try archive.store.remove([base.path]) }
            try archive.store.remove(try archive.objects(.segment, of: timeline, through: kept).map(\.path))
        }
        let marks = try archive.objects(.idleMark, of: timeline)
        let obsolete = zip(marks, marks.dropFirst()).filter { $0.end.index == $1.end.index || $0.end.index < kept?.end.index ?? 0 }
        try archive.store.remove(obsolete.map(\.0.path))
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
