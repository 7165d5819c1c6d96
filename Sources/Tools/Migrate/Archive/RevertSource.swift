import Archive
import Base
import CLI
import Client
import Console
import Keyspace
import Synchronization
import Wire

/// The keys as they were, and where they were found.
struct PastKeys: Sendable {
    /// In key order.
    var entries: [KeyEntry]
    var revision: UInt64
    var cluster: ClusterID
    /// From the history, it is the timeline that the cluster writes, if any.
    var timeline: Timeline?
    /// The history does not know the time of a revision.
    var timeMs: UInt64?
    var isFromArchive = false
    var warnings: [String] = []
    /// The keys that were looked at.
    var ranges: [KeyRange] = []
}

/// Reads the past of a running cluster, from its history or from an archive.
struct RevertSource {
    let scope: RevertScope
    let client: Client
    /// The leader's, if it answers.
    let status: Wire.Status

    private var timeline: Timeline? { status.archive.flatMap { Timeline(name: $0.timeline) } }

    init(_ scope: RevertScope, _ client: Client) throws(ToolError) {
        (self.scope, self.client) = (scope, client)
        status = try client.waiting { () async throws(ClientError) in
            let first = try await client.status()
            guard first.role != .leader else { return first }
            let all = await client.statusOfAll().compactMap { try? $0.answer.get() }
            return all.filter { $0.role == .leader && $0.clusterID == first.clusterID }.max { $0.term < $1.term } ?? first
        }
    }

    func readHistory(at target: RestoreTarget) throws(ToolError) -> PastKeys {
        let hint = "read it from an archive with --from \(status.archive.map { Quoting.shellWord($0.url) } ?? "URL")"
        var past = PastKeys(entries: [], revision: 0, cluster: status.clusterID, timeline: timeline)
        if case .revision(let given) = target { past.revision = given }
        if case .time(let ms) = target {
            guard let found = try revision(atMs: ms) else {
                throw ToolError(
                    "no member remembers the revision at \(target): each has restarted since, was behind then, or has had a wrong clock",
                    hint: "give --to a revision from \(max(1, status.history.compacted)) to \(status.revision), or \(hint)")
            }
            (past.revision, past.timeMs) = (found, ms)
        }
        do {
            past.ranges = try scope.ranges(then: firstKey(at: past.revision), now: firstKey(at: 0))
            for keys in past.ranges {
                past.entries += try client.waiting { [revision = past.revision] () async throws(ClientError) in
                    try await client.withinRate { () async throws(ClientError) in try await client.entries(of: keys, at: revision).entries }
                }
            }
            return past
        } catch {
            guard past.revision < status.history.compacted else { throw error }
            throw ToolError("revision \(past.revision) is compacted: the history begins at \(status.history.compacted)", hint: hint)
        }
    }

    func read(archive url: String, at target: RestoreTarget, _ access: ArchiveAccess, in program: Program) throws(ToolError) -> PastKeys {
        var keyspace = Keyspace()
        let choice = TimelineChoice(named: access.timeline, current: timeline, cluster: status.clusterID)
        let found = try access.replay(url, to: target, choice, in: program, into: &keyspace)
        let isOwn = isOwn(found, url: url)
        guard isOwn || access.timeline != nil else {
            let whose = found.timeline.cluster == status.clusterID ? "may be of another history than" : "is of another cluster than"
            throw ToolError(
                "\(url): timeline \(found.timeline) \(whose) this cluster, \(status.clusterID)",
                hint: "if you mean to take its keys at \(found.point), add --timeline \(found.timeline)")
        }
        var past = PastKeys(
            entries: [], revision: found.point.revision, cluster: found.timeline.cluster, timeline: found.timeline,
            timeMs: found.point.wallMs, isFromArchive: true, warnings: found.baseWarnings)
        if case .time(let ms) = target, found.endMs != nil {
            // An archive that lags would undo more than was asked for.
            if isOwn, try revision(atMs: ms) ?? status.revision > found.point.revision {
                throw ToolError("\(url): the archive has not reached \(target) yet. The nearest point is \(found.point)")
            }
            if !isOwn, let silence = found.silence { throw ToolError(silence, at: url) }
            if !isOwn { past.warnings = found.warnings }
        }
        let store = keyspace.frozen()
        func first(of keys: KeyRange) throws(ToolError) -> Bytes? {
            var scan = KeyScan(keys)
            return store.keys(&scan, maxKeys: 1, maxBytes: .max).first
        }
        past.ranges = try scope.ranges(then: first, now: firstKey(at: 0))
        for keys in past.ranges {
            var scan = KeyScan(keys)
            while !scan.isFinished { past.entries += store.entries(&scan, maxKeys: 10_000, maxBytes: .max) }
        }
        return past
    }

    func firstKey(at revision: UInt64) -> (KeyRange) throws(ToolError) -> Bytes? {
        { keys throws(ToolError) in
            try client.waiting { () async throws(ClientError) in
                try await client.withinRate { () async throws(ClientError) in
                    try await client.entries(of: keys, limit: 1, withValues: false, at: revision).entries.first?.key
                }
            }
        }
    }

    /// The ID alone does not tell: a copy keeps it, and clusters that were founded with the same flags share it.
    private func isOwn(_ found: Restoration, url: String) -> Bool {
        guard found.timeline.cluster == status.clusterID else { return false }
        return logHolds(found.point) ?? logHolds(found.spanEnd)
            ?? (status.archive?.url == url && timeline?.generation == found.timeline.generation)
    }

    /// Nil if the cluster's log does not reach the index, or this user may not read it.
    private func logHolds(_ point: ArchivePoint) -> Bool? {
        let record: Wire.LogRecord? = blocking {
            let first = Mutex(Wire.LogRecord?.none)
            _ = try? await client.eachLogRecord(from: point.index, limit: 1) { records in
                first.withLock { $0 = records.first }
                return false
            }
            return first.withLock { $0 }
        }
        guard let record, record.index == point.index else { return nil }
        return (record.term, record.timeMs) == (point.term, point.logMs)
    }

    private func revision(atMs ms: UInt64) throws(ToolError) -> UInt64? {
        let named = try client.waiting { () async throws(ClientError) in try await client.revisions(atMs: ms) }
        guard let named, named.count > 1 else { return named?.upperBound }
        throw ToolError(
            "the members' wall clocks disagree about \(WallTime.text(ms)): they name revisions \(named.lowerBound) to \(named.upperBound)",
            hint: "give --to a revision; `swiftwater status` shows whose clock differs")
    }
}
