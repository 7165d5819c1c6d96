@_spi(Sabotage) public import Base

/// What the majority of a new configuration must have done since the change was asked for.
public struct QuorumCheck: Sendable {
    /// They must have answered after this instant.
    public var asked: Instant
    /// They must have this entry on disk.
    public var trial: Index

    public init(asked: Instant = .zero, trial: Index = 0) { (self.asked, self.trial) = (asked, trial) }
}

/// Configurations as log entries (dissertation chapter 4): one server at a time, in force from the moment they are
/// appended, undone when they are cut off.
extension Raft {
    /// Proposes a change of members.
    mutating func change(to configuration: Configuration, check: QuorumCheck?, into effects: inout Effects) -> MembershipOutcome {
        if let refusal = proposalRefusal ?? changeRefusal(configuration, check: check) { return .refused(refusal) }
        return .accepted(term: term, index: append(configuration, into: &effects))
    }

    mutating func append(_ configuration: Configuration, into effects: inout Effects) -> Index {
        let entry = Entry(
            term: term, index: log.lastIndex.next, kind: .configuration, timeMs: entryTime(),
            data: configuration.encode())
        append(entry)
        effects.noteRoutine(.appended(first: entry.index, last: entry.index))
        adopt(configuration, at: entry.index, into: &effects)
        return entry.index
    }

    func changeRefusal(_ new: Configuration, check: QuorumCheck? = QuorumCheck()) -> Refusal? {
        // "A leader may not append a new configuration entry until it has committed an entry from its current term"
        // (Ongaro's correction to chapter 4, raft-dev, July 2015), and none while another is not committed (4.1).
        if commitIndex < leading.termStart, sabotage != .changeBeforeOwnCommit { return .changeInProgress }
        if configurationIndex > commitIndex, sabotage != .changesOverlap { return .changeInProgress }
        // "Single-server changes": any majority of the old voters and any of the new ones overlap (4.1).
        let old = electorate.voters
        let changed = new.voters.count { !old.contains($0) } + old.count { !new.voters.contains($0) }
        if changed > 1 && sabotage != .newcomerInheritsVote || new.voters.isEmpty { return .notOneByOne }
        guard changed > 0, let check, sabotage != .changeWithoutQuorum else { return nil }
        return quorumRefusal(new, check)
    }

    /// The new configuration holds at once, and commits its own entry (4.1). If its majority cannot write that entry, the cluster
    /// is lost, and no later change can mend it (etcd: `--strict-reconfig-check`).
    private func quorumRefusal(_ new: Configuration, _ check: QuorumCheck) -> Refusal? {
        let silent = new.voters.filter { $0 != id && !isHeard($0, since: check.asked) }
        guard new.voters.count - silent.count >= new.quorum else { return .quorumSilent(silent) }
        if sabotage == .changeWithoutTrial { return nil }
        // A member answers heartbeats without its disk, and a full disk takes the trial entry but no command. Full disks still count
        // where they stop all writes already: a change of members is the way out.
        let behind = new.voters.filter { voter in
            let (written, isFull) = peer(voter).map { (peers[$0].match, peers[$0].isDiskFull) } ?? (durability.durableIndex, isDiskFull)
            return !silent.contains(voter) && (written < check.trial || isFull && !hasFullQuorum && !isDiskFull)
        }
        return new.voters.count - silent.count - behind.count >= new.quorum ? nil : .quorumBehind(behind)
    }

    /// Whether a member has answered this leader since then, and lately, and has what it acknowledged.
    private func isHeard(_ member: MemberID, since asked: Instant) -> Bool {
        guard let place = peer(member), peers[place].hasAnswered, peers[place].loss?.isMended ?? true else { return false }
        return peers[place].lastContact > asked && now - peers[place].lastContact <= parameters.electionTimeout.upperBound
    }

    /// "The new configuration takes effect on each server as soon as it is added to that server's log" (4.1).
    mutating func adopt(_ configuration: Configuration, at index: Index, into effects: inout Effects) {
        notePriorities(changingTo: configuration)
        configurations.append(PlacedConfiguration(index: index, configuration: configuration))
        effects.note(.configurationAdopted(index: index))
        if configuration[id] != nil { isRemoved = false }
        if role == .leader { adjustPeers() }
    }

    /// The configuration that held when the entry at `index`, which is committed, was the last; nil when it is not known
    /// any more.
    public func configuration(asOf index: Index) -> PlacedConfiguration? {
        if sabotage == .staleConfigurationInSnapshot, let snapshot { return snapshot.configuration }
        return configurations.last { $0.index <= index }
    }

    /// "A server must fall back to a previous configuration if its log is truncated" (4.1).
    mutating func rollBackConfigurations(from index: Index, into effects: inout Effects) {
        guard configurationIndex >= index, sabotage != .configurationNotRolledBack else { return }
        configurations.removeAll { $0.index >= index }
        precondition(!configurations.isEmpty, "the configuration that held at the commit index is lost")
        effects.note(.configurationRolledBack(to: configurationIndex))
        noteRemoval(after: [], into: &effects)
    }

    /// Nothing before the newest committed configuration can come back. A leader tells its followers at once that
    /// one was committed, those it removes are not left waiting for the next heartbeat.
    mutating func settleConfigurations(into effects: inout Effects) {
        while configurations.count > 1, configurations[1].index <= commitIndex {
            let replaced = configurations.removeFirst()
            for place in peers.indices { peers[place].owesHeartbeat = true }
            noteRemoval(after: [replaced], into: &effects)
        }
    }

    /// Whether the committed configuration proves this member's removal. `earlier` must all be committed too.
    ///
    /// Absence alone proves nothing: the entry that added this member may never have been committed, and a snapshot may come from a member
    /// that joined later and does not know the first configuration. Operators erase the data of a removed member.
    func isRemovalCommitted(after earlier: [PlacedConfiguration]) -> Bool {
        guard configurations.allSatisfy({ $0.configuration[id] == nil }) else { return false }
        // The list of removed members is bounded, and the first release kept none.
        return hasRemoved(id) || earlier.contains { $0.index < configurations[0].index && $0.configuration[id] != nil }
    }

    mutating func noteRemoval(after earlier: [PlacedConfiguration], into effects: inout Effects) {
        guard !isRemoved, isRemovalCommitted(after: earlier) else { return }
        isRemoved = true
        effects.note(.removed(at: configurations[0].index))
    }

    /// Whether a committed configuration has taken a member out for good.
    public func hasRemoved(_ member: MemberID) -> Bool { configurations[0].configuration.removed.contains(member) }

    /// Another member says so of this one, which may have missed it.
    mutating func learnRemoval(at index: Index, into effects: inout Effects) {
        guard role != .leader, !isRemoved else { return }
        isRemoved = true
        effects.note(.removed(at: index))
    }

    /// A leader keeps track of the other members of its configuration, learners included (4.2.1), and for a while of
    /// those that the newest one removes.
    mutating func adjustPeers() {
        var adjusted: [Progress] = []
        for member in configuration.members where member.id != id {
            var progress =
                peer(member.id).map { peers[$0] } ?? Progress(id: member.id, next: log.lastIndex.next, now: now)
            progress.farewell = nil
            progress.priority = member.priority
            if member.standing != .joining {
                progress.catchUp = nil
            } else if progress.catchUp == nil {
                progress.catchUp = Progress.CatchUp(target: log.lastIndex, started: now)
            }
            adjusted.append(progress)
        }
        peers = adjusted + progressOfDeparting()
    }

    /// "A leader that is removed from the configuration steps down once the Cnew entry is committed"; until then it
    /// leads a majority that it does not count itself in (4.2.2). It hands over first (3.10): nobody has to wait for an
    /// election timeout, and whoever asked for the change is answered by the leader that was asked.
    ///
    /// This runs before the turn's requests, because another change or transfer would extend its time in office.
    mutating func retireIfRemoved(into effects: inout Effects) {
        guard role == .leader, !electorate.includesSelf, configurationIndex <= commitIndex, sabotage != .removedLeaderStays else { return }
        _ = handsOver(to: heir, into: &effects)
        if leading.transfer == nil { stepDown(.removed, into: &effects) }
    }
}

extension Entry {
    /// The configuration that this entry holds; nil for other kinds, and for one that cannot be read.
    public var configuration: Configuration? {
        guard kind == .configuration else { return nil }
        do { return try Configuration(decoding: data) } catch { return nil }
    }
}
