@_spi(Sabotage) import Base

/// The log's end, the disk behind it, and what becomes of it when the disk reports.
extension Raft {
    /// Everything up to `token` is on disk: votes for itself, acknowledgements and commits can go on.
    mutating func completeWrites(through token: WriteToken, into effects: inout Effects) {
        let before = durability.durableIndex
        let wasTermDurable = isTermDurable
        durability.complete(through: token, now: now)
        if durability.durableIndex > before { effects.noteRoutine(.durable(through: durability.durableIndex)) }
        if !wasTermDurable, isTermDurable { hardStateBecameDurable(into: &effects) }
        // A leader's own copy counts from `durability` when it next looks for what is committed.
        if role == .follower { acknowledgeDurable(into: &effects) }
    }

    /// What an entry that is proposed now says of the time.
    mutating func entryTime() -> UInt64 {
        if sabotage == .logByWallClock { clock.advance(to: wallMs, at: now) }
        return clock.read(at: now, wallMs: wallMs)
    }

    /// The log now ends with another member's entry or snapshot. The time of an entry that was discarded for it must not survive:
    /// it would make the log's time jump when this member leads.
    mutating func adoptTime(_ timeMs: UInt64) {
        if sabotage == .discardedTimeKept { return clock.advance(to: timeMs, at: now) }
        clock = LogClock(timeMs, now: now)
    }

    /// Adds an entry to the end of the log.
    mutating func append(_ entry: consuming Entry) {
        log.append(term: entry.term)
        tail.append(entry)
    }

    /// Forgets the entries from `index` on, which conflict with the leader's (3.5), and the configurations among
    /// them (4.1).
    mutating func truncate(from index: Index, into effects: inout Effects) {
        guard index > commitIndex else {
            return broke(BrokenLaw(law: "a committed entry would be lost: the cluster's log forked"))
        }
        log.truncate(from: index)
        tail.truncate(from: index)
        if durability.truncate(from: index, forgetful: sabotage == .lateCompletion) { truncateFrom = min(truncateFrom ?? index, index) }
        effects.note(.truncated(from: index))
        rollBackConfigurations(from: index, into: &effects)
    }

    /// A leader whose disk does not finish what it was told, and whose followers' disks do, hands over, and steps down when
    /// nobody takes over: heartbeats would go on and hide it from everybody, and no write would get on (hashicorp/raft 503).
    ///
    /// That gains nothing unless a quorum of the others can store a vote. So it first gives all of them an entry to write, one at a time:
    /// a disk that several members share may stand still for seconds, and where every sync is slow the others' answers are, too.
    /// There the next trial comes later, as writes wait for it.
    mutating func checkDisk(into effects: inout Effects) {
        if let trial = leading.diskTrial, trial.took == nil, othersHaveStored(trial.index) || trial.index <= commitIndex {
            leading.diskTrial.update { $0.took = now - trial.begun }
        }
        guard let since = durability.waitingSince, now - since >= parameters.diskPatience, leading.transfer == nil,
            !peers.isEmpty, sabotage != .hungDiskLeads
        else { return }
        let grace = min(leading.diskTrial?.took ?? .zero, parameters.longestDiskGrace)
        if let trial = leading.diskTrial, trial.took == nil || trial.index > durability.durableIndex {
            guard let took = trial.took, othersHaveStored(trial.index) else { return }
            guard now - trial.begun >= took + grace, now - since >= parameters.diskPatience + grace + grace else { return }
            effects.note(.diskHangs)
            if !handsOver(to: heir, into: &effects) { stepDown(.diskHangs, into: &effects) }
        } else if now - since >= parameters.diskPatience + grace {
            append(Entry(term: term, index: log.lastIndex.next, kind: .noOperation, timeMs: entryTime(), data: Bytes()))
            leading.diskTrial = Leading.DiskTrial(index: log.lastIndex, begun: now)
            effects.noteRoutine(.appended(first: log.lastIndex, last: log.lastIndex))
        }
    }

    /// Whether the other voters that answer, and have this entry on disk, could elect one of themselves. A disk that has stalled since
    /// then cannot store a vote.
    private func othersHaveStored(_ index: Index) -> Bool {
        let able = peers.count {
            let answers = now - $0.lastContact <= parameters.electionTimeout.upperBound
            let hasStored = $0.match >= index && !hasStalledDisk($0.id, at: now)
            return electorate.includes($0.id) && answers && hasStored
        }
        return able >= (sabotage == .stepsDownInVain ? 1 : electorate.quorum)
    }

    /// Whether the disk has finished no write of the log for `diskPatience`.
    public var isDiskHung: Bool { durability.waitingSince.map { now - $0 >= parameters.diskPatience } ?? false }

    /// Hands this step's changes to the disk, as one write.
    mutating func issueWrite(into effects: inout Effects) {
        let first = durability.writtenIndex.next
        guard hardStateChanged || truncateFrom != nil || restartAfter != nil || first <= log.lastIndex
        else { return }
        let entries = tail.slice(from: first, through: log.lastIndex)
        let token = durability.issue(last: log.lastIndex, hasHardState: hardStateChanged, now: now)
        effects.write = Write(
            token: token, hardState: hardStateChanged ? hardState : nil, truncateFrom: truncateFrom,
            restartAfter: restartAfter, entries: entries)
        hardStateChanged = false
        truncateFrom = nil
        restartAfter = nil
    }
}
