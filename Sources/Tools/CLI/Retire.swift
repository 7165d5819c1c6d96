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
            rest is reachable. It fails if one of them runs or stays listed, or if an endpoint accepts connections and does not \
            answer. It succeeds if no endpoint has a member list within --timeout, so that a stopped cluster can still be repaired.

            SWIFTWATER_LISTED_MEMBERS may list the members as deployed so far, as NAME=URL,…. If all of them are stopped, and the \
            remaining ones would have no quorum, the command fails.
            """)

    @Argument(help: ArgumentHelp("A member, and its address for clients.", valueName: "name=host:port")) var members: [String]

    @Flag(help: "Succeed without removing anybody if the cluster has no leader. For a deployment that may be its repair.")
    var onlyWithLeader = false

    @Flag(help: "Fail if no endpoint has a member list. For a deployment that is known to shrink the cluster.")
    var requireList = false

    @Flag(help: "Call only --endpoints and the named members. A cluster on copied volumes may still list the original's addresses.")
    var onlyTheseAddresses = false

    func run(in program: Program, _ connection: Grammar.Connection) throws(UsageError) -> Printed {
        let leaving = try members.map { text throws(UsageError) in
            guard let member = NamedAddress(text) else { throw UsageError("'\(text.abridged)' is not of the form NAME=HOST:PORT") }
            return member
        }
        let isJSON = connection.output == .json
        let addresses = leaving.map { Endpoint(host: $0.address.host, port: $0.address.port) }
        let listening = Self.listening(among: addresses)
        let running = zip(leaving, addresses).filter { listening.contains($1) }.map(\.0.name)
        if running.isEmpty, !onlyWithLeader, Self.takesQuorum(leaving, in: program),
            Self.listening(among: try program.endpoints(connection)).isEmpty
        {
            let problem = "the cluster is stopped, and the remaining members would have no quorum without the others"
            return ToolError(problem, hint: "start all members, and retire them while they run", code: .noAnswer).printed
        }
        // Stopped members first, because they count against the quorum.
        let names = leaving.map(\.name).filter { !running.contains($0) } + running.reversed()
        // A sign-in needs a quorum, so only the endpoints' own lists tell whether a failure below leaves stopped members listed.
        let asksLists = running.isEmpty && !onlyWithLeader
        let (known, silent) = asksLists ? try Self.memberNames(in: program, connection) : ([], [])
        let stillListed = known.map { names.filter($0.contains) }
        let hanging = Self.listening(among: silent)
        var connection = connection
        // A cluster that has nobody to remove may lack its quorum, and its repair must not wait.
        if asksLists, stillListed?.first == nil { connection.timeout = connection.timeout.map { min($0, ClientOptions().timeout) } }
        let client: Client
        do { client = try program.client(connection, andOnly: onlyTheseAddresses ? listening : nil) } catch {
            guard running.isEmpty else { throw error }
            return withoutStatus("\(error)", stillListed, hanging: hanging, isJSON: isJSON)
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
                if listed == nil, running.isEmpty { return withoutStatus("\(error)", stillListed, hanging: hanging, isJSON: isJSON) }
                return Runner(client: client, style: isJSON ? .json : .plain, write: writeAll).printed(error)
            }
        }
    }

    /// Whether the listed members would lose their quorum if these stayed stopped.
    private static func takesQuorum(_ leaving: [NamedAddress], in program: Program) -> Bool {
        let listed = (program.environment("SWIFTWATER_LISTED_MEMBERS") ?? "").split(separator: ",").map { $0.prefix { $0 != "=" } }
        let remaining = listed.count { name in !leaving.contains { $0.name == name } }
        return remaining < listed.count && remaining <= listed.count / 2
    }

    /// The member that answers first may lag.
    private static func newestStatus(from client: Client) async throws(ClientError) -> Wire.Status {
        let first = try await client.status()
        return await client.statusOfAll().compactMap(\.status).max { $0.commitIndex < $1.commitIndex } ?? first
    }

    private static func memberNames(
        in program: Program, _ connection: Grammar.Connection
    ) throws(UsageError) -> (names: [String]?, silent: [Endpoint]) {
        // A member that hangs in its handshake must time out as one that hangs later does. A short --timeout would cap the handshake's.
        var options = ClientOptions()
        options.connectTimeout = options.statusTimeout * 2
        // A hook may run before the upgrade has created its certificates.
        options.credentials = try? program.credentials(connection)
        let client = Client(endpoints: try program.cluster(connection, options), options: options)
        defer { blocking { await client.close() } }
        let timeout = connection.timeout ?? options.timeout
        return blocking { await client.memberNames(within: timeout) }
    }

    /// The result if none of the members runs, and the cluster gives no status. `stillListed` is nil if no endpoint has given its list.
    private func withoutStatus(_ cause: String, _ stillListed: [String]?, hanging: [Endpoint], isJSON: Bool) -> Printed {
        if let stillListed, !stillListed.isEmpty {
            let remedy =
                "Stopped members count towards the quorum. If it is lost, start them, and retire them while they run. If they are gone for "
                + "good, swiftwater status gives the steps to recover"
            return Printed(errors: "could not remove \(stillListed.joined(separator: ", ")): \(cause)\n\(remedy)\n", code: .clusterError)
        }
        if stillListed == nil, requireList || !hanging.isEmpty {
            let errors = "could not read the member list: \(cause)\nTry again when the remaining members answer\n"
            return Printed(errors: errors, code: .noAnswer)
        }
        return Self.report([], excuse: "none of them is running, or known to be a member: \(cause)", isJSON: isJSON)
    }

    private static func report(_ removed: [String], excuse: String?, isJSON: Bool) -> Printed {
        guard !isJSON else { return Printed(line: JSONText.of([("removed", removed), ("checked", excuse == nil)]).text) }
        if let excuse { return Printed(line: "removed nobody: \(excuse)") }
        return Printed(line: removed.isEmpty ? "none of them is a member" : "removed \(removed.joined(separator: ", "))")
    }

    private static func listening(among members: [Endpoint]) -> [Endpoint] {
        let thread = LoopThread(name: "retire")
        thread.start()
        defer { thread.stop() }
        let answers = members.map { member in
            let answer = BlockingBox<Bool>()
            thread.loop.perform {
                _ = TCPConnection.connect(to: member.host, port: member.port, on: thread.loop, timeout: .seconds(5)) {
                    let connection = try? $0.get()
                    connection?.close()
                    answer.put(connection != nil)
                }
            }
            return answer
        }
        return zip(members, answers).filter { $1.take() == true }.map(\.0)
    }
}
