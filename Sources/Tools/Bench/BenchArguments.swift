import ArgumentParser
import Base
import CLI
import Client
import Console
import Wire

/// `swiftwater bench …`
struct BenchArguments: Tool {
    enum Workload: String, Subcommand { case simple, kubernetes }

    static let configuration = CommandConfiguration(
        commandName: "swiftwater bench",
        abstract: "Measure a cluster's throughput and latency.",
        discussion: """
            Each client is one connection, assigned to the endpoints round-robin; list every member in --endpoints to load them all.

            In the simple workload, clients keep a fixed number of requests in flight and choose keys at random from \
            bench/000000000, bench/000000001 … Latency is measured from request to response. \
            Exits with 2 if no request succeeds.

            The kubernetes workload imitates kube-apiserver through etcd's API, so it also runs against etcd. It verifies every \
            response and watch event, reads all keys back, and deletes them. Ctrl-C ends the load early. Exits with 1 on a mismatch.
            """)

    struct Simple: ParsableArguments {
        @Option(help: "Fraction of reads, 0.0 to 1.0; the rest are writes (default: 0.5).") var reads: Double?
        @Option(help: ArgumentHelp("Read consistency: linearizable (default), lease or local.", valueName: "C")) var consistency: String?
        @Option(help: ArgumentHelp("Send N reads or N writes in one transaction. Rates then count keys.", valueName: "N")) var batch: Int?
        @Flag(help: "Send each batch as independent calls in one message, as the libraries do.") var gather = false
        @Option(help: "Number of client threads (default: 1).") var threads: Int?
        @Flag(help: "Write every key before measuring.") var fill = false
        @Flag(help: "Retry unapplied requests at the next endpoint, counting the time as latency rather than an error.")
        var follow = false
        @Flag(help: "Watch at the next endpoint, and report the delay from each write's response to its event.")
        var watch = false
    }

    struct Kubernetes: ParsableArguments {
        @Option(help: "Operations per second; latency counts from the scheduled start (default: as fast as possible).") var rate: Double?
        @Option(help: "Watchers on pods, and as many on node leases (default: 3).") var watchers: Int?
        @Option(
            help: ArgumentHelp(
                "Interval such as 10s, or never. Discards the history of ALL keys (default: compact only a store without other data).",
                valueName: "TIME"))
        var compactEvery: String?
        @Option(help: "An unused key prefix (default: bench/kubernetes-RANDOM/).") var prefix: String?
        @Flag(help: "Change every byte of a value in each update, as encryption at rest does.") var encrypted = false
        @Flag(help: "Leave the keys in the store.") var keep = false
        @Option(help: ArgumentHelp("How long to retry a request before giving up (default: 10m).", valueName: "TIME"))
        var maxOutage: String?
    }

    @Option(help: "The kind of load.") var workload = Workload.simple
    @Option(help: "Number of connections (default: 10; kubernetes: 3).") var clients: Int?
    @Option(help: "Requests in flight on each connection (default: 10; kubernetes: 32).") var inflight: Int?
    @Option(help: "Value size, such as 4KiB (default: 256), or a range of pod sizes (kubernetes: 2KiB..8KiB).") var valueSize: String?
    @Option(help: "Number of distinct keys (default: 1000), or of pods (kubernetes: 10000).") var keys: Int?
    @Option(help: "Duration in seconds.") var seconds = 10.0
    @Option(help: "Random seed for choosing keys.") var seed: UInt64 = 1
    @OptionGroup(title: "Simple workload") var simple: Simple
    @OptionGroup(title: "Kubernetes workload") var kubernetes: Kubernetes

    var signsInItself: Bool { workload == .kubernetes }

    func run(in program: Program, _ connection: Grammar.Connection) throws(UsageError) -> Printed {
        var settings = try settings(try program.endpoints(connection), timeout: connection.timeout ?? .seconds(5))
        settings.token = try program.token(connection)
        settings.credentials = try program.credentials(connection)
        let format = connection.output ?? .text
        if workload == .simple {
            settings.endpoints = try program.liveEndpoints(connection)
            return blocking { [settings] in await Bench(settings: settings).run(progress: StatusLine.show) }.printed(format)
        }
        var workload = try kubernetesSettings(settings)
        var options = ClientOptions(timeout: settings.timeout)
        options.credentials = settings.credentials
        var seen: Set<Endpoint> = []
        workload.common.endpoints = try program.cluster(connection, options).filter { seen.insert($0).inserted }
        workload.login = try connection.login()
        return blocking { [workload] in await KubernetesBench(workload).run(format) }
    }

    /// The settings that these arguments make, for the endpoints given.
    func settings(_ endpoints: [Endpoint], timeout: Interval) throws(UsageError) -> BenchSettings {
        try refuseOptionsOfOtherWorkload()
        var settings = BenchSettings(
            endpoints: endpoints, seconds: seconds, fill: simple.fill, timeout: timeout, seed: seed, follows: simple.follow,
            watches: simple.watch)
        if workload == .kubernetes {
            (settings.clients, settings.inflight, settings.keys) = (3, 32, 10_000)
        } else if let valueSize {
            settings.valueSize = try Sizes.parse(valueSize, of: "--value-size")
        }
        settings.clients = clients ?? settings.clients
        settings.inflight = inflight ?? settings.inflight
        settings.keys = keys ?? settings.keys
        settings.reads = simple.reads ?? settings.reads
        settings.batch = simple.batch
        settings.gathers = simple.gather
        settings.threads = simple.threads ?? settings.threads
        if let name = simple.consistency { settings.consistency = try Wire.Consistency(named: name) }
        try settings.check()
        return settings
    }

    func kubernetesSettings(_ common: BenchSettings) throws(UsageError) -> KubernetesSettings {
        var settings = KubernetesSettings(common: common, rate: kubernetes.rate, keeps: kubernetes.keep)
        settings.isEncrypted = kubernetes.encrypted
        settings.watchers = kubernetes.watchers ?? settings.watchers
        if let prefix = kubernetes.prefix { settings.prefix = prefix.hasSuffix("/") ? prefix : prefix + "/" }
        if let text = kubernetes.maxOutage { settings.maxOutage = try Interval(text, of: "--max-outage") }
        if let text = kubernetes.compactEvery {
            settings.compaction = ["never", "0"].contains(text.lowercased()) ? .never : .every(try Interval(text, of: "--compact-every"))
        }
        if let valueSize {
            let bounds = valueSize.split(separator: "..", maxSplits: 1, omittingEmptySubsequences: false).map(String.init)
            let least = try Sizes.parse(bounds[0], of: "--value-size")
            let most = try Sizes.parse(bounds[bounds.count - 1], of: "--value-size")
            guard least <= most else { throw UsageError("--value-size takes a size or a range such as 2KiB..8KiB, not '\(valueSize)'") }
            settings.podSizes = least...most
        }
        try settings.check()
        return settings
    }

    /// The kubernetes workload always fills, follows and watches, so it accepts those flags.
    private func refuseOptionsOfOtherWorkload() throws(UsageError) {
        let options: [(name: String, value: Any?, workload: Workload)] = [
            ("--reads", simple.reads, .simple), ("--consistency", simple.consistency, .simple), ("--threads", simple.threads, .simple),
            ("--batch", simple.batch, .simple), ("--gather", simple.gather ? true : nil, .simple),
            ("--rate", kubernetes.rate, .kubernetes), ("--watchers", kubernetes.watchers, .kubernetes),
            ("--compact-every", kubernetes.compactEvery, .kubernetes), ("--prefix", kubernetes.prefix, .kubernetes),
            ("--keep", kubernetes.keep ? true : nil, .kubernetes), ("--max-outage", kubernetes.maxOutage, .kubernetes),
            ("--encrypted", kubernetes.encrypted ? true : nil, .kubernetes),
        ]
        guard let option = options.first(where: { $0.value != nil && $0.workload != workload }) else { return }
        throw UsageError("\(option.name) applies only to --workload \(option.workload.rawValue)")
    }
}
