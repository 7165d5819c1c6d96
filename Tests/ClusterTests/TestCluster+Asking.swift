import Base
import Client
import Consensus
import Foundation
import TestSupport
import Wire

extension TestCluster {
    func client(_ name: String) -> TestClient {
        clients.withLock { clients in
            if let client = clients[name] { return client }
            let client = TestClient(endpoint(of: name))
            clients[name] = client
            return client
        }
    }

    /// A client that knows these members, or all, for as long as `body` runs.
    func withClient(of names: [String]? = nil, _ body: (Client) async throws -> Void) async throws {
        let client = Client(
            endpoints: try (names ?? self.names).map { try Endpoint(parsing: endpoint(of: $0)) },
            options: ClientOptions(timeout: .seconds(60)))
        do { try await body(client) } catch {
            await client.close()
            throw error
        }
        await client.close()
    }

    /// Runs the command line to its end. A `--timeout` among the arguments replaces the long one.
    func swiftwater(_ arguments: [String]) async throws -> TestProcess.Said {
        try await TestProcess.run([Self.program("swiftwater"), "--timeout", "60s"] + arguments, within: 600)
    }

    /// The status of every member that listens and is not frozen.
    func statuses() async -> [String: Wire.Status] {
        var found: [String: Wire.Status] = [:]
        for name in names where isRunning(name) && !self[name].isFrozen { found[name] = try? await client(name).status() }
        return found
    }

    /// Waits until one member leads in the newest term and has taken a write; returns its name.
    @discardableResult
    func waitForLeader(except: Set<String> = []) async throws -> String {
        var leader = ""
        try await eventually("a leader that takes writes") {
            let leaders = await statuses().filter { $0.value.role == .leader && !except.contains($0.key) }
            guard let newest = leaders.max(by: { $0.value.term < $1.value.term }) else { return false }
            try await client(newest.key).set("leader", newest.key)
            leader = newest.key
            return true
        }
        return leader
    }

    /// Waits until every running member has caught up. A leader needs only a majority, so the others may not even listen yet.
    func waitUntilAllCaughtUp() async throws {
        for name in names where isRunning(name) { try await waitUntilCaughtUp(name) }
    }

    /// Waits until a member has applied all that the leader had committed when this was called.
    func waitUntilCaughtUp(_ name: String) async throws {
        let wanted = try await client(waitForLeader()).status().commitIndex
        try await eventually("\(name) applies index \(wanted)") { try await client(name).status().appliedIndex >= wanted }
    }

    /// Waits until a leader has committed a configuration with these voters, and no other members.
    func waitForVoters(_ wanted: [String] = [], containing some: [String] = []) async throws {
        try await eventually("the voters are \(wanted)\(some)") {
            let leaders = await statuses().values.filter { $0.role == .leader }
            guard let newest = leaders.max(by: { $0.term < $1.term }) else { return false }
            let voters = newest.members.filter(\.isVoter).map(\.name)
            return wanted.isEmpty
                ? some.allSatisfy(voters.contains) : newest.members.map(\.name).sorted() == wanted && voters.count == wanted.count
        }
    }

    /// Another thread writes a member's log, so a line may appear after the response that it concerns.
    func waitForLog(of name: String, _ text: String) async throws {
        try await eventually("\(name) logs '\(text)'") { logText(of: name).contains(text) }
    }

    /// The highest term that anybody has seen: it moves with every election.
    func newestTerm() async -> Term { await statuses().values.map(\.term).max() ?? 0 }
}
