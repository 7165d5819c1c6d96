import Archive
import Base
import Keyspace

// What the archive must hold.
extension World {
    /// Only committed entries are archived, and a base holds the store that its name says.
    func checkStored(_ object: ArchiveObject, by member: SimulatedMember, _ shared: SimulatedArchive) {
        let index = Int(object.end.index.rawValue)
        guard index <= oracle.committed.count, oracle.committed[index - 1] == object.end.term.rawValue else {
            return report("archive", member, "archived entry \(index) of term \(object.end.term), which is not committed")
        }
        guard object.kind == .base else { return }
        var keyspace = Keyspace()
        do { try shared.archive.load(object, into: &keyspace) { _ in } } catch { report("archive", member, "stored a base: \(error)") }
    }

    /// Restores the latest state, and a revision and a time of one span.
    func checkRestores(_ shared: SimulatedArchive) {
        do throws(ArchiveError) {
            guard let catalog = try archiveCatalog(shared), let span = catalog.spans.last else { return }
            let cutoffMs = archiveMs - shared.limits.retention.milliseconds + SimulatedArchive.skewMs
            guard shared.store.removed == 0 || catalog.bases.contains(where: { $0.end.wallMs <= cutoffMs }) else {
                return report("archive", "retention has removed points that are not old enough: it begins at \(catalog.spans[0].first)")
            }
            let reached = try restore(.latest, shared)
            if reached.index != span.last.index { report("archive", "the latest restore ends at \(reached), not at \(span.last)") }
            let some = catalog.spans[Int(shared.dice.next(below: UInt64(catalog.spans.count)))]
            let revision = some.first.revision + shared.dice.next(below: some.last.revision - some.first.revision + 1)
            let found = try restore(.revision(revision), shared)
            if found.revision != revision { report("archive", "a restore to revision \(revision) ends at \(found)") }
            guard some.last.wallMs > some.first.wallMs else { return }
            let timeMs = some.first.wallMs + shared.dice.next(below: some.last.wallMs - some.first.wallMs)
            let then = try restore(.time(timeMs), shared)
            if shared.appliedMs[Int(then.index.rawValue) - 1] > timeMs {
                report("archive", "a restore to \(WallTime.text(timeMs)) holds entry \(then.index), which was applied later")
            }
        } catch {
            report("archive", "a restore fails: \(error)")
        }
    }

    /// At the end of the calm it is whole, and holds all of the storm.
    func demandWholeArchive(_ shared: SimulatedArchive) {
        checkRestores(shared)
        do throws(ArchiveError) {
            guard let catalog = try archiveCatalog(shared), Int(catalog.end?.index.rawValue ?? 0) >= committedInStorm else {
                return report("liveness", "the archive lacks entries of the storm at the end of the calm")
            }
            if let problem = try shared.archive.verify(catalog, progress: { _ in }).first { report("archive", "\(problem)") }
        } catch {
            report("archive", "it cannot be verified: \(error)")
        }
    }

    private func archiveCatalog(_ shared: SimulatedArchive) throws(ArchiveError) -> Catalog? {
        let timelines = try shared.archive.timelines()
        if timelines.count > 1 { report("archive", "a cluster that lost nothing began timeline \(timelines[1])") }
        return try timelines.first.map(shared.archive.catalog)
    }

    private func restore(_ target: RestoreTarget, _ shared: SimulatedArchive) throws(ArchiveError) -> ArchivePoint {
        var keyspace = Keyspace()
        let restore = try shared.archive.plan(target)
        try shared.archive.load(restore.base, into: &keyspace) { _ in }
        keyspace.beginHistory(within: plan.history)
        let point = try shared.archive.replay(restore, on: &keyspace) { _ in }
        let index = Int(point.index.rawValue)
        if index > oracle.digests.count || oracle.digests[index - 1] != keyspace.digestOfEverything() {
            report("archive", "a restore to \(target) has another keyspace after entry \(index) than the members had")
        }
        statistics.restores += 1
        return point
    }
}
