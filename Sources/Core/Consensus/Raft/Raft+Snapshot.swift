@_spi(Sabotage) import Base

/// Snapshots and the log that they make superfluous (dissertation chapter 5).
extension Raft {
    // MARK: A member's own snapshots

    /// "Once the snapshot is durable, the log entries that it covers can be discarded" (5.1): here it is remembered, for
    /// members that need it. The log stays until `compact`.
    mutating func tookSnapshot(_ point: SnapshotPoint) {
        precondition(point.index <= appliedIndex, "a snapshot of what is not applied")
        guard point.index > snapshotIndex else { return }
        precondition(log.term(at: point.index) == point.term, "a snapshot of another log")
        snapshot = point
    }

    /// Cuts the beginning off the log, up to and including `index`, as far as a durable snapshot covers it and the disk
    /// has it.
    mutating func compact(through index: Index, into effects: inout Effects) {
        guard let snapshot else { return }
        let through = min(index, min(snapshot.index, min(appliedIndex, durability.durableIndex)))
        guard through > log.baseIndex else { return }
        log.compact(through: through)
        tail.trim(through: through, keeping: -1)
        effects.compacted = through
        effects.note(.compacted(through: through))
    }

    /// How far the log may be cut without sending anybody a snapshot who could do without: what follows the one that is on its
    /// way to a member, or the last entry that a member has. Else one that catches up under writes never would: each snapshot
    /// would be outdated when it is there. Nil when nobody needs the log.
    ///
    /// - Parameter restart: how much longer than `absencePatience` a member may be silent.
    public func compactionLimit(allowing restart: Interval = .zero) -> Index? {
        var limit: Index?
        for peer in peers {
            if let last = lastEntry(of: peer, restart) { limit = min(limit ?? last, last) }
        }
        return limit
    }

    /// The same for one member.
    public func compactionLimit(for member: MemberID, allowing restart: Interval) -> Index? {
        peer(member).flatMap { lastEntry(of: peers[$0], restart) }
    }

    /// Nil unless this member leads the other.
    public func matchIndex(of member: MemberID) -> Index? { role == .leader ? peer(member).map { peers[$0].match } : nil }

    /// Nil for one that needs a snapshot in any case, and for one that has been silent for too long to wait for.
    private func lastEntry(of peer: Progress, _ restart: Interval) -> Index? {
        if peer.mode == .snapshot { return peer.transfer?.index }
        let last = peer.mode == .replicate ? peer.match : peer.next.previous
        guard peer.farewell == nil, last >= log.baseIndex, now <= peer.lastContact + parameters.absencePatience + restart
        else { return nil }
        return last
    }

    // MARK: A follower

    /// "If existing log entry has same index and term as the last entry in the snapshot, retain log entries following it;
    /// otherwise discard the entire log" (figure 5.3).
    mutating func install(_ installed: InstalledSnapshot, into effects: inout Effects) {
        let point = installed.point
        precondition(point.term <= installed.senderTerm && installed.senderTerm <= term, "a snapshot of a later term")
        if point.index > snapshotIndex { snapshot = point }
        // An older one than what is committed here: it was overtaken on its way (pitfall 20).
        guard point.index > commitIndex else { return }
        if log.term(at: point.index) != point.term {
            precondition(role != .leader, "a leader lacks what is committed")
            discardLog(for: point, into: &effects)
        }
        commitIndex = point.index
        appliedIndex = point.index
        effects.note(.installed(index: point.index, term: point.term))
        committed(into: &effects)
        // Committed, and so part of the log of every leader from the sender on; of an earlier leader's nothing is known.
        if installed.senderTerm == term, role == .follower {
            following.verified = max(following.verified, point.index)
            acknowledgeDurable(into: &effects)
        }
    }

    /// The log goes on behind the snapshot. Its configuration takes the place of all that the log had (pitfall 28).
    private mutating func discardLog(for point: SnapshotPoint, into effects: inout Effects) {
        log = LogShape(baseIndex: point.index, baseTerm: point.term)
        tail = EntryTail(firstIndex: point.index.next)
        adoptTime(point.timeMs)
        durability.restart(after: point.index)
        truncateFrom = nil
        restartAfter = point.index
        following.verified = min(following.verified, point.index)
        following.acknowledged = min(following.acknowledged, point.index)
        let discarded = configurations
        configurations = [point.configuration]
        effects.note(.configurationAdopted(index: point.configuration.index))
        if configuration[id] != nil {
            isRemoved = false
        } else if sabotage == .absenceMeansRemoval, discarded.contains(where: { $0.configuration[id] != nil }) {
            isRemoved = true
        }
        noteRemoval(after: [discarded[0]], into: &effects)
    }

    // MARK: A leader

    /// Whether a member needs what the log no longer has. If so it is sent a snapshot, unless it is silent or too many are
    /// on their way.
    mutating func servesWithSnapshot(_ place: Int, into effects: inout Effects) -> Bool {
        guard peers[place].next <= log.baseIndex else { return false }
        guard let snapshot, peers[place].mode != .snapshot else { return true }
        let under = peers.count { $0.mode == .snapshot }
        let isSilent = now - peers[place].lastContact > parameters.electionTimeout.upperBound
        guard under < parameters.maxSnapshotTransfers, !isSilent, now >= peers[place].nextSnapshot, !othersComeFirst(place) else {
            peers[place].probe()
            peers[place].isProbing = true
            return true
        }
        lastSnapshotSend = SnapshotToken(lastSnapshotSend.rawValue + 1)
        peers[place].sendSnapshot(lastSnapshotSend, index: snapshot.index)
        effects.snapshots.append(
            SnapshotSend(token: lastSnapshotSend, to: peers[place].id, term: term, index: snapshot.index))
        effects.note(.sendingSnapshot(to: peers[place].id, index: snapshot.index))
        return true
    }

    /// Whether somebody waits for a snapshot to whom fewer transfers failed: two members with full disks would keep all others from theirs.
    /// A learner that waits for the term's first commit does not count, since that commit may need this member.
    private func othersComeFirst(_ place: Int) -> Bool {
        peers.contains { other in
            let waits = other.next <= log.baseIndex && other.mode != .snapshot && now >= other.nextSnapshot
            let canBeServed = now - other.lastContact <= parameters.electionTimeout.upperBound && !awaitsFirstCommit(other.id)
            return waits && canBeServed && other.snapshotFailures < peers[place].snapshotFailures
        }
    }

    /// A transfer ended. What the other member then has is found out by a probe, as always.
    mutating func receive(_ sent: SnapshotSent, into effects: inout Effects) {
        guard role == .leader, let place = peers.firstIndex(where: { $0.transfer?.token == sent.token }) else { return }
        peers[place].transfer = nil
        guard peers[place].mode == .snapshot else { return }
        if let index = sent.installed, index >= log.baseIndex, index <= log.lastIndex {
            peers[place].snapshotFailures = 0
            peers[place].probe(from: index.next)
        } else {
            // Twice with the next heartbeat, and then later each time: its disk may be full for long.
            let doubled = parameters.heartbeatInterval.nanoseconds << UInt64(min(peers[place].snapshotFailures, 16))
            let pause = peers[place].snapshotFailures < 2 ? .zero : min(Interval(nanoseconds: doubled), parameters.longestSnapshotPause)
            peers[place].nextSnapshot = now + pause
            peers[place].snapshotFailures += 1
            peers[place].probe()
            peers[place].isProbing = true
        }
        effects.note(.probing(peers[place].id, next: peers[place].next))
    }
}
