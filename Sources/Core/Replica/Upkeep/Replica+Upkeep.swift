import Base
import Consensus
import Keyspace
import Storage

// The parts that `Upkeep` lets rest.
extension Replica {
    private static let longestRest = Interval.milliseconds(100)

    /// Takes the inputs that `Turn.concernsUpkeep` looks for.
    mutating func hearUpkeep(_ turn: inout Turn, into effects: inout ReplicaEffects) {
        upkeep.isDirty = true
        features.note(&turn.greetings)
        if let work = turn.snapshotWork.take() { snapshotter.finish(work, &core) }
        if exchange(&turn.wantsSnapshot, with: false) { snapshotter.request(core) }
        sender.settle(&turn.snapshotsSent, &scrubber, &core)
        for read in turn.snapshotReads {
            core.storage.readSnapshot(request: read.id, index: read.index, offset: read.offset, count: read.count)
            catchUp.noteDelivery(of: read.count, to: read.recipient, core)
        }
        turn.snapshotReads.clear()
        installer.take(&turn.snapshotChunks, room, &snapshotter, &core, into: &effects)
    }

    /// Before Raft's step.
    mutating func proposeUpkeep(into effects: inout ReplicaEffects) {
        scrubber.dropDamagedLog(&snapshotter, &core, into: &effects)
        features.raiseLevel(&core)
        if applier.longEntry == nil { features.proposeSettings(&core) }
        room.relieveDisks(&core)
        compactor.step(&core)
        memory.relieveVoters(&core)
        snapshotter.proposeMark(room, &core)
    }

    /// After entries were applied.
    mutating func stepUpkeep(_ turn: inout Turn, into effects: inout ReplicaEffects) {
        installer.dropIfOvertaken(&core, into: &effects)
        room.forgetUnfitSnapshot(core, into: &effects)
        if installer.incomingIndex == nil, applier.longEntry == nil || memory.hasRoomBesideLongEntry(core) {
            snapshotter.beginIfDue(room, scrubber, &core, into: &effects)
        }
        memory.follow(snapshotter, &core)
        snapshotter.step(scrubber, core, into: &effects)
        installer.step(core, into: &effects)
        for (call, fetch) in turn.fetches { lend(fetch, to: call, into: &effects) }
        turn.fetches.clear()
        scrubber.step(&diskReads, &snapshotter, &core)
    }

    /// At the end of a step in which they were awake.
    mutating func planUpkeep() {
        upkeep.deadline = upkeepDeadline
        upkeep.reviewAt = min(upkeep.deadline, core.now + Self.longestRest)
        if core.raft.role == .leader {
            for time in [features.checksSettingsAt, memory.compactsAt, room.relievesAt, snapshotter.writtenAt + core.limits.idlePause]
            where time > core.now {
                upkeep.reviewAt = min(upkeep.reviewAt, time)
            }
        }
        let isBusy =
            snapshotter.isBusy(core) || installer.incomingIndex != nil || scrubber.health.isDamaged || core.storage.isFull
            || room.isDiskFull(core) || core.now < room.snapshotRetryAt || !core.raft.isTermDurable || applier.longEntry != nil
        if isBusy { upkeep.isDirty = true }
    }

    private var upkeepDeadline: Instant {
        if installer.hasUndecodedPiece { return core.now }
        return min(features.deadline(core), compactor.deadline, installer.reloadAt, snapshotter.deadline(core), scrubber.deadline)
    }

    /// For the simulator: steps the parts that rested, and records it if they had work after all.
    mutating func auditUpkeep(_ turn: inout Turn, into effects: inout ReplicaEffects) {
        guard upkeep.isCurrent(core) else { return }
        let (snapshots, replies) = (snapshotter.snapshotNumber, effects.snapshotReplies.count)
        proposeUpkeep(into: &effects)
        stepUpkeep(&turn, into: &effects)
        let hadWork =
            !core.input.proposals.isEmpty || core.input.compactThrough != nil || snapshotter.snapshotNumber != snapshots
            || effects.snapshotWork != nil || effects.snapshotReplies.count != replies || upkeepDeadline < upkeep.deadline
        if hadWork { record.update { $0.hasSkippedWork = true } }
    }
}
