@_spi(Sabotage) import Base
import Consensus
import Replica
import Storage
import Testing

@_spi(Sabotage) @testable import Simulation

@Suite("Sick members, compared with dead and healthy ones")
struct LawTests {
    private func violation(_ plan: Plan) -> Violation? {
        var simulation = Simulation(plan)
        return simulation.run().violation
    }

    @Test(
        "Each law finds its fault, and holds without it",
        arguments: [
            (Sabotage.stepsDownInVain, "does better sick than well"), (.laggardSlowsWriters, "hurts more than if it were dead"),
            (.laggardStaysReady, "says that it is ready"),
        ])
    func laws(bug: Sabotage, complaint: String) throws {
        let plans = (1...20).lazy.map { Plan(seed: $0, sabotage: bug) }
        var plan = try #require(plans.first { violation($0)?.what.contains(complaint) == true })
        plan.uproot()
        #expect(violation(plan) == nil)
    }

    @Test("A leader that cannot commit proposes no compactions one after the other for a follower that is short of memory")
    func compactionsWithoutQuorum() {
        for seed: UInt64 in 1...4 {
            var plan = Plan(seed: seed, members: 3, groups: .none)
            plan.addTrial([nil, .dead, .hungDiskAndShortOfMemory])
            #expect(violation(plan) == nil, "seed \(seed)")
        }
    }

    @Test("A leader with a hung disk stays if the quorum that could replace it has a disk that has stalled since its trial")
    func stalledSinceTrial() { #expect(violation(Plan(.laws, seed: 741_002_249)) == nil) }

    @Test("Half of the service is the least that passes, and only at the members that are compared")
    func shortfall() {
        var (good, poor) = (ServiceRecord.Period(members: 2), ServiceRecord.Period(members: 2))
        good.answers = [[16, 16, 16], [16, 16, 16]]
        poor.answers = [[7, 16, 16], [16, 16, 6]]
        #expect(poor.shortfall(from: good, at: [0]) == nil)
        #expect(poor.shortfall(from: good, at: [0, 1]) == "member 1 answers 6 writes instead of 16")
        #expect(poor.shortfall(from: good, at: [1], of: [.read]) == nil)
    }

    @Test("A leader with a hung disk may wait longer when its quorum needs a slow disk")
    func hungLeaderBesideSlowQuorum() {
        let plan = Plan(.laws, seed: 9_900_004_190)
        #expect(plan.trial?.conditions.first == .hungDiskAndShortOfMemory && plan.trial?.conditions.count { $0 == .slowDisk } == 2)
        #expect(violation(plan) == nil)
    }

    @Test("A slow leader that must wait for a slow follower keeps up, if a turn proposes several writes")
    func slowLeaderInSlowQuorum() {
        var plan = Plan(.laws, seed: 9_970_006_877)
        #expect(violation(plan) == nil)
        plan.replicaLimits.proposeBytesPerTurn = 128
        #expect(violation(plan)?.what.contains("hurts more than if it were dead") == true)
    }

    @Test("The successor of a leader with a full disk does not say that writes work before it has committed")
    func inheritedOutage() {
        let plan = Plan(.laws, seed: 9_970_012_077)
        #expect(plan.trial?.conditions == [.deaf, nil, .fullDisk])
        #expect(violation(plan) == nil)
    }

    @Test("Writes that succeed only because a full disk has freed its log set no standard for another run")
    func quorumWithFullDisk() {
        let plan = Plan(.laws, seed: 9_991_005_514)
        #expect(plan.trial?.conditions == [.frozen, nil, .fullDisk, .frozen, .frozen])
        #expect(violation(plan) == nil)
    }

    @Test("Group commit keeps a slow leader's disk close behind, so a follower whose disk fills later does no harm")
    func slowLeaderBesideFullDisk() {
        var plan = Plan(.laws, seed: 9_920_000_707)
        #expect(plan.trial?.conditions == [.slowDisk, nil, .fullDisk])
        #expect(violation(plan) == nil)
        plan.storageLimits.maxFrameBytes = 512
        #expect(violation(plan)?.what.contains("hurts more than if it were dead") == true)
    }
}
