@_spi(Sabotage) import Base
import Keyspace

/// Blocking work on the archive, for another thread.
public struct ArchiveJob: Sendable {
    enum Work: Sendable {
        /// Find the cluster's newest timeline, and its end.
        case survey(ClusterID)
        /// Check that the segment ends with this entry.
        case compare(ArchiveObject, Entry)
        case ship(ArchiveObject, Segment)
        case base(ArchiveObject, BackupEncoder)
        /// Remove what no point from the cutoff on needs.
        case prune(Timeline, cutoffMs: UInt64, nowMs: UInt64)
    }

    public enum Done: Sendable {
        case surveyed(Catalog)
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
            case .survey(let cluster):
                let first = Timeline(cluster: cluster, keyID: archive.cipher?.keyID, generation: 1)
                let newest = try archive.timelines().last { ($0.cluster, $0.keyID) == (first.cluster, first.keyID) }
                guard let newest else { return .surveyed(Catalog(first, bases: [], segments: [])) }
                return .surveyed(try archive.tail(of: newest))
            case .compare(let object, let entry): return .compared(differs: try archive.contradicts(entry, in: object))
            case .ship(let object, let segment):
                var content = Optional(segment.encode())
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
        for kind in [ArchiveObject.Kind.base, .segment] { try archive.store.discardDrafts(in: timeline.folder(kind)) }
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
