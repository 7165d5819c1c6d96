import ArgumentParser
import Base
import Client
import Glibc
import Wire

/// `swiftwater up …`
struct UpArguments: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "swiftwater up",
        abstract: "Run a local cluster until Ctrl-C.",
        discussion: """
            Members are separate processes named n1, n2 …, with their data and logs in the data directory. \
            A member that exits is not restarted. Run `up` again with the same directory to restart the \
            cluster.
            """)

    @Option(help: ArgumentHelp("Number of members, 1 to \(UpPlan.maxNodes) (default: \(UpPlan.defaultNodes)).", valueName: "N"))
    var nodes: Int?
    @Option(help: ArgumentHelp("Directory for the members' data and logs.", valueName: "DIR")) var dataDir = UpPlan.defaultDirectory
    @Option(
        help: ArgumentHelp(
            "The first member's port; the others use consecutive ports (default: \(UpPlan.defaultPort)).", valueName: "PORT"))
    var basePort: UInt16?
    @Option(
        help: ArgumentHelp(
            "The first dashboard's port (default: \(UpPlan.httpDistance) above the member's).", valueName: "PORT"))
    var httpBasePort: UInt16?
    @Option(help: ArgumentHelp("Memory for all members together, such as 3GiB (default: all that is available).", valueName: "SIZE"))
    var memory: String?
    @Flag(help: "Enable TLS, with certificates generated in the data directory. Stays enabled on later starts.") var tls = false
    @Flag(help: "Enable fault injection (fault.proto) for experiments.")
    var enableFaults = false
    @Argument(parsing: .postTerminator, help: "A first request, sent once there is a leader: swiftwater up -- set greeting hello")
    var command: [String] = []
}

/// `swiftwater bench …`
struct BenchArguments: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "swiftwater bench",
        abstract: "Measure a cluster's throughput and latency.",
        discussion: """
            Each client is one connection, assigned to the endpoints round-robin; list every member in --endpoints to load them all. \
            Clients keep a fixed number of requests in flight and choose keys at random from \
            bench/000000000, bench/000000001 … Latency is measured from request to response. \
            Exits with 2 if no request succeeds.
            """)

    @Option(help: "Number of connections.") var clients = 10
    @Option(help: "Requests in flight on each connection.") var inflight = 10
    @Option(help: "Value size in bytes.") var valueSize = 256
    @Option(help: "Number of distinct keys.") var keys = 1000
    @Option(help: "Fraction of reads, 0.0 to 1.0; the rest are writes.") var reads = 0.5
    @Option(help: ArgumentHelp("Read consistency: linearizable, lease or local.", valueName: "C"))
    var consistency = "linearizable"
    @Option(help: "Duration in seconds.") var seconds = 10.0
    @Option(help: "Number of client threads.") var threads = 1
    @Flag(help: "Write every key before measuring.") var fill = false
    @Flag(help: "Retry unapplied requests at the next endpoint, counting the time as latency rather than an error.")
    var follow = false
    @Flag(help: "Watch at the next endpoint, and report the delay from each write's response to its event.")
    var watch = false
    @Option(help: "Random seed for choosing keys.") var seed: UInt64 = 1

    /// The settings that these arguments make, for the endpoints given.
    func settings(_ endpoints: [Endpoint], timeout: Interval) throws(UsageError) -> BenchSettings {
        let settings = BenchSettings(
            endpoints: endpoints, clients: clients, inflight: inflight, valueSize: valueSize, keys: keys, reads: reads,
            consistency: try Wire.Consistency(named: consistency), seconds: seconds, threads: threads, fill: fill, timeout: timeout,
            seed: seed, follows: follow, watches: watch)
        try settings.check()
        return settings
    }
}

/// A tool's subcommand, in any letter case.
protocol Subcommand: ExpressibleByArgument, CaseIterable, RawRepresentable where RawValue == String {}

extension Subcommand {
    init?(argument: String) {
        // etcdctl's grant-role, revoke-permission and so on.
        let parts = argument.lowercased().split(separator: "-")
        let isEtcdName = parts.count == 2 && ["grant", "revoke"].contains(parts[0]) && ["role", "permission"].contains(parts[1])
        self.init(rawValue: isEtcdName ? String(parts[0]) : argument.lowercased())
    }
}

extension ParsableCommand {
    /// Reads words; what is wrong with them becomes a `UsageError`. Nil: they ask for help.
    static func read(_ words: [String]) throws(UsageError) -> Self? {
        do {
            return try parseAsRoot(words) as? Self
        } catch {
            guard exitCode(for: error) != .success else { return nil }
            let name = configuration.commandName ?? "swiftwater"
            throw UsageError(message(for: error), hint: "try: \(name) --help")
        }
    }
}
