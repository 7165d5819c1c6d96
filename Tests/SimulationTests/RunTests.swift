import Base
import Consensus
import Replica
@testable import Simulation
import Testing

@Suite("Simulated runs")
struct RunTests {
    private func run(_ plan: Plan) -> RunResult {
        var simulation = Simulation(plan)
        return simulation.run()
    }

    @Test("Without faults nearly every operation succeeds, and one leader is enough unless it is asked to go")
    func noFaults() {
        let result = run(Plan(seed: 1, groups: .none, storm: .seconds(10)))
        #expect(result.violation == nil)
        #expect(result.statistics.totalFaults == 0 && result.statistics.restarts == 0)
        #expect(result.statistics.operations > 200)
        #expect(result.statistics.succeeded > result.statistics.operations * 9 / 10)
    }

    @Test("A run does not end while its last commit is on its way to a distant site")
    func lateCommit() {
        #expect(run(Recipe(seed: 9_900_014_561).plan).violation == nil)
    }

    @Test("Where all disks are slow, leadership climbs to the highest priority within the calm")
    func slowClimb() {
        #expect(run(Recipe(seed: 9_940_001_611).plan).violation == nil)
    }

    @Test("A restarted member that follows a new leader starts no watch before a write that it has acknowledged")
    func watchAfterRestart() {
        #expect(run(Recipe(seed: 9_900_017_639).plan).violation == nil)
    }

    @Test("A restore to just before the first base is refused if a clock was set back over that time")
    func restoreBeforeFirstBase() {
        #expect(run(Recipe(seed: 9_920_000_993).plan).violation == nil)
    }

    @Test("A distant member replays a long log within the calm, which it cannot with one message in flight")
    func distantReplay() {
        func violation(seed: UInt64, isNarrow: Bool) -> Violation? {
            var plan = Plan(seed: seed, members: 3, groups: .none, storm: .seconds(30))
            plan.parameters.maxInflightMessages = 1
            plan.addSites()
            if isNarrow { plan.parameters.maxInflightMessages = 1 }
            plan.workload.rate = 80
            plan.replicaLimits.snapshotLogBytes = 1 << 40
            plan.faults = [PlannedFault(at: .seconds(1), fault: .isolate(3, held: false, lasting: .seconds(29)))]
            return run(plan).violation
        }
        let seed = (1...20 as ClosedRange<UInt64>).first { violation(seed: $0, isNarrow: true)?.checker == "liveness" }
        #expect(seed != nil && violation(seed: seed ?? 0, isNarrow: false) == nil)
    }

    @Test("Decay leaves a snapshot's head to the founders together, or whole to one member", arguments: [false, true])
    func decayedHead(isNewcomerDamaged: Bool) {
        var copies = SnapshotCopies(holders: [1, 2, 3], founders: 2, chunkBytes: 80)
        var flips = [SnapshotCopies.Flip(member: 1, offset: 200, isInHead: true), .init(member: 2, offset: 200, isInHead: true)]
        flips.append(.init(member: 3, offset: isNewcomerDamaged ? 0 : 1_000, isInHead: isNewcomerDamaged))
        let admitted = flips.map { copies.admit($0) }
        #expect(admitted == [true, true, !isNewcomerDamaged])
    }

    @Test("Storms of each group, and of all, break nothing", arguments: [FaultGroups.network, .process, .disk, .membership, .all])
    func storms(groups: FaultGroups) {
        for seed: UInt64 in 1...2 {
            let result = run(Plan(seed: seed, groups: groups, storm: .seconds(30)))
            #expect(result.violation == nil, "seed \(seed)")
            #expect(result.statistics.totalFaults > (groups == .membership ? 8 : 20))
        }
    }

    @Test("Storms cut the power of members whose store is ahead of their log, and corrupt messages")
    func sickness() {
        var total = Statistics()
        for seed: UInt64 in 1...100 where total.powerCutsAheadOfLog == 0 || total.corruptMessages == 0 {
            let result = run(Plan(seed: seed, storm: .seconds(60)))
            #expect(result.violation == nil, "seed \(seed)")
            total.add(result.statistics)
        }
        #expect(total.powerCutsAheadOfLog > 0 && total.corruptMessages > 0)
    }

    @Test("Clusters of 1, 3 and 7 members live through storms", arguments: [1, 3, 7])
    func sizes(members: Int) {
        for seed: UInt64 in 1...2 {
            let result = run(Plan(seed: seed, members: members, storm: .seconds(30)))
            #expect(result.violation == nil, "seed \(seed)")
        }
    }

    @Test("Members come and go, snapshots are sent and broken off, leadership is handed over, and nothing breaks")
    func life() {
        var statistics = Statistics()
        for seed: UInt64 in 1...2 {
            let result = run(Plan(seed: seed, groups: .membership, storm: .seconds(60)))
            #expect(result.violation == nil, "seed \(seed)")
            statistics.add(result.statistics)
        }
        #expect(statistics.configurations > 20 && statistics.snapshotsInstalled > 1)
        for kind in Fault.Kind.allCases where kind.group == .membership { #expect(statistics.count(of: kind) > 0, "\(kind)") }
    }

    @Test("A machine that is admitted after it was scaled away gets no vote, and can be removed again")
    func lateApplicant() {
        var wasAdmitted = false
        for seed: UInt64 in 1...60 where !wasAdmitted {
            var plan = Recipe(seed: seed, storm: .seconds(1)).plan
            plan.installations = [.automatic]
            var simulation = Simulation(plan) { if $0.text.hasPrefix("was admitted after it had stopped") { wasAdmitted = true } }
            #expect(simulation.run().violation == nil)
        }
        #expect(wasAdmitted, "no seed reaches this case")
    }

    @Test("Disasters reach both laws of the remedy")
    func lawsOfTheRemedy() {
        var total = Statistics()
        for seed: UInt64 in 1...30 where min(total.recoveries, total.rivalries, total.outsiders) == 0 {
            let installation = Installation(Plan(seed: seed, groups: .none), .recovered, sink: nil)
            installation.run()
            #expect(installation.violation == nil, "seed \(seed)")
            total.add(installation.statistics)
        }
        #expect(min(total.recoveries, total.rivalries, total.outsiders) > 0)
    }

    @Test("A member that outlives a rollback of the majority is held in that episode, not in the harmless one after it")
    func holdAfterRollback() {
        var holds = 0
        for seed: UInt64 in 1...12 {
            let installation = Installation(Plan(seed: seed, groups: .none), .mishandled) {
                if $0.text.hasPrefix("warns: this member is held: its cluster has gone on") { holds += 1 }
            }
            installation.release.script = { [unowned installation] in
                let release = installation.release
                return release.episodesLeft % 2 == 0 ? [] : installation.rollback(of: Array(release.pods.prefix(release.count / 2 + 1)))
            }
            installation.run()
            #expect(installation.violation == nil, "seed \(seed)")
        }
        #expect(holds > 0)
    }

    @Test("A member whose snapshot rots during its repair stops, and is repaired at its next start")
    func damageDuringRepair() {
        func times(of text: String, in plan: Plan) -> [Instant] {
            var times: [Instant] = []
            var simulation = Simulation(plan) { if $0.text.hasPrefix(text) { times.append($0.at) } }
            #expect(simulation.run().violation == nil, "seed \(plan.seed)")
            return times
        }
        var stops = 0
        // Not every seed's flips damage something that the start needs.
        for seed: UInt64 in 1...6 {
            var plan = Plan(seed: seed, members: 3, groups: .none, storm: .seconds(4))
            plan.faults = [
                PlannedFault(at: .seconds(1), fault: .snapshot(3, killed: nil)),
                PlannedFault(at: .seconds(2), fault: .damage(3, .lastBlocks, down: .milliseconds(500))),
            ]
            guard let repaired = times(of: "ends its repair", in: plan).first else { continue }
            plan.faults.append(PlannedFault(at: (repaired - Instant.zero) + .microseconds(50), fault: .rot(3, lasting: .seconds(1))))
            stops += times(of: "stops, since its disk was damaged again", in: plan).count
        }
        #expect(stops > 0)
    }

    @Test("An operator with a backlog removes no member so late in the calm that an election could not end in time")
    func removalsInTheCalm() {
        var plan = Plan(seed: 1, members: 7, groups: .none, storm: .seconds(2))
        plan.slowAllDisks(to: .milliseconds(400))
        let changes = (1...3).flatMap { [Fault.setVoting($0, false), .removeServer($0, stopped: true)] }
        plan.faults = changes.map { PlannedFault(at: .milliseconds(1_900), fault: $0) }
        plan.faults.insert(PlannedFault(at: .milliseconds(1_800), fault: .removeServer(nil, stopped: true)), at: 0)
        var lastAsked = Instant.zero
        var simulation = Simulation(plan) {
            if $0.text.hasPrefix("is asked to remove") || $0.text.hasPrefix("is asked to make") { lastAsked = $0.at }
        }
        #expect(simulation.run().violation == nil)
        #expect(lastAsked > .zero + plan.storm && lastAsked < .zero + plan.storm + .milliseconds(3_500))
    }

    @Test("A paused leader that was replaced gives the archive no outdated revision for a time")
    func pausedLeaderWithArchive() {
        for seed: UInt64 in 1...4 {
            var plan = Plan(seed: seed, members: 3, groups: .none, storm: .seconds(30))
            plan.hasArchive = true
            plan.faults = (0..<12).map {
                PlannedFault(at: .seconds(UInt64(2 + 2 * $0)), fault: .pause($0 % 3 + 1, lasting: .milliseconds(900)))
            }
            let result = run(plan)
            #expect(result.violation == nil && result.statistics.elections > 2, "seed \(seed)")
        }
    }

    @Test("Appends that are asked for again and again are there once, also when members come and go")
    func appends() {
        var recipe = Recipe(seed: 2, storm: .seconds(8))
        recipe.isOfAppends = true
        let result = run(recipe.plan)
        #expect(result.violation == nil)
        #expect(result.statistics.appends > 1_000 && result.statistics.retries > 100)
    }

    /// "A partitioned server's term grows without bound" unless it asks before it campaigns (9.6).
    @Test("A minority that is cut off for an hour does not raise its term, and comes back without an election", arguments: [1, 2])
    func hourApart(lost: Int) {
        var plan = Plan(seed: 7, groups: .none, storm: .seconds(3_600))
        plan.workload.rate = 2
        plan.workload.transferEvery = 0
        let side = MemberSet(Array(1...lost))
        plan.faults = [
            PlannedFault(at: .seconds(5), fault: .partition(side: side, held: false, lasting: .seconds(3_595)))
        ]
        let result = run(plan)
        #expect(result.violation == nil)
        // One election at the start, and one when it was the leader that was cut off.
        #expect(result.statistics.elections <= 2 && result.statistics.highestTerm <= 2)
    }

    @Test("A seed gives the same run again, and another seed another")
    func deterministic() {
        let hashes = [3, 3, 4].map { run(Plan(seed: $0, storm: .seconds(20))).traceHash }
        #expect(hashes[0] == hashes[1] && hashes[1] != hashes[2])
    }

    @Test("Whoever listens changes nothing")
    func watching() {
        let plan = Plan(seed: 5, storm: .seconds(10))
        var lines = 0
        var watched = Simulation(plan, trace: { _ in lines += 1 })
        #expect(watched.run().traceHash == run(plan).traceHash)
        #expect(lines > 1_000)
    }
}
