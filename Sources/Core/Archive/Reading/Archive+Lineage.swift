public import Base

/// The timeline that a cluster was restored from, as it was then.
///
/// The new cluster's ID records it, so that it needs no write to the archive and outlasts retention: the upper half of the ID is random,
/// and the lower half is a hash of the upper half and the parent.
public struct Parentage: Sendable {
    let timeline: Timeline
    /// A parent that has gone on since the restore no longer matches.
    let end: Index

    init(_ catalog: Catalog) { (timeline, end) = (catalog.timeline, catalog.end?.index ?? 0) }

    public func child(salt: UInt32) -> ClusterID {
        let salt = max(salt, 1)
        return ClusterID(UInt64(salt) << 32 | Bytes(utf8: "\(salt) \(timeline) \(end.rawValue)").sha1Prefix >> 32)
    }

    func isParent(of cluster: ClusterID) -> Bool { child(salt: UInt32(cluster.rawValue >> 32)) == cluster }
}

extension Archive {
    public func holdsData() throws(ArchiveError) -> Bool { try !filledTimelines().isEmpty }

    /// The latest state of the one timeline that descends from all others. Refuses a fork, and unrelated clusters.
    public func planNewestDescendant() throws(ArchiveError) -> RestorePlan {
        let all = try filledTimelines()
        let newest = all.filter { older in !all.contains { $0.descends(from: older) } }
        guard newest.count == 1 else {
            let problem = "the archive has forked: none of these timelines continues the others. Move all but one out of it:"
            throw all.isEmpty ? ArchiveError(.notHeld, "nothing has been archived there") : ArchiveError(.usage, problem + lines(newest))
        }
        return try plan(.latest, TimelineChoice(named: "\(newest[0].timeline)"))
    }

    private func filledTimelines() throws(ArchiveError) -> [Catalog] { try timelines().map(tail(of:)).filter { $0.end != nil } }
}

extension Catalog {
    /// By a restore, or by a change of key.
    fileprivate func descends(from other: Catalog) -> Bool {
        guard timeline.cluster == other.timeline.cluster else { return Parentage(other).isParent(of: timeline.cluster) }
        guard timeline.keyID != other.timeline.keyID, let end, let last = other.end else { return false }
        return end.index > last.index && end.wallMs >= last.wallMs
    }
}
