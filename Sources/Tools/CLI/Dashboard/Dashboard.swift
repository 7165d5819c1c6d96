import ArgumentParser
import Base
import Client
import Console
import EventLoop
import Glibc
import Wire

/// `swiftwater dashboard`
struct DashboardArguments: Tool {
    static let configuration = CommandConfiguration(
        commandName: "swiftwater dashboard", abstract: "Serve the cluster's dashboard on this machine until Ctrl-C.",
        discussion: """
            Passes the browser's requests to the members with this command's certificate or user, so the browser needs no key. It \
            listens on 127.0.0.1, on one port for each member. The address that it prints contains a random token: anybody on this \
            machine who knows it can read what you can.
            """)

    @Option(help: ArgumentHelp("The first of consecutive ports (default: any free ones).", valueName: "PORT")) var port: UInt16?
    @Flag(help: "Let the page change keys, leases and members.") var allowWrites = false

    func run(in program: Program, _ connection: Grammar.Connection) throws(UsageError) -> Printed {
        let client = try program.client(connection)
        defer { blocking { await client.close() } }
        let members: [Relay.Member]
        do { members = try Self.members(client) } catch { return error.printed }
        guard Int(port ?? 0) + members.count <= 1 << 16 else { throw UsageError("--port leaves no room for \(members.count) members") }
        let (thread, started, stopped) = (LoopThread(name: "dashboard"), BlockingBox<Result<String, NetworkError>>(), BlockingBox<Bool>())
        let interrupts = Interrupts([SIGINT, SIGTERM, SIGHUP]) { _ in stopped.put(true) }
        defer { interrupts.end() }
        thread.start()
        defer { thread.stop() }
        thread.loop.perform { [port, allowWrites, loop = thread.loop] in
            let relay = Relay(loop, client, allowsWrites: allowWrites)
            started.put(Result { () throws(NetworkError) in try relay.serve(members, from: port ?? 0) })
        }
        let url: String
        do { url = try started.take()?.get() ?? "" } catch {
            return ToolError("\(error)", hint: "choose another --port", code: .unavailable).printed
        }
        let mode = allowWrites ? "It can change the cluster." : "It is read-only; --allow-writes lets it change the cluster."
        let json = JSONText.of([("url", url), ("read_only", !allowWrites)]).text
        _ = writeAll(Printed(lines: connection.output == .json ? [json] : ["The dashboard: \(url)", "\(mode) Ctrl-C stops it."]).output)
        // Without its address, nobody could use it.
        guard outputFailure == nil else { return Printed() }
        _ = stopped.take()
        return Printed()
    }

    /// The first one serves the page. A member that was given under an address of its own, as through a tunnel, is reached there.
    private static func members(_ client: Client) throws(ToolError) -> [Relay.Member] {
        let (first, all) = try client.waiting { () async throws(ClientError) in (try await client.status(), await client.statusOfAll()) }
        let names = [first.name] + Set(all.map(\.name)).subtracting([first.name, ""]).sorted()
        return names.compactMap { name in
            (all.first { $0.name == name && $0.hasAnswered } ?? all.first { $0.name == name }).map {
                Relay.Member(name: name, endpoint: $0.endpoint)
            }
        }
    }
}
