import Base
import Consensus
import DequeModule
import LogFormat
import Node
import Replica
import Start
import Storage

/// A storm: clients, faults and checkers over one cluster, whose ids and first configuration are known beforehand.
final class World: Fleet {
    /// The one that the cluster starts with.
    let configuration: Configuration
    @exclusivity(unchecked) var clients: Clients
    @exclusivity(unchecked) var oracle: Oracle
    @exclusivity(unchecked) var history = History()
    @exclusivity(unchecked) var coverage = Coverage()
    @exclusivity(unchecked) var isCalm = false
    /// How many entries were committed when the calm began.
    var committedInStorm = 0
    /// When the latest entry was committed.
    var lastCommitAt: UInt64 = 0
    /// When the first write after that commit reached a member. An earlier time means that no write waits.
    var oldestWriteAt: UInt64 = 0
    /// By member: when `checkVerdicts` last found it frozen.
    var frozenAt: [Int: UInt64] = [:]
    /// Until then leases prove nothing: a clock has leapt.
    var leaptUntil: UInt64 = 0
    /// By how much clocks have leapt, all together.
    var leapt: UInt64 = 0
    /// Clients beside those of the history: who watch, who hold leases and locks, and who ask for the past.
    let watchClients: [WatchClient]
    let contenders: [Contender]
    var listeners = Slots<Listener>()
    var holders: [LeaseHolder]
    let queueClients: [QueueClient]
    var jobLedger: JobLedger
    var flood: Flood?
    var patient = Patient()
    var service: ServiceRecord?
    let archive: SimulatedArchive?
    var sideDice: SplitMix64
    /// The term of the last entry that was applied, and since when entries of it have been committed without a stop.
    var reign: (term: UInt64, since: UInt64) = (0, 0)
    /// When that entry was appended.
    var lastAppendedAt: UInt64 = 0
    /// When a leader last could not append, because of a full disk or a hand-over.
    @exclusivity(unchecked) var leaderBlockedAt: UInt64 = 0
    /// By number in the plan. Those that were `drawn` have their details once they begin.
    var faults: [Fault]
    /// Faults that wait for a member in some standing.
    @exclusivity(unchecked) var aims: [Aim] = []
    /// Faults that have begun and not ended, by number.
    var active: [Int] = []
    var flapping: [Int] = []
    var isFlapDown: [Bool] = []
    @exclusivity(unchecked) var isOver = false
    /// How often the end was put off, for word of the last commit to get round.
    @exclusivity(unchecked) var putOffs = 0
    /// What operators have set out to do, by number.
    var errands: [Errand] = []
    var operatorDice: SplitMix64
    /// What is still to be undone, or done, by number.
    var reliefs: [Relief?] = []
    /// Blows for the next leaders that change the configuration.
    var armedBlows: [Fault.Blow] = []
    /// Ends for the next snapshots that are sent to these members.
    var installationEnds: [(receiver: Int, end: Fault.InstallationEnd)] = []
    /// Whom clients ask: the members of the newest configuration that is committed.
    @exclusivity(unchecked) var directory: [Int]

    init(_ plan: Plan, sink: ((TraceLine) -> Void)?) {
        configuration = Configuration(
            members: (1...plan.members).map { .init(id: MemberID(UInt64($0)), name: "n\($0)", address: "h:\($0)") })
        let capacity = plan.capacity
        faults = plan.faults.map(\.fault)
        archive = plan.hasArchive ? SimulatedArchive(plan, members: capacity) : nil
        directory = Array(1...plan.members)
        clients = Clients(plan)
        sideDice = SplitMix64(seed: Stream.clients.seed(of: plan.seed, 2))
        watchClients = (0..<3).map { WatchClient(number: $0, plan) }
        contenders = (0..<4).map { Contender(number: $0, plan) }
        holders = [LeaseHolder(number: 0, &sideDice), LeaseHolder(number: 1, &sideDice)]
        queueClients = plan.workload.hasQueue ? (0..<5).map { QueueClient(number: $0, plan) } : []
        jobLedger = JobLedger(plan)
        oracle = Oracle(members: capacity, KnownConfiguration(index: 0, configuration))
        operatorDice = SplitMix64(seed: Stream.life.seed(of: plan.seed, 1))
        super.init(plan, seed: plan.seed, capacity: capacity, sink: sink)
        hasCertificates = true
        for number in 1...capacity { members.append(machine(number)) }
        if plan.hasSites { placeAtSites() }
    }

    private func machine(_ number: Int) -> Machine {
        var clocks = SplitMix64(seed: Stream.clocks.seed(of: plan.seed, number))
        var versions = SplitMix64(seed: Stream.life.seed(of: plan.seed, 100 + number))
        let clock = VirtualClock(own: clocks.next(below: 1 << 40), wallOffset: 1_700_000_000_000 + Int64(clocks.next(below: 2_000)))
        let listing = Founder(NamedAddress(name: "n\(number)", address: HostPort(host: "h", port: UInt16(number))))
        let member = Machine(number: number, at: listing, clock: clock, seed: plan.seed)
        (member.isNewcomer, member.life) = number > plan.members ? (true, .absent) : (false, .down)
        member.oldLevel = !member.isNewcomer && versions.oneIn(plan.oldLevel == .first ? 8 : 2) ? plan.oldLevel : nil
        return member
    }

    // MARK: Hooks

    override func settings(of member: Machine) -> StartSettings { flags(of: member) }
    override func adjust(_ limits: inout ReplicaLimits, _ parameters: inout Parameters, _: inout NodeLimits, for member: Machine) {
        draw(&limits, &parameters, for: member)
    }
    override func attempt(_ work: StartWork, on member: Machine) { carryOut(work, on: member) }
    override func review(_ verdict: StartVerdict, of member: Machine) {
        follow(verdict, of: member)
        if member.process == nil { takeAim(at: member) }
    }
    override func inspect(_ member: Machine, _ process: Machine.Process) { check(member, process) }
    override func finishTurn(of member: Machine, _ process: Machine.Process) {
        serveClients(of: member, process)
        takeAim(at: member)
    }
    override func stop(_ member: Machine, after failure: ReplicaFailure) { exit(member, failure) }
    override func give(_ answer: Answer?, to waiter: Waiter, of member: Machine) {
        if let answer { deliver(answer, to: waiter, of: member) } else { lose(waiter) }
    }
    override func didEnd(_ member: Machine) {
        member.last.role = .follower
        loseWatchers(of: member)
    }
    override func didStore(_ step: DiskStep, in lane: DiskOperation.Lane, on member: Machine) { follow(step, in: lane, on: member) }
    override func interceptPiece(on connection: Int, for receiver: Machine) -> Bool { breaksOff(connection: connection, receiver) }

    // MARK: Running

    func run() -> RunResult {
        for member in members where !member.isNewcomer {
            format(member)
            queue.add(.start, at: networkDice.next(below: 20_000_000), member: member.number, incarnation: 0)
        }
        for (number, planned) in plan.faults.enumerated() {
            queue.add(.faultBegins, at: planned.at.nanoseconds, number: number)
        }
        queue.add(.arrival, at: 1_000_000)
        if plan.workload.hasSideClients { beginSideWork() }
        for client in queueClients { later(.milliseconds(700)) { [unowned self] in act(client) } }
        if plan.hasFlood { beginFlood() }
        if plan.ailment != nil { queue.add(.ailment, at: Ailment.onset) }
        if let trial = plan.trial { begin(trial) }
        if plan.hasArchive { queue.add(.archiveTick, at: 0) }
        let calm = plan.storm.nanoseconds
        queue.add(.calm, at: calm)
        queue.add(.deadline, at: calm + plan.liveness.nanoseconds)
        queue.add(.lastOrders, at: calm + plan.calm.nanoseconds / 4 * 3)
        queue.add(.end, at: calm + plan.calm.nanoseconds)
        if plan.checksCopies {
            checkConversion()
            checkLiveCopy()
        }
        while !isOver, violation == nil, let event = queue.next() {
            now = event.at
            happen(event)
        }
        dismantle()
        statistics.virtualTime = Interval(nanoseconds: now)
        statistics.committed = oracle.committed.count
        finishHistory()
        hash.fold(now, 0xffff, oracle.lastDigest)
        let judgement = judgeHistory()
        return RunResult(
            violation: violation, traceHash: hash.value, statistics: statistics, history: history,
            linearizability: judgement, coverage: coverage)
    }

    /// Whether what the clients saw could have happened one operation at a time: judged at the end of every run, also of one
    /// that another checker has ended.
    private func judgeHistory() -> Linearizability {
        // The order of the log is one that must be possible; when it is, there is nothing to search for.
        let told = Linearizability.check(history.resolved, budget: 100_000)
        var judgement = told
        if !told.isProved {
            judgement = Linearizability.check(history, budget: 100_000)
            if !judgement.isProved, judgement.rejection == nil { judgement.rejection = told.rejection }
        }
        statistics.checked = judgement.operations
        statistics.undecided = judgement.undecided
        if let rejection = judgement.rejection {
            for line in rejection.lines { note(0, line) }
            report("linearizability", rejection.summary)
        }
        return judgement
    }

    private func happen(_ event: EventQueue.Event) {
        switch event.kind {
        case .letter, .action, .reconnect, .keepalive, .turn, .timer, .diskDone, .start, .work, .longEntry: dispatch(event)
        case .faultBegins: begin(fault: Int(event.number))
        case .faultEnds: end(fault: Int(event.number))
        case .flap: flap(fault: Int(event.number))
        case .errand: advance(errand: Int(event.number))
        case .relief: relieve(Int(event.number))
        case .arrival: clientArrives()
        case .request: requestArrives(Int(event.number))
        case .answer: answerArrives(Int(event.number))
        case .timeout: clientGivesUp(Int(event.number))
        case .bulk where flood != nil: continueFlood()
        case .watcher, .contender, .holder, .past, .bulk: actBeside(event)
        case .watchFlow: flow(to: watchClients[Int(event.number)])
        case .archiveTick: if let archive { tickArchive(archive) }
        case .archiveJob: if let archive { continueArchiveJob(Int(event.number), archive) }
        case .ailment: plan.ailment.map(follow)
        case .calm: beginCalm()
        case .lastOrders:
            clients.haveStopped = true
            admitsNewcomers = false
        case .deadline: demandLiveness()
        case .end: if !awaitsJobs() { demandAgreement() }
        }
    }
}
