import Base
import Consensus

/// What a member knew when it asked for a listing.
struct Bearings: Sendable {
    let cluster: ClusterID
    var owner: String?
    /// The clusters that this one was restored or rebuilt from.
    var ancestors: [ClusterID] = []
    let succession: Succession
    let timeline: Timeline?
    let end: ArchivePoint?
    /// The member has claimed `timeline` in its current term, so a newer generation belongs to a copy of the cluster.
    let isWriter: Bool
}

/// The timeline that a member should continue.
public struct Survey: Sendable {
    /// From the newest base on.
    let catalog: Catalog
    /// A generation that nobody has used.
    let unused: Timeline
    /// Set if the archive no longer holds what the member had seen there.
    let loss: ArchiveError?
    /// The cluster or an ancestor has an encrypted timeline.
    let isEncrypted: Bool
}

/// The log objects that a leader expects at the end of its timeline.
struct ExpectedTail: Sendable {
    var after: Index = 0
    var segments: [ArchiveObject] = []

    /// Keeps the last object, so that the next listing shows whether it is still there.
    mutating func shorten() {
        guard let last = segments.last?.end.index else { return }
        (after, segments) = (last.previous, segments.filter { $0.end.index == last })
    }
}

// How members find the archive's end, and notice that somebody else has changed it.
extension Archive {
    func survey(_ known: Bearings) throws(ArchiveError) -> Survey {
        let all = try timelines()
        let generations = generations(of: known.cluster, among: all)
        let unused = Timeline(cluster: known.cluster, keyID: cipher?.keyID, generation: (generations.last?.generation ?? 0) + 1)
        var found: Catalog?
        for timeline in known.isWriter ? [known.timeline ?? unused] : generations.reversed() {
            // A copy of the volumes has the same cluster ID, and must not add its writes to the original's timeline.
            if known.owner != nil, !known.isWriter, try label(of: timeline).isForeign(to: known.owner) { continue }
            let catalog = try tail(of: timeline)
            let isForeign = catalog.end.map(known.succession.contradicts) ?? false
            if found == nil || !isForeign { found = catalog }
            if !isForeign { break }
        }
        let catalog = found ?? Catalog(unused, bases: [], segments: [])
        var loss: ArchiveError?
        if let timeline = known.timeline, let end = known.end,
            !generations.contains(timeline) || catalog.timeline == timeline && catalog.end?.index ?? 0 < end.index
        {
            loss = ArchiveError(.damaged, "\(timeline) had reached \(end), and no longer holds it")
        }
        let line = [known.cluster] + known.ancestors
        let isEncrypted = all.contains { $0.keyID != nil && line.contains($0.cluster) }
        return Survey(catalog: catalog, unused: unused, loss: loss, isEncrypted: isEncrypted)
    }

    /// The end of the known timeline, found without listing old objects again. Nil: only a survey can tell.
    func follow(_ known: Bearings) throws(ArchiveError) -> ArchivePoint? {
        guard let timeline = known.timeline, let end = known.end else { return nil }
        if let newer = try objects(.segment, of: timeline, after: end.index).last?.end {
            return known.succession.contradicts(newer) ? nil : newer
        }
        guard generations(of: known.cluster, among: try timelines()).last == timeline else { return nil }
        if let base = try objects(.base, of: timeline, after: end.index.previous).last { return base.end }
        return try objects(.segment, of: timeline, after: end.index.previous).last?.end
    }

    func holds(_ tail: ExpectedTail, in timeline: Timeline) throws(ArchiveError) -> Bool {
        guard try objects(.segment, of: timeline, after: tail.after) == tail.segments else { return false }
        guard tail.segments.isEmpty else { return true }
        return try !objects(.base, of: timeline, after: tail.after.previous).isEmpty
    }

    /// Reading the claim is much cheaper than a listing, but the credentials need not allow it.
    func isUndisturbed(_ own: Claim, _ tail: ExpectedTail) throws(ArchiveError) -> Bool {
        do { return try claim(of: own.timeline) == own } catch {
            guard error.kind == .denied else { throw error }
            return try holds(tail, in: own.timeline)
        }
    }

    private func generations(of cluster: ClusterID, among timelines: [Timeline]) -> [Timeline] {
        timelines.filter { ($0.cluster, $0.keyID) == (cluster, cipher?.keyID) }
    }
}

extension Succession {
    /// Whether the committed log cannot hold that entry. It works for entries that were compacted, too.
    func contradicts(_ point: ArchivePoint) -> Bool {
        guard let start = starts.last(where: { $0.index <= point.index }) else { return starts.first.map { $0.term < point.term } ?? false }
        return point.index <= through ? start.term != point.term : start.term > point.term
    }
}
