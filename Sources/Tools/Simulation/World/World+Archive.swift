@_spi(Sabotage) import Archive
@_spi(Sabotage) import Base
import Consensus
import Keyspace
import Node
@_spi(Sabotage) import Replica

/// The archive that all members share, and what each of their processes knows of it.
final class SimulatedArchive {
    struct Process {
        var incarnation: UInt32
        var archiver: Archiver
        var times = AppliedTimes(capacity: 1_024)
    }

    struct Job {
        var member: Int
        var incarnation: UInt32
        var lane: Archiver.Lane
        var job: ArchiveJob
        var done: ArchiveJob.Done?
    }

    /// Members' wall clocks are ahead by up to this much.
    static let skewMs: UInt64 = 40
    /// A leader that is cut off takes up to two election timeouts to step down.
    static let unnoticedMs: UInt64 = 2_000

    let store = MemoryStore()
    var archive: Archive { Archive(store, cipher: nil) }
    var limits = ArchiveLimits()
    var dice: SplitMix64
    /// By a member's number.
    var processes: [Process?]
    /// What each member has on its disk, by its number.
    var retentions: [VoterRetentions]
    /// The number of the member whose retention is shorter than the others', and whether it has ever been the only voter.
    let oddMember: Int
    var hasOddMemberBeenAlone = false
    var jobs = Slab<Job>()
    var awayUntil: UInt64 = 0
    /// When any member first applied each entry.
    var appliedMs: [UInt64] = []
    /// When any member's log first reached each index.
    var appendedMs: [UInt64] = []
    var ticks = 0
    private(set) var hasWrongClocks = false
    /// The largest error of a wall clock whose times can be mistaken for true times of the run.
    private(set) var plausibleErrorMs: UInt64 = 0
    /// To a member, a leap of its monotonic clock looks like a pause during which its wall clock was set back by as much.
    private(set) var apparentSetBackMs: UInt64 = 0

    init(_ plan: Plan, members: Int) {
        dice = SplitMix64(seed: Stream.archive.seed(of: plan.seed))
        processes = Array(repeating: nil, count: members + 1)
        retentions = Array(repeating: VoterRetentions(), count: members + 1)
        oddMember = 1 + Int(plan.seed % UInt64(plan.members))
        limits.retention = .seconds([5, 20, 600][Int(dice.next(below: 3))])
        limits.segmentBytes = [2 << 10, 64 << 10][Int(dice.next(below: 2))]
        limits.replayCost = [128 << 10, 1 << 20][Int(dice.next(below: 2))]
        limits.shipPause = .milliseconds([100, 300][Int(dice.next(below: 2))])
        (limits.firstBackoff, limits.longestBackoff) = (.milliseconds(50), .milliseconds(300))
        limits.sabotage = plan.replicaLimits.sabotage
    }

    func limits(of member: Int) -> ArchiveLimits {
        var own = limits
        if member == oddMember { own.retention = .seconds(2) }
        return own
    }

    func noteWallError(_ ms: Int) {
        hasWrongClocks = hasWrongClocks || ms != 0
        if ms.magnitude < 300_000 { plausibleErrorMs = max(plausibleErrorMs, UInt64(ms.magnitude)) }
    }

    /// A member ignores steps of up to a second.
    func noteLeap(_ leap: Interval) {
        if leap > .seconds(1) { apparentSetBackMs = max(apparentSetBackMs, leap.milliseconds) }
    }
}

// What `ArchiveRunner` does around an `Archiver`, with a store that is slow, away, and takes uploads from the dead.
extension World {
    var archiveMs: UInt64 { 1_700_000_000_000 + now / 1_000_000 }

    func moment(of member: Machine) -> Archiver.Moment {
        let rightMs = archiveMs + UInt64(member.number) * 17 % SimulatedArchive.skewMs
        return Archiver.Moment(now: member.clock.instant(at: now), wallMs: UInt64(Int64(rightMs) + member.clock.wallError))
    }

    func tickArchive(_ shared: SimulatedArchive) {
        queue.add(.archiveTick, at: now + 100_000_000)
        if !isCalm, shared.dice.next(below: 200) == 0 { shared.awayUntil = now + shared.dice.next(below: 15_000_000_000) }
        for member in members {
            if isCalm { member.clock.wallError = 0 }
            advanceArchiver(of: member, shared)
        }
        shared.ticks += 1
        checkRememberedTimes(shared)
        if shared.ticks.isMultiple(of: shared.hasWrongClocks ? 40 : 150) { checkRestores(shared) }
    }

    /// After each turn.
    func noteForArchive(_ member: Machine, _ process: Machine.Process, _ shared: SimulatedArchive) {
        while shared.appliedMs.count < oracle.digests.count { shared.appliedMs.append(archiveMs) }
        if shared.processes[member.number]?.incarnation != member.incarnation {
            let archiver = Archiver(cluster: 1, limits: shared.limits(of: member.number))
            shared.processes[member.number] = .init(incarnation: member.incarnation, archiver: archiver)
            shared.retentions[member.number] = VoterRetentions(lines: shared.retentions[member.number].lines)
        }
        while shared.appendedMs.count < process.node.replica.logEnds.last.rawValue { shared.appendedMs.append(archiveMs) }
        let moment = moment(of: member)
        shared.processes[member.number].update { $0.times.note(process.node.replica, at: moment) }
    }

    private func advanceArchiver(
        of member: Machine, _ shared: SimulatedArchive,
        after change: (inout SimulatedArchive.Process, Machine.Process) -> Void = { _, _ in }
    ) {
        guard member.isUp, !member.isPaused, let process = member.process,
            shared.processes[member.number]?.incarnation == member.incarnation, var own = shared.processes[member.number].take()
        else { return }
        defer { shared.processes[member.number] = own }
        change(&own, process)
        // Nobody may wait for an answer when the run ends.
        guard now + 500_000_000 < (plan.storm + plan.calm).nanoseconds else { return }
        own.archiver.retain(for: shareRetention(of: member, process, shared))
        own.archiver.advance(process.node.replica, own.times, at: moment(of: member))
        process.node.replica.neededByArchive = own.archiver.neededEntry
        for event in exchange(&own.archiver.events, with: []) {
            note(member.number, "archive: \(event.text)")
            if case .lost(let error) = event { report("archive", member, "reports a loss, though nothing was lost: \(error)") }
        }
        for order in exchange(&own.archiver.orders, with: []) {
            switch order {
            case .ask(let lane, let body):
                ask(member, body, for: .archiver(lane), until: member.clock.instant(at: now) + .milliseconds(400))
            case .run(let lane, let job):
                let slowest: UInt64 = !isCalm && shared.dice.next(below: 20) == 0 ? 3_000_000_000 : 20_000_000
                let number = shared.jobs.add(.init(member: member.number, incarnation: member.incarnation, lane: lane, job: job))
                queue.add(.archiveJob, at: now + shared.dice.next(below: slowest), number: number)
            }
        }
    }

    /// Exchanges retentions with the member's peers, and returns the period that applies.
    private func shareRetention(of member: Machine, _ process: Machine.Process, _ shared: SimulatedArchive) -> Interval? {
        let retention = shared.limits(of: member.number).retention
        let configuration = process.node.replica.configuration
        let id = process.node.replica.id
        shared.retentions[member.number].note(process.node.peerArchives, in: configuration, own: id, retention: retention)
        var settings = ArchiveSettings()
        settings.retentionMs = retention.milliseconds
        settings.longestRetentionMs = shared.retentions[member.number].longestHeardMs
        process.node.announce(settings)
        if member.number == shared.oddMember, configuration.members.filter(\.isVoter).map(\.id) == [id] {
            shared.hasOddMemberBeenAlone = true
        }
        return shared.retentions[member.number].period
    }

    func give(_ answer: Answer, toArchiverOf member: Machine, _ lane: Archiver.Lane) {
        guard let archive else { return }
        advanceArchiver(of: member, archive) { own, process in
            // Only `SlowReader`s are held against the memory budget here.
            process.node.replica.releaseVersion(answer.id)
            own.archiver.answer(lane, with: answer.result, process.node.replica, own.times, at: moment(of: member))
        }
    }

    /// A job takes effect at one time, also if its member has died meanwhile, and its result arrives at a later one.
    func continueArchiveJob(_ number: Int, _ shared: SimulatedArchive) {
        var job = shared.jobs.take(number)
        let member = members[job.member - 1]
        if let done = job.done, !member.isPaused || member.incarnation != job.incarnation {
            guard member.incarnation == job.incarnation else { return }
            return advanceArchiver(of: member, shared) { own, _ in own.archiver.finish(job.lane, with: done, at: moment(of: member)) }
        }
        if job.done == nil {
            let isShaky = !isCalm && shared.dice.next(below: 30) == 0
            shared.store.callsUntilOutage = !isCalm && now < shared.awayUntil ? 0 : isShaky ? Int(shared.dice.next(below: 5)) : nil
            let removedBases = shared.store.removedBases
            job.done = job.job.run(on: shared.archive)
            shared.store.callsUntilOutage = nil
            if shared.store.removedBases > removedBases { checkRetention(by: member, shared) }
            if case .stored(let object) = job.done { checkStored(object, by: member, shared) }
        }
        queue.add(.archiveJob, at: now + 1_000_000 + shared.dice.next(below: 50_000_000), number: shared.jobs.add(job))
    }
}
