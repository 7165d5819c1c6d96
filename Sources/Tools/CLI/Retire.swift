import ArgumentParser
import Base
import Client
import Consensus
import Console
import EventLoop
import Wire

/// `swiftwater retire NAME=ADDRESS…`
struct RetireArguments: Tool {
    static let configuration = CommandConfiguration(
        commandName: "swiftwater retire", abstract: "Remove members that are about to be stopped for good, if the cluster has them.",
        discussion: """
            For automation that runs before every deployment. It removes the named members one at a time, each only if a majority of the \
            rest is reachable. If the member list cannot be read, it fails only while something listens at one of the addresses, so that \
            a stopped or broken cluster can still be deployed.
            """)

    @Argument(help: ArgumentHelp("A member, and its address for clients.", valueName: "name=host:port")) var members: [String]

    @Flag(help: "Succeed without removing anybody if the cluster has no leader. For a deployment that may be its repair.")
    var onlyWithLeader = false

    @Flag(help: "Call only --endpoints and the named members. A cluster on copied volumes may still list the original's addresses.")
    var onlyTheseAddresses = false

    func run(in program: Program, _ connection: Grammar.Connection) throws(UsageError) -> Printed {
        let leaving = try members.map { text throws(UsageError) in
            guard let member = NamedAddress(text) else { throw UsageError("'\(text.abridged)' is not of the form NAME=HOST:PORT") }
            return member
        }
        let (running, isJSON) = (Self.listening(among: leaving), connection.output == .json)
        // Stopped members first, because they count against the quorum.
        let names = leaving.map(\.name).filter { !running.contains($0) } + running.reversed()
        let client: Client
        let named = leaving.filter { running.contains($0.name) }.map { Endpoint(host: $0.address.host, port: $0.address.port) }
        do { client = try program.client(connection, andOnly: onlyTheseAddresses ? named : nil) } catch {
            guard running.isEmpty else { throw error }
            return Self.report([], excuse: Self.unread("\(error)"), isJSON: isJSON)
        }
        defer { blocking { await client.close() } }
        return blocking {
            var listed: [String]?
            do throws(ClientError) {
                let known = try await Self.newestStatus(from: client)
                listed = names.filter(known.members.map(\.name).contains)
                for (place, name) in (listed ?? []).enumerated() {
                    let response = try await client.removeServer(name: name)
                    if onlyWithLeader, place == 0, response.status == .notLeader, response.leaderHint.isEmpty {
                        return Self.report([], excuse: "the cluster has no leader", isJSON: isJSON)
                    }
                    var printed = ClusterPrinter(.plain).change(response)
                    guard printed.code != .done else { continue }
                    let done = place == 0 ? "" : "removed \((listed ?? []).prefix(place).joined(separator: ", ")), but "
                    printed.errors = "\(done)could not remove \(name): \(printed.errors)"
                    return printed
                }
                return Self.report(listed ?? [], excuse: nil, isJSON: isJSON)
            } catch {
                if listed == nil, running.isEmpty { return Self.report([], excuse: Self.unread("\(error)"), isJSON: isJSON) }
                return Runner(client: client, style: isJSON ? .json : .plain, write: writeAll).printed(error)
            }
        }
    }

    /// The member that answers first may lag.
    private static func newestStatus(from client: Client) async throws(ClientError) -> Wire.Status {
        let first = try await client.status()
        return await client.statusOfAll().compactMap(\.status).max { $0.commitIndex < $1.commitIndex } ?? first
    }

    private static func unread(_ error: String) -> String { "none of them is running, and the member list cannot be read: \(error)" }

    private static func report(_ removed: [String], excuse: String?, isJSON: Bool) -> Printed {
        guard !isJSON else { return Printed(line: JSONText.of([("removed", removed), ("checked", excuse == nil)]).text) }
        if let excuse { return Printed(line: "removed nobody: \(excuse)") }
        return Printed(line: removed.isEmpty ? "none of them is a member" : "removed \(removed.joined(separator: ", "))")
    }

    private static func listening(among members: [NamedAddress]) -> [String] {
        let thread = LoopThread(name: "retire")
        thread.start()
        defer { thread.stop() }
        let answers = members.map { member in
            let answer = BlockingBox<Bool>()
            thread.loop.perform {
                _ = TCPConnection.connect(to: member.address.host, port: member.address.port, on: thread.loop, timeout: .seconds(5)) {
                    let connection = try? $0.get()
                    connection?.close()
                    answer.put(connection != nil)
                }
            }
            return answer
        }
        return zip(members, answers).filter { $1.take() == true }.map(\.0.name)
    }
}
