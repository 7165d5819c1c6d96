public import Base

/// Which timelines a restore may use.
public struct TimelineChoice: Sendable {
    /// A timeline's name or its cluster's ID, from the operator.
    public var named: String?
    /// If several timelines hold the target, this one is used, or else one of `cluster`.
    public var current: Timeline?
    public var cluster: ClusterID?

    public init(named: String? = nil, current: Timeline? = nil, cluster: ClusterID? = nil) {
        (self.named, self.current, self.cluster) = (named, current, cluster)
    }
}

extension Archive {
    /// Refuses unless one timeline is the one that was meant.
    public func plan(_ target: RestoreTarget, _ choice: TimelineChoice = TimelineChoice()) throws(ArchiveError) -> RestorePlan {
        let readable = try readableTimelines(named: choice.named)
        var all: [Catalog] = []
        // Names need no key, and a timeline under another key may be the one that holds the target.
        for timeline in try timelines() where choice.named == nil || timeline.cluster == readable[0].cluster {
            all.append(try catalog(of: timeline, for: target))
        }
        let catalogs = all.filter { readable.contains($0.timeline) }
        var candidates = catalogs.filter { $0.mayHold(target) }
        if candidates.contains(where: { $0.timeline.cluster == choice.cluster }) {
            candidates.removeAll { $0.timeline.cluster != choice.cluster }
        }
        if let current = candidates.first(where: { $0.timeline == choice.current }) { candidates = [current] }
        guard candidates.count <= 1 else {
            throw ArchiveError(.usage, "the archive has several timelines. Choose one with --timeline:" + lines(candidates))
        }
        guard let chosen = candidates.first ?? (catalogs.count == 1 ? catalogs[0] : nil) else {
            throw ArchiveError(.notHeld, "no timeline of the archive holds \(target):" + lines(all))
        }
        let others = all.filter { $0.timeline != chosen.timeline && $0.end != nil }
        let isMeant = choice.named == "\(chosen.timeline)" || chosen.timeline == choice.current
        let rivals = others.filter { $0.timeline.cluster == chosen.timeline.cluster || choice.cluster != chosen.timeline.cluster }
        let elsewhere = others.isEmpty ? "" : "\nOther timelines:" + lines(others)
        return try RestorePlan(
            target, in: chosen, successors: rivals.filter { $0.supersedes(chosen, for: target, isMeant: isMeant) }, elsewhere: elsewhere)
    }

    /// One line for each, for an error.
    func lines(_ catalogs: [Catalog]) -> String {
        catalogs.map { catalog in
            let key = catalog.timeline.keyID.map { ", needs key \($0)" } ?? ", not encrypted"
            let (base, end) = (catalog.bases.first.map { ", with a base at \($0.end)" }, catalog.end.map { ", through \($0)" })
            let details = catalog.timeline.keyID == cipher?.keyID ? membersText(of: catalog.timeline) : key
            return "\n  \(catalog.timeline)\(base ?? "")\(end ?? "")\(details)"
        }.joined()
    }

    /// Never empty. With a key, objects that are not encrypted are refused: anybody could have written them.
    public func readableTimelines(named: String? = nil) throws(ArchiveError) -> [Timeline] {
        let all = try timelines(named: named)
        let readable = all.filter { $0.keyID == cipher?.keyID }
        guard readable.isEmpty else { return readable }
        guard let cipher else { throw ArchiveError(.denied, "the archive is encrypted: pass its key with --archive-key-file") }
        guard let other = all.compactMap(\.keyID).last else {
            throw ArchiveError(.denied, "the archive is not encrypted, so the key cannot authenticate it: omit --archive-key-file")
        }
        throw ArchiveError(.denied, "wrong key: the archive was encrypted with key \(other), and this is key \(cipher.keyID)")
    }

    /// Never empty. `named` is a timeline's name or its cluster's ID.
    public func timelines(named: String?) throws(ArchiveError) -> [Timeline] {
        let all = try timelines()
        guard !all.isEmpty else { throw ArchiveError(.notHeld, "nothing has been archived there") }
        let chosen = all.filter { named == nil || named == "\($0)" || named == "\($0.cluster)" }
        guard !chosen.isEmpty else {
            throw ArchiveError(.usage, "the archive has no such timeline. It has:" + all.map { "\n  \($0)\(membersText(of: $0))" }.joined())
        }
        return chosen
    }
}

extension Catalog {
    fileprivate func mayHold(_ target: RestoreTarget) -> Bool {
        guard let end, bases.first.map({ hasPassed($0.end, at: target) }) ?? true else { return false }
        if case .revision(let revision) = target { return revision <= end.revision }
        return true
    }

    /// Whether this timeline went on after the end of the other.
    public func outlasts(_ other: Catalog) -> Bool {
        guard let end, let last = other.end else { return end != nil }
        // Two members may have archived the same entry under different keys, each with its own time.
        if isRekeyed(other), end.isSameEntry(as: last) { return false }
        return end.wallMs > last.wallMs || isRekeyed(other) && end.index > last.index
    }

    private func isRekeyed(_ other: Catalog) -> Bool {
        timeline.cluster == other.timeline.cluster && timeline.keyID != other.timeline.keyID
    }

    /// Whether this timeline suggests writes between the end of `chosen` and the target. `isMeant`: the operator wants that history.
    fileprivate func supersedes(_ chosen: Catalog, for target: RestoreTarget, isMeant: Bool) -> Bool {
        guard outlasts(chosen), !isMeant || target != .latest && isRekeyed(chosen) else { return false }
        guard let first = bases.first, !hasPassed(first.end, at: target) else { return true }
        // Another cluster matters only if it may have existed then, and retention has removed its start.
        guard timeline.cluster == chosen.timeline.cluster else { return first.after > 0 }
        return !isRekeyed(chosen) || first.end.revision != chosen.end?.revision
    }
}
