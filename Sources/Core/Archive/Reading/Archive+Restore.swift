import Base
public import Keyspace

/// What a restore has reached.
public struct Restoration: Sendable {
    public let timeline: Timeline
    public let point: ArchivePoint
    /// The end of the span that holds `point`.
    public let spanEnd: ArchivePoint
    /// Set if the target is a time after the archive's end: the last time at which `point` is known to have been current.
    public let endMs: UInt64?
    /// Set if a working cluster would have stored something between `endMs` and the target. The caller must refuse with it, unless the
    /// cluster itself confirms the point.
    public let silence: ArchiveError?
    /// The damage in the bases that were passed over.
    public let skipped: [ArchiveError]
    public let parentage: Parentage
    /// That of the timeline's cluster.
    public let lineage: Lineage
}

extension Archive {
    /// Loads a base and applies entries up to the target. Time does not pass: a lease ends only where the log says so.
    /// `progress` is given the stored bytes that were read, and their total. `prepare` is given the store of the base.
    public func restore(
        _ first: RestorePlan, into keyspace: inout Keyspace, prepare: (inout Keyspace) -> Void = { _ in }, progress: (Int, Int) -> Void
    ) throws(ArchiveError) -> Restoration {
        if first.target == .latest { try refuseSuccessors(of: first) }
        var (plan, skipped, done, total) = (first, [ArchiveError](), 0, first.bytes)
        func count(_ bytes: Int) {
            done += bytes
            progress(min(done, total), total)
        }
        while true {
            do throws(ArchiveError) {
                try load(plan.base, into: &keyspace, progress: count)
                break
            } catch {
                guard error.kind == .damaged else { throw error }
                skipped.append(error)
                plan = try fallback(for: plan, after: skipped[0])
                (done, total) = (0, plan.bytes)
            }
        }
        prepare(&keyspace)
        let (point, isPlaced) = try replay(plan, on: &keyspace, progress: count)
        let end = isPlaced ? nil : try examineEnd(of: plan, at: point)
        return Restoration(
            timeline: plan.base.timeline, point: point, spanEnd: plan.catalog.spans[0].last, endMs: end?.ms, silence: end?.silence,
            skipped: skipped, parentage: Parentage(first.catalog), lineage: try label(of: plan.base.timeline).lineage)
    }

    /// The same target from the base before, if the log between the two is whole.
    private func fallback(for plan: RestorePlan, after damage: ArchiveError) throws(ArchiveError) -> RestorePlan {
        let index = plan.base.end.index
        var catalog = try catalog(of: plan.base.timeline) { $0.index < index && plan.catalog.hasPassed($0, at: plan.target) }
        catalog.period = plan.catalog.period
        guard let span = catalog.spans.first, span.first.index < index else { throw damage }
        guard span.last.index >= index else {
            throw ArchiveError(.damaged, "\(damage). The log of the base before does not reach it. The nearest point is \(span.last)")
        }
        return try RestorePlan(plan.target, in: catalog, successors: plan.successors, elsewhere: plan.elsewhere)
    }

    /// For a time that no later entry bounds. Nil if the archive shows that the cluster was idle until then.
    private func examineEnd(of plan: RestorePlan, at point: ArchivePoint) throws(ArchiveError) -> (ms: UInt64, silence: ArchiveError?)? {
        guard case .time(let ms) = plan.target, let span = plan.catalog.spans.first else { return nil }
        let period = plan.catalog.period
        var endMs = max(point.wallMs, try idleMs(for: plan, at: point.index...max(point.index, span.last.index)))
        if let period, span.hole == nil { endMs = max(endMs, period.times.upperBound) }
        guard ms > endMs else { return nil }
        guard span.hole == nil else { throw plan.refusal(endingAt: point) }
        if let next = period?.next { throw plan.refusal(between: point, and: next, isClockAtFault: true) }
        try refuseSuccessors(of: plan)
        // A leader of version 0.1.0 stores neither a claim nor idle marks.
        guard let claim = try claim(of: plan.base.timeline), claim.term >= span.last.term, ms - endMs > claim.silenceMs else {
            return (endMs, nil)
        }
        let text =
            "\(plan.target) is after the end of \(plan.base.timeline): from \(WallTime.text(endMs)) on, its cluster was down or could not "
            + "archive. The nearest point is \(point)"
        return (endMs, ArchiveError(.notHeld, text + plan.elsewhere))
    }

    private func idleMs(for plan: RestorePlan, at range: ClosedRange<Index>) throws(ArchiveError) -> UInt64 {
        guard let period = plan.catalog.period else { return try idleMs(of: plan.base.timeline, at: range) }
        return period.idleMarks.filter { range.contains($0.index) }.map(\.wallMs).max() ?? 0
    }

    private func refuseSuccessors(of plan: RestorePlan) throws(ArchiveError) {
        guard !plan.successors.isEmpty, let end = plan.catalog.end else { return }
        throw ArchiveError(
            .notHeld,
            "\(plan.base.timeline) ends at \(end), before \(plan.target). The archive goes on in:\(lines(plan.successors))\n"
                + "Choose a timeline with --timeline and its --archive-key-file, and a point that it holds")
    }

    package func load(_ base: ArchiveObject, into keyspace: inout Keyspace, progress: (Int) -> Void) throws(ArchiveError) {
        var decoder = BackupDecoder()
        try read(base: base, into: &decoder, progress: progress)
        do { keyspace = try decoder.finish() } catch { throw .damaged(base.path, "\(error)") }
    }

    /// `isPlaced`: a later entry proves that `point` was current at the target's time.
    private func replay(
        _ plan: RestorePlan, on keyspace: inout Keyspace, progress: (Int) -> Void
    ) throws(ArchiveError) -> (point: ArchivePoint, isPlaced: Bool) {
        var point = plan.base.end
        var dates = EntryDates(after: point, in: plan.catalog.period)
        var isPlaced = false
        if let period = plan.catalog.period, point.index <= period.first.index { point.wallMs = period.first.wallMs }
        let wanted: UInt64? = if case .revision(let revision) = plan.target { revision } else { nil }
        let timeMs: UInt64 = if case .time(let ms) = plan.target { ms } else { .max }
        // Late entries after the target's time that hold no write. They are applied only on the way to a refusal's next point.
        var passed: [Entry] = []
        func take(_ object: ArchiveObject, _ segment: Segment) throws(ArchiveError) -> Bool {
            progress(object.bytes)
            for group in try dates.groups(of: segment, object) {
                if group.wallMs <= timeMs, !group.isAfterPeriod, passed.isEmpty {
                    let last = try Self.apply(group.entries, of: object, to: &keyspace, until: wanted) ?? group.last
                    point = ArchivePoint(last, wallMs: group.wallMs, revision: keyspace.revision)
                    if keyspace.revision == wanted { return false }
                    continue
                }
                isPlaced = timeMs <= group.earliestMs ?? .max
                if isPlaced { return false }
                passed += group.entries
                guard let write = group.firstWrite else { continue }
                isPlaced = try timeMs <= idleMs(for: plan, at: point.index...write.index.previous)
                if isPlaced { return false }
                _ = try Self.apply(passed[...], of: object, to: &keyspace, until: nil)
                let next = ArchivePoint(group.last, wallMs: group.wallMs, revision: keyspace.revision)
                throw plan.refusal(between: point, and: next, isClockAtFault: group.isAfterPeriod)
            }
            return true
        }
        try read(segments: plan.segments, take: take)
        for object in plan.following where !isPlaced && !passed.isEmpty { try read(segments: [object], take: take) }
        if let wanted, keyspace.revision != wanted { throw plan.refusal(endingAt: point) }
        return (point, isPlaced)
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
