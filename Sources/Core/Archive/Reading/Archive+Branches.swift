import Base

/// A timeline that holds data, with what an automatic restore needs to know of it.
struct Branch {
    let catalog: Catalog
    let label: TimelineLabel
    let end: ArchivePoint
    /// The time of its last entry or idle mark.
    let lastMs: UInt64
    let isReadable: Bool

    var timeline: Timeline { catalog.timeline }

    /// Whether this one has taken the other's place: by a force, a restore, a move to another owner, or a change of key.
    func continues(_ other: Branch) -> Bool {
        guard timeline.cluster == other.timeline.cluster else {
            let forkMs = label.lineage.forkMs(from: other.timeline.cluster)
            return forkMs.map { other.lastMs < $0 } ?? Parentage(other.catalog).isParent(of: timeline.cluster)
        }
        if label.isForeign(to: other.label.owner) {
            return end.index > other.end.index && other.lastMs < catalog.bases.first?.end.wallMs ?? 0
        }
        guard timeline.keyID != other.timeline.keyID else { return false }
        return end.isSameEntry(as: other.end) ? isReadable : end.index > other.end.index && end.wallMs >= other.end.wallMs
    }

    /// Whether it descends from the other, and has taken no writes since.
    func addsNothing(to other: Branch) -> Bool {
        label.lineage.forkMs(from: other.timeline.cluster).map { !label.lineage.hasWrites(since: $0) } ?? false
    }
}

/// What a cluster restores when all its members are empty.
public struct AutomaticRestore: Sendable {
    public let plan: RestorePlan
    /// The new cluster must begin after this time to count as the timeline's successor.
    public let lastMs: UInt64
}

extension Archive {
    public func holdsData() throws(ArchiveError) -> Bool { try !branches().isEmpty }

    /// The owner's newest descendant; if it has no timeline, the only one that nothing continues. Nil for an empty archive.
    public func automaticRestore(for owner: String?) throws(ArchiveError) -> AutomaticRestore? {
        let all = try branches()
        return all.isEmpty ? nil : try automaticRestore(for: owner, among: all)
    }

    /// Why automatic restores would wait, for each owner in the archive.
    public func obstaclesToRestoring() throws(ArchiveError) -> [ArchiveError] {
        let all = try branches()
        // Another owner may have a key of its own.
        let owners: [String?] = Set(all.filter(\.isReadable).compactMap(\.label.owner)).sorted()
        var obstacles: [ArchiveError] = []
        for owner in owners.isEmpty && !all.isEmpty ? [nil] : owners {
            do { _ = try automaticRestore(for: owner, among: all) } catch { obstacles.append(error) }
        }
        return obstacles
    }

    private func automaticRestore(for owner: String?, among all: [Branch]) throws(ArchiveError) -> AutomaticRestore {
        let ownsAny = all.contains { $0.label.owner == owner }
        let eligible = all.filter { !ownsAny || !$0.label.isForeign(to: owner) }
        let live = eligible.filter { branch in
            !eligible.contains { branch.addsNothing(to: $0) && !branch.continues($0) && $0.lastMs > branch.lastMs }
        }
        let tips = live.filter { older in !live.contains { $0.continues(older) } }
        guard tips.count == 1, let tip = tips.first else {
            let problem = "the archive has forked: none of these timelines continues the others. Move all but one out of it:"
            throw ArchiveError(.usage, problem + lines(tips.map(\.catalog)))
        }
        let foreign = all.filter { $0.label.isForeign(to: owner) && $0.continues(tip) && !$0.addsNothing(to: tip) }
        guard foreign.isEmpty else {
            let problem = """
                a cluster with another --cluster-token has continued \(tip.timeline). If it has replaced this cluster, move this cluster's \
                timelines out of the archive. If it is only a copy, move these out:
                """
            throw ArchiveError(.usage, problem + lines(foreign.map(\.catalog)))
        }
        return AutomaticRestore(plan: try plan(.latest, TimelineChoice(named: "\(tip.timeline)")), lastMs: tip.lastMs)
    }

    private func branches() throws(ArchiveError) -> [Branch] { try timelines().map(branch).compactMap(\.self) }

    func branch(_ timeline: Timeline) throws(ArchiveError) -> Branch? {
        let catalog = try tail(of: timeline)
        guard let end = catalog.end else { return nil }
        let lastMs = min(max(end.wallMs, try idleMs(of: timeline, at: end.index...end.index)), Lineage.timeLimit - 2)
        return Branch(
            catalog: catalog, label: try label(of: timeline), end: end, lastMs: lastMs, isReadable: timeline.keyID == cipher?.keyID)
    }
}
