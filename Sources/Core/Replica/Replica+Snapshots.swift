@_spi(Sabotage) import Base
import Consensus
@_spi(Sabotage) import Keyspace
import LogFormat
import Storage

// Snapshots of one's own (dissertation 5.1): frozen in an instant, encoded elsewhere in pieces, written beside the log; the
// log is cut when they are durable, and not before.
extension Replica {
    /// A version of the store that is to become a snapshot.
    struct FrozenSnapshot {
        var point: SnapshotPoint
        var encoder: SnapshotEncoder
        /// The log asked for it.
        var isMarked: Bool
        var pastBytes: Int
        var effort: Int
    }

    /// A snapshot that is being written.
    struct Snapshotting {
        /// Which of them; work that comes back for another is void.
        var number: UInt64
        var point: SnapshotPoint
        var isMarked: Bool
        var keyCount: Int
        var pastBytes: Int
        /// The entries before it take long to apply.
        var coversMuchWork: Bool
        /// What is left to encode, when nobody is at it.
        var rest: Rest?
        var pace: SnapshotPace

        /// Boxed, since every turn copies the whole to look at the pace.
        final class Rest: Sendable {
            let encoder: SnapshotEncoder
            init(_ encoder: SnapshotEncoder) { self.encoder = encoder }
        }
    }

    /// Begins one early enough to be done when the log is as long as it may become. What others have committed may be applied before
    /// this disk knows its term; a snapshot, which is written beside the log, may not be there sooner.
    mutating func takeSnapshotIfDue(into effects: inout ReplicaEffects) {
        guard raft.isTermDurable, snapshotting == nil, incoming == nil, now >= ownSnapshotAt, !storage.isWritingSnapshot,
            effects.failure == nil, let frozen = nextSnapshot()
        else { return }
        let index = frozen.point.index
        snapshotNumber += 1
        if frozen.isMarked {
            if raft.role != .leader { wantsSnapshotMark = false }
        } else if hasOtherMembers, !isSnapshotDemanded {
            // No other member has this snapshot to repair it from. This member proposes a mark when it leads.
            wantsSnapshotMark = true
        }
        isSnapshotDemanded = false
        storage.beginSnapshot(index: index, term: frozen.point.term)
        if limits.sabotage == .logCutBeforeSnapshot { storage.compact(through: index) }
        // A snapshot that begins late has only the room that the log has left.
        let span = min(snapshotSpan.length, allowedLogBytes - storage.logBytesSinceSnapshot)
        snapshotting = Snapshotting(
            number: snapshotNumber, point: frozen.point, isMarked: frozen.isMarked, keyCount: frozen.encoder.head.keyCount,
            pastBytes: frozen.pastBytes, coversMuchWork: isReplayLong,
            rest: .init(frozen.encoder),
            pace: SnapshotPace(bytes: nextSnapshotBytes, logBytes: storage.logBytesSinceSnapshot, span: span, now: now))
        effortInSnapshot = frozen.effort
    }

    private mutating func nextSnapshot() -> FrozenSnapshot? {
        // A snapshot from the middle of a replay lets little of the log go. With restarts in quick succession the log would fill the disk.
        guard keyspace.appliedIndex >= successionRecord.recovered.committed || isSnapshotDemanded else { return nil }
        let newest = max(raft.snapshotIndex, storage.snapshot?.index ?? 0)
        // The log names each mark once. So a marked snapshot skips the pause after a failed one, unless the disk is still full.
        if case .some = marked, let frozen = marked.take(), frozen.point.index > newest, maySnapshot || !storage.isFull { return frozen }
        guard maySnapshot && (storage.isFull && logWorthGivingBack || isSnapshotDue || needsSnapshotToMend) || isSnapshotDemanded,
            keyspace.appliedIndex > newest || keyspace.appliedIndex == newest && diskHealth.isSnapshotDamaged
        else { return nil }
        return freezeSnapshot(isMarked: false)
    }

    /// Nil when the log does not know the term or the configuration of the applied entry any more. A member that joined later
    /// never learns the first configuration, and so skips the marks under it.
    func freezeSnapshot(isMarked: Bool) -> FrozenSnapshot? {
        guard let placed = raft.configuration(asOf: keyspace.appliedIndex), !isMarked || !placed.configuration.members.isEmpty,
            let encoder = encoder(
                of: keyspace.frozen(), chunkBytes: limits.snapshotChunkBytes, succession: successionRecord.forSnapshot(at: featureLevel))
        else { return nil }
        let point = SnapshotPoint(index: encoder.head.index, term: encoder.head.term, configuration: placed, timeMs: encoder.head.timeMs)
        return FrozenSnapshot(point: point, encoder: encoder, isMarked: isMarked, pastBytes: keyspace.pastBytes, effort: effort)
    }

    /// What writes a version of this keyspace as a snapshot; nil when the log does not know its term any more.
    public func encoder(of frozen: FrozenKeyspace, chunkBytes: Int, succession: Succession? = nil) -> SnapshotEncoder? {
        guard let term = raft.term(at: frozen.appliedIndex), let placed = raft.configuration(asOf: frozen.appliedIndex)
        else { return nil }
        return SnapshotEncoder(
            frozen, term: term, configurationIndex: placed.index, configuration: placed.configuration.encode(),
            chunkBytes: chunkBytes, succession: succession, sabotage: limits.sabotage)
    }

    /// Bytes of the newest snapshot's content; 0 when there is none.
    public var snapshotBytes: Int { storage.snapshot?.length ?? 0 }
    /// Disk space of the newest snapshot, the log after it, and the log that is kept for members that lag.
    var keptBytes: Int { snapshotBytes + max(storage.logBytesSinceSnapshot, storage.neededLogBytes) }

    /// Hands out the next piece of work, unless the disk is behind or it is too early for it.
    mutating func continueSnapshot(into effects: inout ReplicaEffects) {
        guard let current = snapshotting, let rest = current.rest,
            storage.snapshotBacklogBytes < limits.snapshotBacklogBytes,
            storage.isFull || isSnapshotShortOfRoom || marked != nil || diskHealth.isDamaged || now >= nextSnapshotPiece
                || current.pace.isDue(bytesDone: Int(rest.encoder.byteCount), logBytes: storage.logBytesSinceSnapshot)
        else { return }
        let logBytes = storage.logBytesSinceSnapshot
        snapshotting.update {
            $0.rest = nil
            $0.pace.notePiece(logBytes: logBytes, now: now)
        }
        effects.snapshotWork = SnapshotWork(number: current.number, encoder: rest.encoder, bytes: limits.snapshotWorkBytes)
    }

    mutating func finish(_ work: SnapshotWork.Done) {
        guard snapshotting?.number == work.number else { return }
        for chunk in work.chunks { storage.appendToSnapshot(chunk) }
        snapshotting.update { $0.rest = work.rest.map { .init($0) } }
        guard work.rest == nil, let current = snapshotting else { return }
        storage.finishSnapshot()
        if current.isMarked { digest = StoreDigest(index: current.point.index, checksum: work.checksum) }
    }

    /// The disk has a snapshot, this member's own or another's.
    mutating func snapshotIsDurable(_ index: Index, into effects: inout ReplicaEffects) {
        if let current = snapshotting, current.point.index == index {
            snapshotting = nil
            (keysInSnapshot, pastInSnapshot) = (current.keyCount, current.pastBytes)
            input.tookSnapshot = current.point
            cutLog(behind: current.point, keepsEntries: !current.coversMuchWork)
        } else {
            finishInstalling(index, into: &effects)
        }
        if diskHealth.isSnapshotDamaged {
            diskHealth.isSnapshotDamaged = false
            noteMended(into: &effects)
        }
        removeOldSnapshots()
    }

    /// Slow followers get entries as long as the log has them: some stay, and within a bound all that somebody still needs.
    /// `keepsEntries`: false where a member that was away for long is better served by the snapshot.
    mutating func cutLog(behind point: SnapshotPoint, keepsEntries: Bool = true) {
        // On a full disk nobody is served by entries that keep the next ones out.
        guard !storage.isFull else {
            input.compactThrough = point.index
            return
        }
        let kept = keepsEntries ? min(point.index.rawValue, UInt64(limits.keptEntries)) : 0
        var through = max(Index(point.index.rawValue - kept), storage.firstIndex(ofLast: keptLogBytes).previous)
        if let limit = raft.compactionLimit, storage.neededLogBytes < keptLogBytesForOthers, limits.sabotage != .logNotKept {
            through = min(through, limit)
        }
        input.compactThrough = min(through, point.index)
        // As if no more keys were new: a store that has grown, and stops, has no use for more, and its disk no room.
        storage.logRoomBytes = usualLogBytes
    }

    mutating func snapshotFailed(_ index: Index, into effects: inout ReplicaEffects) {
        // The leader compacts the history when a disk is full, and may have done so since this snapshot began.
        pastWhenFailed = max(keyspace.pastBytes, snapshotting?.pastBytes ?? 0)
        if pastWhenFailed == 0 { makingRoomUntil = .zero }
        snapshotRetryAt = now + limits.snapshotRetry
        if snapshotting?.point.index == index {
            if isWatched { effects.events.append(.snapshotLacksSpace(index: index)) }
            snapshotting = nil
        } else if let needed = incoming?.index {
            if isWatched, !isDiskFull { effects.events.append(.diskFull) }
            unfitSnapshot = needed
            giveUpInstalling("the disk is full", into: &effects)
        }
    }

    // MARK: To others

    mutating func sendSnapshots(into effects: inout ReplicaEffects) {
        if raft.role != .leader, !sending.isEmpty {
            sending.removeAll()
            removeOldSnapshots()
        }
        for send in raftEffects.snapshots {
            guard let snapshot = storage.snapshot else { preconditionFailure("Raft knows a snapshot that the disk has not") }
            sending.append((send.token, snapshot.index))
            effects.snapshotsToSend.append(
                SnapshotToSend(
                    token: send.token, to: send.to, term: send.term, index: snapshot.index, indexTerm: snapshot.term,
                    length: snapshot.length))
        }
    }

    mutating func settle(_ sent: inout [SnapshotSent]) {
        guard !sent.isEmpty else { return }
        for end in sent { sending.removeAll { $0.token == end.token } }
        if sent.contains(where: { $0.installed == nil }) { suspectSnapshot() }
        swap(&input.snapshotsSent, &sent)
        sent.clear()
        removeOldSnapshots()
    }

    private mutating func removeOldSnapshots() {
        lent.removeAll { [now] in $0.until <= now }
        storage.removeSnapshots(except: sending.map(\.index) + lent.map(\.index))
    }
}
