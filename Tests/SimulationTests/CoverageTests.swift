import Base
import Consensus
import Replica
import Testing

@testable import Simulation

@Suite("Which fault met whom")
struct CoverageTests {
    private func run(_ faults: [PlannedFault]) -> Coverage {
        var plan = Plan(seed: 3, groups: FaultGroups.none, storm: .seconds(5))
        plan.faults = faults
        var simulation = Simulation(plan)
        return simulation.run().coverage
    }

    private func total(_ coverage: Coverage, _ kind: Fault.Kind) -> Int {
        Coverage.Standing.allCases.reduce(0) { $0 + coverage.count(of: kind, meeting: $1) }
    }

    @Test("A fault counts for each member that it meets, as that member stands")
    func standings() {
        let pauses = (1...5).map { PlannedFault(at: .seconds(2), fault: .pause($0, lasting: .seconds(1))) }
        let second = PlannedFault(at: .milliseconds(2_500), fault: .breakClients(1))
        let coverage = run(pauses + [second])
        #expect(total(coverage, .pause) == 5)
        #expect(coverage.count(of: .pause, meeting: .leader) == 1)
        #expect(coverage.count(of: .breakClients, meeting: .paused) == 1)
        #expect(total(coverage, .crash) == 0)
    }

    @Test("Of a link both ends are met, of a partition one side, and who is down is met as such")
    func ends() {
        let coverage = run([
            PlannedFault(at: .seconds(1), fault: .crash(2, afterEffects: 0, power: nil, down: .seconds(2))),
            PlannedFault(at: .seconds(2), fault: .loss(Link(from: 2, to: 3), percent: 10, lasting: .seconds(1))),
            PlannedFault(at: .seconds(2), fault: .partition(side: MemberSet([2]), held: false, lasting: .seconds(1))),
        ])
        #expect(total(coverage, .loss) == 2 && coverage.count(of: .loss, meeting: .down) == 1)
        #expect(total(coverage, .partition) == 1 && coverage.count(of: .partition, meeting: .down) == 1)
    }

    @Test("Aimed faults of every kind reach a member in every standing", arguments: Coverage.Standing.allCases)
    func pairs(standing: Coverage.Standing) {
        var coverage = Coverage()
        var missing: [Fault.Kind] { coverage.gaps.filter { $0.standing == standing }.map(\.fault) }
        for seed: UInt64 in 1...200 where !missing.isEmpty {
            var plan = Plan(.storm, seed: seed, members: 3, storm: .seconds(8), aim: standing)
            var mix = FaultMix(of: .all)
            mix.kinds = missing.map { ($0, 1) }
            mix.aims = [standing]
            mix.meanPauseMs = 300
            plan.drawFaults(mix)
            var simulation = Simulation(plan)
            let result = simulation.run()
            #expect(result.violation == nil, "seed \(seed)")
            coverage.add(result.coverage)
        }
        #expect(missing == [])
    }

    @Test("A fault that needs a process never meets a member that is down, and all other pairs can occur")
    func impossiblePairs() {
        let all = Fault.Kind.allCases.count * Coverage.Standing.allCases.count
        let kinds = Fault.Kind.allCases.filter { !Coverage.canOccur($0, meeting: .down) }
        #expect(
            kinds == [
                .breakClients, .foreignEntry, .crash, .powerLoss, .pause, .drift, .leap, .setWallClock, .syncFails, .writeFails, .full,
                .slow,
                .hang, .wipe, .putBack, .damage, .replace, .snapshot, .fallBehind, .rot,
            ])
        #expect(Coverage().gaps.count == all - kinds.count)
    }

    @Test("Seeds draw their features independently: every pair occurs, on and off")
    func features() {
        var seen = Set<[Int]>()
        var count = 0
        for seed: UInt64 in 1...3_000 {
            let plan = Plan(.storm, seed: seed)
            let features = [
                plan.hasArchive, plan.hasLittleMemory, plan.mixesTimeouts, plan.copiesOnWrite, plan.syncsTake != nil, plan.oldLevel != nil,
                plan.parameters.savesWakeups, plan.replicaLimits.installBytes == 4 << 10, plan.parameters.maxUnappliedBytes == 1 << 10,
                plan.members == 1, plan.faults.contains { $0.fault.kind == .hang }, plan.hasPriorities,
                plan.faults.contains { $0.fault.kind == .losesLarge }, plan.faults.contains { $0.fault.kind == .moveAddresses },
            ].enumerated().map { 2 * $0 + ($1 ? 1 : 0) }
            count = features.count
            for first in features { for second in features where first < second { seen.insert([first, second]) } }
        }
        #expect(seen.count == 2 * count * (count - 1))
    }

    @Test("What several runs met adds up")
    func sum() {
        var coverage = Coverage()
        for seed: UInt64 in 1...3 {
            var simulation = Simulation(Plan(seed: seed, storm: .seconds(20)))
            let result = simulation.run()
            let before = total(coverage, .partition)
            coverage.add(result.coverage)
            #expect(total(coverage, .partition) == before + total(result.coverage, .partition))
        }
        #expect(Fault.Kind.allCases.count { total(coverage, $0) > 0 } > 15)
    }
}
