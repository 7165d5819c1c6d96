import Reception
import SwiftwaterTesting
import Testing

@Test("Two desks count each visitor once through the death of the leader, and one takes over as the host", .timeLimit(.minutes(2)))
func receptionSurvivesTheLeader() async throws {
    try await TestCluster.run(options: .init(timeout: .seconds(60))) { cluster, client in
        let east = try Reception(desk: "east", client: client)
        let west = try Reception(desk: "west", client: client)
        let eastRuns = Task { try await east.run() }
        try await wait(for: east) { $0.isHost }
        let westRuns = Task { try await west.run() }
        try await wait(for: west) { $0.desks == ["east", "west"] }

        let leader = try await cluster.leader()
        let numbers = try await withThrowingTaskGroup { group in
            for visitor in 1...100 { group.addTask { try await (visitor.isMultiple(of: 2) ? east : west).welcome("guest \(visitor)") } }
            try await cluster.kill(leader)
            return try await group.reduce(into: []) { $0.append($1) }
        }
        #expect(numbers.sorted() == Array(1...100))
        #expect(try await east.welcome("Ada") == 101)
        #expect(try await west.guest(named: "Ada")?.desk == "east")
        #expect(try await cluster.leader() != leader)

        eastRuns.cancel()
        try await eastRuns.value
        try await wait(for: west) { $0.isHost && $0.desks == ["west"] }
        westRuns.cancel()
        try await westRuns.value
    }
}

private func wait(for reception: Reception, until holds: (Reception.Status) -> Bool) async throws {
    while await !holds(reception.status) { try await Task.sleep(for: .milliseconds(20)) }
}
