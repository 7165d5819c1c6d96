import Base
public import Keyspace

extension Archive {
    /// Loads the base and applies entries up to the target. Time does not pass: a lease ends only where the log says so.
    /// `progress` is given the stored bytes as they are read. Returns the point that was reached.
    public func restore(_ plan: RestorePlan, into keyspace: inout Keyspace, progress: (Int) -> Void) throws(ArchiveError) -> ArchivePoint {
        try load(plan.base, into: &keyspace, progress: progress)
        return try replay(plan, on: &keyspace, progress: progress)
    }

    package func load(_ base: ArchiveObject, into keyspace: inout Keyspace, progress: (Int) -> Void) throws(ArchiveError) {
        var decoder = BackupDecoder()
        try read(base: base, into: &decoder, progress: progress)
        do { keyspace = try decoder.finish() } catch { throw .damaged(base.path, "\(error)") }
    }

    package func replay(_ plan: RestorePlan, on keyspace: inout Keyspace, progress: (Int) -> Void) throws(ArchiveError) -> ArchivePoint {
        var point = plan.base.end
        let wanted: UInt64? = if case .revision(let revision) = plan.target { revision } else { nil }
        try read(segments: plan.segments) { object, segment throws(ArchiveError) in
            guard segment.continues(point) else { throw .foreign(object, after: point) }
            var through = object.end.index
            if case .time(let ms) = plan.target, object.end.wallMs > ms { through = segment.stamps.last { $0.wallMs <= ms }?.index ?? 0 }
            let entries = segment.entries.drop { $0.index <= point.index }.prefix { $0.index <= through }
            if let last = try Self.apply(entries, of: object, to: &keyspace, until: wanted) {
                let wallMs = segment.stamps.first { $0.index >= last.index }?.wallMs ?? object.end.wallMs
                point = ArchivePoint(index: last.index, term: last.term, logMs: last.timeMs, wallMs: wallMs, revision: keyspace.revision)
            }
            progress(object.bytes)
            return keyspace.revision != wanted
        }
        if let wanted, keyspace.revision != wanted { throw plan.refusal(endingAt: point) }
        return point
    }

    /// Returns the last entry that it applied.
    private static func apply(
        _ entries: ArraySlice<Entry>, of object: ArchiveObject, to keyspace: inout Keyspace, until wanted: UInt64?
    ) throws(ArchiveError) -> Entry? {
        for first in stride(from: entries.startIndex, to: entries.endIndex, by: Keyspace.touchAhead) {
            let group = entries[first..<min(first + Keyspace.touchAhead, entries.endIndex)]
            keyspace.touch(group)
            for entry in group {
                let before = keyspace.revision
                do { _ = try keyspace.apply(entry, wantsResult: false) } catch {
                    throw ArchiveError(.usage, "this version cannot apply \(object.path): \(error)")
                }
                while keyspace.hasWaste { keyspace.sweep() }
                guard let wanted, keyspace.revision >= wanted else { continue }
                guard keyspace.revision == wanted else {
                    throw ArchiveError(
                        .notHeld,
                        "the store went from revision \(before) to \(keyspace.revision) in one step: these are the nearest points")
                }
                return entry
            }
        }
        return entries.last
    }
}
