import Base
import Consensus
import Replica
import Storage

extension Plan {
    /// Draws the faults of the storm: somewhat more than one a second, of the groups that are wanted.
    mutating func drawFaults() {
        faults = []
        guard groups != .none else { return }
        var draw = Draw(members: members, dice: SplitMix64(seed: Stream.faults.seed(of: seed)))
        var life = LifeDraw(members: members, seed: seed)
        var at: UInt64 = 500_000_000
        var lifeAt = groups.contains(.membership) ? 500_000_000 + life.pause() : .max
        while min(at, lifeAt) < storm.nanoseconds {
            if lifeAt <= at {
                faults += life.faults().map { PlannedFault(at: Interval(nanoseconds: lifeAt), fault: $0) }
                draw.seats = life.seats
                lifeAt += life.pause()
                continue
            }
            if let fault = draw.fault(of: groups) {
                faults.append(PlannedFault(at: Interval(nanoseconds: at), fault: fault))
            }
            at += 100_000_000 + draw.dice.next(below: 1_200_000_000)
        }
    }
}

extension Plan {
    /// Disks that lie: all at once, early, while no member is lost for good; then single ones.
    mutating func drawDamage() {
        guard groups.contains(.disk) else { return }
        var dice = SplitMix64(seed: Stream.faults.seed(of: seed, 1))
        var at = Interval.zero
        for round in 0..<4 {
            at = at + .milliseconds(2_000 + dice.next(below: round < 2 ? 12_000 : 50_000))
            guard at < storm, let place = Fault.DamagePlace.allCases.randomly(&dice), let member = (1...members).randomly(&dice) else {
                return
            }
            let fault = round < 2 ? Fault.decay(down: .milliseconds(100)) : .damage(member, place, down: .milliseconds(100))
            faults.insert(PlannedFault(at: at, fault: fault), at: faults.count { $0.at <= at })
        }
    }

    /// Directories that are put back to older copies.
    mutating func drawOldCopies() {
        guard groups.contains(.disk) else { return }
        var dice = SplitMix64(seed: Stream.faults.seed(of: seed, 2))
        for _ in 0..<8 {
            guard let member = (1...members).randomly(&dice) else { return }
            let at = Interval.milliseconds(20_000 + dice.next(below: 100_000))
            let fault = Fault.putBack(member, lasting: .milliseconds(200 + dice.next(below: 1_800)))
            if at < storm { faults.insert(PlannedFault(at: at, fault: fault), at: faults.count { $0.at <= at }) }
        }
    }

    /// Bits that flip between members, and disks that fall seconds behind before their machines lose power.
    mutating func drawSickness() {
        var dice = SplitMix64(seed: Stream.faults.seed(of: seed, 3))
        func add(_ fault: Fault, at: Interval) {
            if at < storm, groups.contains(fault.kind.group) {
                faults.insert(PlannedFault(at: at, fault: fault), at: faults.count { $0.at <= at })
            }
        }
        for round in 0..<12 where members > 1 {
            let (at, member) = (Interval.milliseconds(1_000 + dice.next(below: 110_000)), 1 + Int(dice.next(below: UInt64(members))))
            add(.flipBit(Link(from: member, to: member % members + 1)), at: at)
            guard round < 3 else { continue }
            let lasting = Interval.milliseconds(1_500 + dice.next(below: 3_000))
            add(.slow(member, times: 500 + Int(dice.next(below: 2_000)), lasting: lasting), at: at)
            if round == 0 { add(.snapshot(member, killed: nil), at: at + lasting / 8) }
            add(.crash(member, afterEffects: 0, power: round == 1 ? .everything : .someSectors, down: .milliseconds(300)), at: at + lasting)
        }
        copiesOnWrite = seed % 3 == 1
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

    /// In one run of twelve every disk is slow for good: each sync takes up to a quarter of a second, also in the calm.
    mutating func drawDisks() {
        var dice = SplitMix64(seed: Stream.limits.seed(of: seed, 1))
        guard dice.next(below: 12) == 0 else { return }
        syncsTake = .milliseconds(50 + dice.next(below: 200))
        calm = .seconds(16)
        storageLimits.maxFrameBytes = 8 << 10
        // Whoever comes later catches up in few syncs.
        parameters.maxBatchBytes = 16 << 10
        workload.rate = 16
        workload.patience = .seconds(2) ... .seconds(4)
    }
}

/// One drawing of faults.
private struct Draw {
    private let members: Int
    var dice: SplitMix64
    /// Whom faults meet: who is in the cluster, as far as the plan can tell.
    var seats: [Int]
    /// The members whose disks may be lost for good: fewer than half, so that the others live on.
    let victims: [Int]

    init(members: Int, dice: SplitMix64) {
        self.members = members
        self.dice = dice
        var all = Array(1...members)
        seats = all
        for place in all.indices.dropLast() {
            all.swapAt(place, place + Int(self.dice.next(below: UInt64(all.count - place))))
        }
        victims = Array(all.prefix((members - 1) / 2))
    }

    mutating func fault(of groups: FaultGroups) -> Fault? {
        var choices: [FaultGroups] = []
        if groups.contains(.network), seats.count > 1 { choices += [.network, .network] }
        if groups.contains(.process) { choices.append(.process) }
        if groups.contains(.disk) { choices.append(.disk) }
        guard !choices.isEmpty else { return nil }
        switch choices[Int(dice.next(below: UInt64(choices.count)))] {
        case .network: return networkFault()
        case .process: return processFault()
        default: return diskFault()
        }
    }

    private mutating func member() -> Int { seats[Int(dice.next(below: UInt64(seats.count)))] }

    private mutating func link() -> Link {
        let from = Int(dice.next(below: UInt64(seats.count)))
        let to = (from + 1 + Int(dice.next(below: UInt64(seats.count - 1)))) % seats.count
        return Link(from: seats[from], to: seats[to])
    }

    private mutating func milliseconds(_ least: UInt64, _ most: UInt64) -> Interval {
        .milliseconds(least + dice.next(below: most - least + 1))
    }

    /// Mostly short, now and then long enough for everyone to notice.
    private mutating func span() -> Interval {
        dice.next(below: 10) == 0 ? milliseconds(2_000, 6_000) : milliseconds(50, 1_500)
    }

    private mutating func networkFault() -> Fault {
        switch dice.next(below: 12) {
        case 0: return .loss(link(), percent: 5 + Int(dice.next(below: 60)), lasting: span())
        case 1: return .delay(link(), upTo: milliseconds(1, 400), lasting: span())
        case 2: return .duplicate(link(), percent: 10 + Int(dice.next(below: 80)), lasting: span())
        case 3: return .reorder(link(), upTo: milliseconds(1, 200), lasting: span())
        case 4, 5:
            var side = MemberSet()
            for _ in 0..<1 + dice.next(below: UInt64(max(1, seats.count / 2))) { side.insert(member()) }
            return .partition(side: side, held: dice.next(below: 2) == 0, lasting: span())
        case 6: return .oneWay(link(), held: dice.next(below: 2) == 0, lasting: span())
        case 7: return .isolate(member(), held: dice.next(below: 2) == 0, lasting: span())
        case 8: return .flap(link(), period: milliseconds(20, 400), lasting: span())
        case 9, 10: return .breakConnection(link())
        default: return .breakClients(member())
        }
    }

    private mutating func processFault() -> Fault {
        switch dice.next(below: 12) {
        case 0...3:
            return .crash(member(), afterEffects: Int(dice.next(below: 8)), power: nil, down: milliseconds(50, 2_000))
        case 4...6: return .pause(member(), lasting: span())
        case 7, 8:
            let size = 1 + Int(dice.next(below: 100_000))
            return .drift(member(), millionths: dice.next(below: 2) == 0 ? size : -size, lasting: span())
        case 9, 10: return .leap(member(), milliseconds(10, 2_000))
        default: return .setWallClock(member(), milliseconds: Int(dice.next(below: 20_000_000)) - 10_000_000)
        }
    }

    private mutating func diskFault() -> Fault {
        switch dice.next(below: 40) {
        case 0..<12:
            let loss: Fault.PowerLoss = dice.next(below: 3) == 0 ? .everything : .someSectors
            return .crash(member(), afterEffects: Int(dice.next(below: 8)), power: loss, down: milliseconds(100, 2_000))
        case 12..<16: return .syncFails(member(), afterSyncs: Int(dice.next(below: 10)), down: milliseconds(300, 2_000))
        case 16..<19: return .writeFails(member(), afterWrites: Int(dice.next(below: 10)), down: milliseconds(300, 2_000))
        case 19..<26: return .full(member(), room: Int(dice.next(below: 30_000)), lasting: milliseconds(500, 6_000))
        case 26..<32: return .slow(member(), times: 5 + Int(dice.next(below: 200)), lasting: span())
        case 32..<38: return .hang(member(), lasting: span())
        case 38:
            guard let victim = victims.randomly(&dice) else { return .hang(member(), lasting: span()) }
            return .crash(victim, afterEffects: Int(dice.next(below: 8)), power: .atSomeByte, down: milliseconds(100, 2_000))
        default: return lastingDamage()
        }
    }

    private mutating func lastingDamage() -> Fault {
        guard let victim = victims.randomly(&dice), dice.next(below: 2) == 0 else {
            return .slow(member(), times: 20, lasting: span())
        }
        if dice.next(below: 3) == 0 { return .wipe(victim) }
        let place = Fault.DamagePlace.allCases[Int(dice.next(below: 3))]
        return .damage(victim, place, down: milliseconds(100, 1_000))
    }
}

extension RandomAccessCollection {
    func randomly(_ random: inout SplitMix64) -> Element? {
        isEmpty ? nil : self[index(startIndex, offsetBy: Int(random.next(below: UInt64(count))))]
    }
}
