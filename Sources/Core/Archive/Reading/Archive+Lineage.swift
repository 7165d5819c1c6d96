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

/// What the archive knows of one cluster's relatives of the same owner.
public struct Relatives: Sendable {
    public var descendants: [(cluster: ClusterID, lineage: Lineage, end: ArchivePoint?)] = []
    /// With the time of the last archived entry.
    public var ancestors: [(cluster: ClusterID, lastMs: UInt64)] = []
    /// The time of the cluster's own last entry or idle mark, and the end of the timeline that has it.
    public var ownMs: UInt64 = 0
    public var ownEnd: ArchivePoint?
    /// That timeline; nil if it needs another key.
    public var ownTimeline: Timeline?
    /// The same timeline, if it needs another key.
    public var lockedTimeline: Timeline?
    /// It has no timeline of any cluster.
    public var isEmpty = false
}

extension Archive {
    /// All descendants, and those of the named ancestors that have a timeline.
    public func relatives(of cluster: ClusterID, owner: String?, ancestors: [ClusterID]) throws(ArchiveError) -> Relatives {
        let timelines = try timelines()
        var found = Relatives()
        found.isEmpty = timelines.isEmpty
        for timeline in timelines where timeline.cluster != cluster {
            let label = try label(of: timeline)
            guard label.owner == owner else { continue }
            if label.lineage.forkMs(from: cluster) != nil {
                found.descendants.append((timeline.cluster, label.lineage, try tail(of: timeline).end))
            }
            if ancestors.contains(timeline.cluster), let end = try tail(of: timeline).end {
                found.ancestors.append((timeline.cluster, end.wallMs))
            }
        }
        for timeline in timelines where timeline.cluster == cluster {
            guard let branch = try branch(timeline), !branch.label.isForeign(to: owner), branch.lastMs > found.ownMs else { continue }
            found.ownMs = branch.lastMs
            found.ownEnd = branch.end
            found.ownTimeline = branch.isReadable ? timeline : nil
            found.lockedTimeline = branch.isReadable ? nil : timeline
        }
        return found
    }
}
