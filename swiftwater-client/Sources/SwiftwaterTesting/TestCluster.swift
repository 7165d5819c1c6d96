#if NIO
import Foundation
import SwiftwaterClient

/// Real members for a test, named n1, n2 … on free ports. `swiftwater up --test` runs them, and ends them even if the test's process dies.
///
/// ```swift
/// try await TestCluster.run { cluster, client in
///     try await cluster.kill(cluster.leader())
///     try await client.set("greeting", to: "hello")
/// }
/// ```
///
/// The programs `swiftwater` and `swiftwaterd` must be in `PATH`, or in the directory `SWIFTWATER_BIN_DIR`.
public final class TestCluster: Sendable {
    /// The cluster could not start, or could not carry out a command.
    public struct Failure: Error, CustomStringConvertible {
        public let description: String
    }

    private struct Started: Decodable {
        struct Member: Decodable {
            let name: String
            let address: String
        }

        let members: [Member]
        let directory: String
    }

    /// All addresses, as a client takes them.
    public let endpoints: [String]
    /// Each member's address, by name.
    public let members: [String: String]
    /// Holds the members' data and logs, until the cluster ends.
    public let directory: String
    private let supervisor: Supervisor

    private init(_ supervisor: Supervisor, _ started: Started) {
        self.supervisor = supervisor
        endpoints = started.members.map(\.address)
        members = Dictionary(started.members.map { ($0.name, $0.address) }, uniquingKeysWith: { $1 })
        directory = started.directory
    }

    /// Gives `body` a new cluster that has a leader, and a running client of it. Then ends the members, and removes their directory.
    public static func run<Result>(
        members: Int = 3, options: Swiftwater.Options = .init(), _ body: (TestCluster, Swiftwater) async throws -> Result
    ) async throws -> Result {
        let supervisor = try Supervisor(members: members)
        do {
            let cluster = TestCluster(supervisor, try await supervisor.ask(nil))
            let result = try await Swiftwater.withClient(endpoints: cluster.endpoints, options: options) { try await body(cluster, $0) }
            await supervisor.end()
            return result
        } catch {
            await supervisor.end()
            throw error
        }
    }

    /// Waits for a leader, and returns its name. Fails unless a majority is running.
    public func leader() async throws -> String {
        struct Answer: Decodable { let leader: String }
        return try await (supervisor.ask("leader") as Answer).leader
    }

    /// Ends a member at once, as a crash would.
    public func kill(_ name: String) async throws { try await order("kill", name) }

    /// Shuts a member down. A leader hands over first.
    public func stop(_ name: String) async throws { try await order("stop", name) }

    /// Suspends a member. Its connections stay open.
    public func freeze(_ name: String) async throws { try await order("freeze", name) }

    /// Lets a frozen member continue.
    public func resume(_ name: String) async throws { try await order("resume", name) }

    /// Starts a member with its address and data, and waits until it answers. A running member is killed first.
    public func restart(_ name: String) async throws { try await order("restart", name) }

    private func order(_ verb: String, _ name: String) async throws {
        struct Done: Decodable {}
        guard members[name] != nil else {
            throw Failure(description: "unknown member '\(name)'; the members are \(members.keys.sorted().joined(separator: ", "))")
        }
        _ = try await supervisor.ask("\(verb) \(name)") as Done
    }
}
#endif
