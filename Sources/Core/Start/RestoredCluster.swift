public import Archive
public import Base
public import Consensus
public import Keyspace
public import LogFormat
public import Storage

/// Makes the first member of a cluster that begins with restored data. Its log is empty, and begins where no entry of the old cluster can
/// have been. Blocking.
public enum RestoredCluster {
    /// What stands in a snapshot must have been committed in some term.
    static let term: Term = 1
    /// Only one member rebuilds, so `refuseSeparateRestores` must not take its data for a restore's.
    static let rebuiltTerm: Term = 2

    /// The log continues at the microseconds since 1970. No other cluster has reached that index, so no session id repeats (it derives
    /// from an index). If the clock is far behind, the log continues ten billion entries after the old one.
    public static func base(behind index: Index, nowMs: UInt64) -> Index { Index(max(nowMs * 1000, index.rawValue + 10_000_000_000)) }

    /// Whether a log with this index continues a restore. Otherwise it would take 30 years at a million entries a second.
    public static func isRestored(_ index: Index) -> Bool { index.rawValue >= 1_000_000_000_000_000 }

    /// Writes a member's first snapshot. `keyspace` must have begun anew at the log's base, or ended its replay there.
    public static func fill(
        _ directory: some DirectoryImage, as identity: Identity, with keyspace: consuming Keyspace, term: Term = 1,
        succession: Succession? = nil, limits: StorageLimits = StorageLimits(), progress: (Int) -> Void = { _ in }
    ) throws(RecoveryFailure) {
        let base = LogPosition(index: keyspace.appliedIndex, term: term)
        let snapshot = try FirstSnapshot(of: identity, at: base, HardState(term: term), in: directory, limits: limits)
        var encoder = SnapshotEncoder(
            keyspace.frozen(), term: term, configurationIndex: base.index, configuration: identity.configuration,
            chunkBytes: SnapshotFormat.chunkBytes, succession: succession)
        while let chunk = encoder.next() {
            try snapshot.append(chunk)
            progress(Int(encoder.byteCount))
        }
        try snapshot.finish()
    }

    /// The first half of `StartWork.restore`: makes the keyspace for `fill`, and the new cluster's record.
    public static func load(
        from archive: Archive, for request: RestoreRequest, into keyspace: inout Keyspace, salt: UInt32, nowMs: () -> UInt64,
        progress: (Int, Int) -> Void
    ) throws(ArchiveError) -> (found: Restoration, record: StartRecord) {
        guard let chosen = try archive.automaticRestore(for: request) else {
            throw ArchiveError(.notHeld, "nothing has been archived there")
        }
        let found = try archive.restore(chosen.plan, into: &keyspace, progress: progress)
        let wallMs = nowMs()
        let base = base(behind: found.point.index, nowMs: wallMs)
        keyspace.beginAnew(at: base, revision: RevisionClock.revision(after: found.point.revision, at: keyspace.logTimeMs, nowMs: wallMs))
        var lineage = found.lineage.child(of: found.timeline.cluster, after: base)
        lineage.begin(atMs: max(wallMs, chosen.lastMs + 1))
        lineage.replace(chosen.passedOver)
        return (found, StartRecord(cluster: found.parentage.child(salt: salt), lineage: lineage))
    }
}

extension ClusterID {
    /// The cluster that an operator has restored or forced in place of this one. `answers` come from the addresses of this one's voters.
    ///
    /// Installers erase a member's disk on this news. So it takes a quorum, and a cluster that began empty does not count: the disk may
    /// then hold the last copy of the data.
    public func successor(among answers: [Hello], quorum: Int) -> ClusterID? {
        answers.first { answer in
            answer.cluster != 0 && answer.cluster != self && (answer.isReceiverRemoved || answer.features.isRestored)
                && Set(answers.filter { $0.cluster == answer.cluster }.map(\.from)).count >= quorum
        }?.cluster
    }
}
