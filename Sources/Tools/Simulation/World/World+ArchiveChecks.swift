import Archive
import Base
import Keyspace

// What the archive must hold.
extension World {
    /// Only committed entries are archived, and a base holds the store that its name says.
    func checkStored(_ object: ArchiveObject, by member: Machine, _ shared: SimulatedArchive) {
        let index = Int(object.end.index.rawValue)
        guard index <= oracle.committed.count, oracle.committed[index - 1] == object.end.term.rawValue else {
            return report("archive", member, "archived entry \(index) of term \(object.end.term), which is not committed")
        }
        guard object.kind == .base else { return }
        var keyspace = Keyspace()
        do { try shared.archive.load(object, into: &keyspace) { _ in } } catch { report("archive", member, "stored a base: \(error)") }
    }

    /// After a removal, the oldest base is still from before the voters' longest retention, whatever the wall clocks say.
    func checkRetention(by member: Machine, _ shared: SimulatedArchive) {
        guard let oldest = try? archiveCatalog(shared)?.bases.first?.end else { return report("archive", member, "removed every base") }
        let periodMs = (shared.hasOddMemberBeenAlone ? shared.limits(of: shared.oddMember) : shared.limits).retention.milliseconds
        var isOld = oldest.wallMs + periodMs <= archiveMs + SimulatedArchive.skewMs
        if shared.hasWrongClocks {
            // The other witnesses are monotonic clocks, which drift and leap, and the log's time begins with the proposal.
            let ageMs = archiveMs - shared.appendedMs[Int(oldest.index.rawValue) - 1]
            isOld = ageMs + ageMs / 10 + leapt / 1_000_000 + min(shared.plausibleErrorMs, 1_000) + SimulatedArchive.skewMs >= periodMs
        }
        if !isOld { report("archive", member, "has removed points that are not old enough: the archive begins at \(oldest)") }
    }

    /// Restores the latest state, a revision of one span, and some times.
    func checkRestores(_ shared: SimulatedArchive) {
        do throws(ArchiveError) {
            guard let catalog = try archiveCatalog(shared), let span = catalog.spans.last else { return }
            let reached = try restore(.latest, shared).point
            if reached.index != span.last.index { report("archive", "the latest restore ends at \(reached), not at \(span.last)") }
            let some = catalog.spans[Int(shared.dice.next(below: UInt64(catalog.spans.count)))]
            let revision = some.first.revision + shared.dice.next(below: some.last.revision - some.first.revision + 1)
            let found = try restore(.revision(revision), shared).point
            if found.revision != revision { report("archive", "a restore to revision \(revision) ends at \(found)") }
            let firstMs = min(archiveMs - 1, shared.appliedMs[Int(catalog.spans[0].first.index.rawValue) - 1])
            for _ in 0..<3 { try checkRestore(at: firstMs + shared.dice.next(below: archiveMs - firstMs), shared) }
        } catch {
            report("archive", "a restore fails: \(error)")
        }
    }

    /// A restore by time gives the store of that time, or is refused.
    private func checkRestore(at timeMs: UInt64, _ shared: SimulatedArchive) throws(ArchiveError) {
        let found: Restoration
        do throws(ArchiveError) {
            found = try restore(.time(timeMs), shared)
            if let silence = found.silence { throw silence }
        } catch {
            guard error.kind == .notHeld else { throw error }
            return statistics.refusedRestores += 1
        }
        if shared.appliedMs[Int(found.point.index.rawValue) - 1] > timeMs + shared.plausibleErrorMs + shared.apparentSetBackMs {
            report("archive", "a restore to \(WallTime.text(timeMs)) holds entry \(found.point.index), which was applied later")
        }
        // The archive's last entry may have been applied late, when later ones were committed already.
        guard found.endMs == nil, timeMs > found.point.wallMs else { return }
        // A monotonic clock that leaps puts the log's time ahead.
        if let age = staleness(of: found.point.revision, at: timeMs - leapt / 1_000_000, shared) {
            report("archive", "a restore to \(WallTime.text(timeMs)) ends at \(found.point), which had been outdated for \(age) ms")
        }
    }

    /// A revert from the history trusts any member that names a revision for a time. Paused members are asked too, because one that
    /// resumes answers waiting requests before its first turn.
    func checkRememberedTimes(_ shared: SimulatedArchive) {
        let timeMs = archiveMs - shared.dice.next(below: shared.ticks.isMultiple(of: 2) ? 20_000 : 500)
        for member in members where member.isUp {
            guard let own = shared.processes[member.number], own.incarnation == member.incarnation,
                let revision = own.times.revision(at: timeMs, asked: moment(of: member)),
                let age = staleness(of: revision, at: timeMs, shared)
            else { continue }
            report("archive", member, "names revision \(revision) for \(WallTime.text(timeMs)), when it had been outdated for \(age) ms")
        }
    }

    /// For how long a newer revision had existed at that time, if that is more than a member can fail to notice.
    private func staleness(of revision: UInt64, at timeMs: UInt64, _ shared: SimulatedArchive) -> UInt64? {
        guard revision < oracle.indexOfRevision.count, oracle.indexOfRevision[Int(revision)] <= shared.appliedMs.count else { return nil }
        let nextMs = shared.appliedMs[oracle.indexOfRevision[Int(revision)] - 1]
        return timeMs > nextMs + SimulatedArchive.unnoticedMs + shared.plausibleErrorMs ? timeMs - nextMs : nil
    }

    /// At the end of the calm it is whole, and holds all of the storm.
    func demandWholeArchive(_ shared: SimulatedArchive) {
        checkRestores(shared)
        do throws(ArchiveError) {
            guard let catalog = try archiveCatalog(shared), Int(catalog.end?.index.rawValue ?? 0) >= committedInStorm else {
                return report("liveness", "the archive lacks entries of the storm at the end of the calm")
            }
            if let problem = try shared.archive.verify(catalog, progress: { _ in }).problems.first { report("archive", "\(problem)") }
            // The clocks have been right throughout the calm. Only a small error leaves its times ambiguous.
            guard shared.hasWrongClocks, shared.plausibleErrorMs == 0 else { return }
            // A very small log may be cut before its upload even in the calm, and no time in that gap can be restored.
            let afterGapMs = catalog.spans.last.map(\.first.wallMs).flatMap { $0 <= archiveMs ? $0 : nil } ?? 0
            _ = try restore(.time(max(archiveMs - 1_000, afterGapMs)), shared)
        } catch {
            report("archive", "it cannot be verified: \(error)")
        }
    }

    private func archiveCatalog(_ shared: SimulatedArchive) throws(ArchiveError) -> Catalog? {
        let timelines = try shared.archive.timelines()
        if timelines.count > 1 { report("archive", "a cluster that lost nothing began timeline \(timelines[1])") }
        return try timelines.first.map(shared.archive.catalog)
    }

    private func restore(_ target: RestoreTarget, _ shared: SimulatedArchive) throws(ArchiveError) -> Restoration {
        var keyspace = Keyspace()
        let found = try shared.archive.restore(
            try shared.archive.plan(target), into: &keyspace, prepare: { $0.beginHistory(within: plan.history) }, progress: { _, _ in })
        let index = Int(found.point.index.rawValue)
        if index > oracle.digests.count || oracle.digests[index - 1] != keyspace.digestOfEverything() {
            report("archive", "a restore to \(target) has another keyspace after entry \(index) than the members had")
        }
        statistics.restores += 1
        return found
    }
}
