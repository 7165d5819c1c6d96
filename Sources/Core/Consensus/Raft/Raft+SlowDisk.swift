@_spi(Sabotage) public import Base

/// A member whose disk lags behind a quorum's serves from memory meanwhile. Only synced copies count, as always
/// (docs/internals/decisions/consensus.md).
extension Raft {
    /// The memory that one small batch takes beside its entries, until it is synced.
    private static let bytesPerBatch = 512

    // MARK: The leader's disk

    /// From when on this leader may propose although its own disk still writes: the others have committed everything without it.
    public var proposesUnsyncedAt: Instant {
        guard commitIndex == log.lastIndex, unsyncedBytes < parameters.maxInflightBytes, sabotage != .leaderAwaitsOwnDisk else {
            return .never
        }
        return durability.oldestIssuedAt + parameters.syncPatience
    }

    /// The memory of the entries that wait for this member's disk.
    public var unsyncedBytes: Int {
        let first = max(durableIndex.next, tail.firstIndex)
        guard first <= log.lastIndex else { return 0 }
        return tail.byteCount(from: first, through: log.lastIndex) + durability.pendingWrites * Self.bytesPerBatch
    }

    // MARK: A follower's disk or link

    /// Sends a follower the waiting entries although it owes an acknowledgement, once that is overdue. A follower that has never been
    /// quick is not waited for.
    mutating func sendAhead(_ place: Int, into effects: inout Effects) {
        let next = peers[place].next
        let newest = sabotage == .writersWaitForLink ? commitIndex : log.lastIndex
        guard next <= newest, tail.holds(next), sabotage != .slowFollowerStarved else { return }
        let isDistant = peers[place].quickestAnswer.map { $0 > parameters.aheadPause * 2 } ?? false
        let overdueAt = peers[place].inflight.oldestSentAt + (isDistant ? .zero : parameters.syncPatience)
        let due = max(overdueAt, peers[place].entriesSentAt + parameters.aheadPause)
        guard now >= due else {
            peers[place].sendAheadAt = due
            return
        }
        let last = tail.lastIndex(from: next, through: newest, maxBytes: parameters.maxBatchBytes)
        let bytes = tail.byteCount(from: next, through: last) + Self.bytesPerBatch
        sendBatch(place, tail.slice(from: next, through: last), bytes: bytes, into: &effects)
        if last < newest { peers[place].sendAheadAt = now + parameters.aheadPause }
    }

    /// The reply of a follower whose slow disk has not stored the term yet. Nil if the real reply will not be long.
    var provisionalResult: AppendEntriesReply.Result? {
        guard !isTermDurable, repliesProvisionally, now >= durability.oldestIssuedAt + parameters.syncPatience else { return nil }
        return .provisional(next: min(durableIndex, following.verified).next)
    }

    /// Such a reply confirms nothing and acknowledges nothing. It only ends the search for where the logs agree.
    mutating func replicateProvisionally(_ place: Int, from next: Index, into effects: inout Effects) {
        guard peers[place].mode == .probe, next > log.baseIndex else { return }
        peers[place].replicate()
        peers[place].next = max(peers[place].next, next)
        effects.note(.replicating(peers[place].id, next: peers[place].next))
    }

    /// The others have committed entries without this member, and its disk has finished nothing for `stallPatience`. While the leader
    /// reports a stall, no member is better than this one.
    public var cannotStore: Bool {
        guard role != .leader, durableIndex < knownCommit, let since = durability.waitingSince else { return false }
        return now - max(since, following.stallHeardAt) >= parameters.stallPatience
    }

    /// Neither this leader's disk nor a quorum of others finishes a write.
    var leadsStall: Bool { commitIndex < log.lastIndex && isDiskHung && now - leading.committedAt >= parameters.diskPatience }
}
