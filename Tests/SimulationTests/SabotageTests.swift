@_spi(Sabotage) import Base
import Foundation
import Testing

@testable @_spi(Sabotage) import Simulation

/// Every bug that can be planted is found, and Tests/sabotage-seeds.txt lists them all. The search begins at the seed that the
/// table names, so that it is short.
@Suite("Planted bugs")
struct SabotageTests {
    /// One line of the table.
    struct Row {
        var name: String
        var seed: UInt64
    }

    static let rows: [Row] = {
        let tests = URL(fileURLWithPath: #filePath).deletingLastPathComponent().deletingLastPathComponent()
        let table = FileManager.default.contents(atPath: tests.appendingPathComponent("sabotage-seeds.txt").path) ?? Data()
        return String(decoding: table, as: UTF8.self).split(separator: "\n").compactMap { line in
            let cells = line.split(separator: " ")
            guard cells.count == 3, let seed = UInt64(cells[1]) else { return nil }
            return Row(name: String(cells[0]), seed: seed)
        }
    }()

    @Test("The table names every bug that can be planted, once, and each bug has a description")
    func table() {
        #expect(Self.rows.map(\.name) == Sabotage.allCases.map(\.rawValue))
        for (row, bug) in zip(Self.rows, Sabotage.allCases) {
            #expect(!bug.breaks.isEmpty && !bug.source.isEmpty, "\(row.name)")
            #expect(row.seed <= 100, "\(row.name)")
        }
        #expect(PlantableBug.all.map(\.name) == Self.rows.map(\.name))
        #expect(Sabotage.allCases.count >= 22)
    }

    /// One of Raft, one of the disk, one of snapshots; `scripts/sabotages` looks for every one, in release, where that takes seconds.
    @Test(
        "A planted bug is found within a hundred seeds",
        arguments: [
            Sabotage.commitMinusOne, .directoryNotSynced, .staleConfigurationInSnapshot,
        ])
    func found(bug: Sabotage) throws {
        let row = try #require(Self.rows.first { $0.name == bug.rawValue })
        for seed in [row.seed] + Array(1...100) {
            var simulation = Simulation(try #require(Plan(seed: seed, sabotageNamed: row.name)))
            if simulation.run().violation != nil { return }
        }
        Issue.record("not found: \(bug.breaks)")
    }

    @Test(
        "Without its bug a scenario breaks nothing",
        arguments: [
            Sabotage.singleNotDurable, .leaseOnArrival, .olderSnapshotInstalled,
        ])
    func uprooted(bug: Sabotage) {
        for seed: UInt64 in 1...2 {
            var plan = Plan(seed: seed, storm: .seconds(7), sabotage: bug)
            plan.uproot()
            var simulation = Simulation(plan)
            #expect(simulation.run().violation == nil, "seed \(seed)")
        }
    }

    @Test("Every scenario can be planned for the short storms that the shrinker tries", arguments: [1, 50, 1_050] as [UInt64])
    func shortStorms(milliseconds: UInt64) {
        for bug in Sabotage.allCases {
            let plan = Plan(seed: 900_000, storm: .milliseconds(milliseconds), sabotage: bug)
            #expect(plan.faults.allSatisfy { $0.at < .seconds(20) }, "\(bug)")
        }
    }

    @Test(
        "One client's flood neither expires another's lease nor starves its watch, unless the scheduler is broken",
        arguments: [(Sabotage.noReservedShare, "lease", 1), (.firstComeFirstServed, "bystander", 2), (.watchersNotByClient, "watch", 3)])
    func flood(bug: Sabotage, harmed: String, seed: UInt64) {
        var plan = Plan(seed: seed, sabotage: bug)
        var broken = Simulation(plan)
        let violation = broken.run().violation
        #expect(violation?.checker == "overload" && violation?.what.contains(harmed) == true)
        plan.uproot()
        var whole = Simulation(plan)
        let result = whole.run()
        #expect(result.violation == nil)
        #expect(result.statistics.committed > 500)
    }

    @Test("A name that nobody gave plants nothing")
    func unknownName() {
        #expect(Plan(seed: 1, sabotageNamed: "no-such-bug") == nil)
    }
}
