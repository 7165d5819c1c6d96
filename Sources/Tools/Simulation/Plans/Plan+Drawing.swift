import Base
import Consensus
import Node
import Replica
import Storage

/// Which faults a storm has, and how often.
struct FaultMix {
    var kinds: [(value: Fault.Kind, weight: Int)]
    /// Half of the faults wait for a member in one of these standings.
    var aims: [Coverage.Standing] = []
    var meanPauseMs: Int

    /// Every fault of the groups. Those that cost a member for good are rare, since a cluster can bear only a few.
    init(of groups: FaultGroups) {
        kinds = Fault.Kind.allCases.filter { groups.contains($0.group) }.map { ($0, $0.usualWeight) }
        meanPauseMs = groups == .all ? 550 : 800
    }
}

extension Plan {
    /// A shorter storm has the same faults, as far as it goes.
    mutating func drawFaults(_ mix: FaultMix) {
        faults = []
        guard !mix.kinds.isEmpty else { return }
        var dice = SplitMix64(seed: Stream.faults.seed(of: seed))
        var at = Interval.milliseconds(500)
        while at < storm {
            let kind = dice.pick(weighted: mix.kinds)
            let aim = mix.aims.isEmpty || dice.oneIn(2) ? nil : dice.pick(mix.aims)
            faults.append(PlannedFault(at: at, fault: .drawn(kind, aim: aim, seed: dice.next())))
            if let cause = aim?.causes.filter({ groups.contains($0.kind.group) }).randomly(&dice) {
                faults.append(PlannedFault(at: at, fault: .drawn(cause.kind, aim: cause.aim, seed: dice.next())))
            }
            at = at + dice.milliseconds(mix.meanPauseMs / 8...mix.meanPauseMs * 15 / 8)
        }
        if mix.kinds.contains(where: { $0.value == .setPriority }) { allowForPriorities() }
    }

    /// Bits that flip between members, and disks that fall seconds behind before their machines lose power.
    mutating func drawSickness() {
        var dice = SplitMix64(seed: Stream.faults.seed(of: seed, 3))
        for round in 0..<12 where members > 1 {
            let at = dice.milliseconds(1_000...110_000)
            let member = dice.number(1...members)
            add(.flipBit(Link(from: member, to: member % members + 1)), at: at)
            guard round < 3 else { continue }
            let lasting = dice.milliseconds(1_500...4_500)
            add(.slow(member, times: dice.number(500...2_500), lasting: lasting), at: at)
            if round == 0 { add(.snapshot(member, killed: nil), at: at + lasting / 8) }
            add(.crash(member, afterEffects: 0, power: round == 1 ? .everything : .someSectors, down: .milliseconds(300)), at: at + lasting)
        }
        copiesOnWrite = dice.oneIn(3)
    }

    /// Only if the storm lasts that long, and has the fault's group.
    mutating func add(_ fault: Fault, at: Interval) {
        guard at < storm, groups.contains(fault.kind.group) else { return }
        faults.insert(PlannedFault(at: at, fault: fault), at: faults.count { $0.at <= at })
    }

    /// A store that is often full, and leases that end in long entries.
    mutating func addQuotas() {
        quotas = 24 << 10...48 << 10
        replicaLimits.leasedKeysPerTurn = 1
    }

    /// The largest quota is 60% of it.
    mutating func limitMemory() {
        replicaLimits.memoryBytes = 80 << 10
        replicaLimits.snapshotPatience = .milliseconds(500)
        (replicaLimits.readerPatience, replicaLimits.recentHistory) = (.milliseconds(500), .seconds(1))
        replicaLimits.longestWritePause = .milliseconds(100)
    }

    /// Short waits and a longer calm, so that the preferred member leads before the run ends.
    mutating func allowForPriorities() {
        hasPriorities = true
        // Leadership may climb one priority at a time, and each election takes several syncs.
        calm = max(calm, .seconds(syncsTake == nil ? 12 : 24))
        parameters.priorityInterval = .seconds(1)
        parameters.longestProbation = .seconds(2)
        parameters.chosenTenure = .milliseconds(1_500)
        parameters.yieldPause = .seconds(3)
    }

    /// The machines are at several sites for good, with round trips of up to 150 ms between them.
    mutating func addSites() {
        hasSites = true
        calm = max(calm, .seconds(12))
        // The product's default.
        parameters.electionTimeout = Parameters().electionTimeout
        // What one round trip carries must be enough for the clients' rate, and for a snapshot within `liveness`.
        parameters.maxBatchBytes = 16 << 10
        parameters.maxInflightBytes = 64 << 10
        // Entries from the disk come in small pieces, and each takes a message.
        parameters.maxInflightMessages = Parameters().maxInflightMessages
        parameters.maxUncommittedBytes = 64 << 10
        parameters.maxWaitingReads = 64
        nodeLimits.pieceBytes = 32 << 10
        replicaLimits.snapshotBacklogBytes = 64 << 10
    }

    /// Every disk is slow for good, also in the calm.
    mutating func slowAllDisks(to sync: Interval) {
        syncsTake = sync
        calm = .seconds(16)
        storageLimits.maxFrameBytes = 8 << 10
        // Whoever comes later catches up in few syncs.
        parameters.maxBatchBytes = 16 << 10
        // What one sync carries must be enough for the clients' rate.
        parameters.maxInflightBytes = max(parameters.maxInflightBytes, 16 << 10)
        replicaLimits.proposeBytesPerTurn = 16 << 10
        workload.rate = 16
        workload.sidePace = 1
        workload.patience = .seconds(2) ... .seconds(4)
    }
}

extension Fault.Kind {
    fileprivate var usualWeight: Int {
        switch self {
        case .wipe: 1
        case .damage, .decay, .rot, .putBack, .foreignEntry: 3
        case .setWallClock, .syncFails, .writeFails, .setVoting, .setPriority, .losesLarge, .moveAddresses: 6
        case .replace, .drift, .leap, .full, .slow, .hang: 10
        case .loss, .delay, .duplicate, .reorder, .oneWay, .isolate, .flap, .breakClients, .flipBit, .pause: 12
        case .transfer, .snapshot, .powerLoss: 16
        case .addServer, .removeServer, .strikeChange, .fallBehind, .crash: 20
        case .partition, .breakConnection: 24
        }
    }
}

extension Coverage.Standing {
    /// Faults that soon put some member in this standing.
    fileprivate var causes: [(kind: Fault.Kind, aim: Coverage.Standing?)] {
        switch self {
        case .newLeader, .candidate: [(.isolate, .leader), (.crash, .leader), (.transfer, .follower)]
        case .preCandidate, .leaderless: [(.isolate, .leader), (.pause, .leader), (.isolate, .follower)]
        case .handingOver: [(.transfer, .follower)]
        case .down, .starting, .recovering: [(.crash, nil), (.powerLoss, nil)]
        case .repairing: [(.damage, nil), (.decay, nil)]
        case .paused: [(.pause, nil)]
        case .installing: [(.fallBehind, .follower)]
        case .snapshotting: [(.snapshot, nil)]
        case .behind: [(.slow, .follower), (.hang, .follower), (.isolate, .follower)]
        case .learner, .joining: [(.addServer, nil)]
        case .changingMembers: [(.addServer, nil), (.removeServer, nil), (.setVoting, nil)]
        case .diskFull: [(.full, nil)]
        case .leader, .follower, .longEntry, .compacting, .shortOfMemory: []
        }
    }
}
