import ArgumentParser
import Base
import FoundationEssentials
import Gateway
import Glibc
import Logging
import Replica
import Server
import TLS

/// `swiftwaterd`: one Raft member.
@main
struct Command: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "swiftwaterd",
        abstract: "One member of a Swiftwater cluster: a replicated, durable key/value store.",
        discussion: """
            Without flags it is a cluster of one on 127.0.0.1:7401, with its data in ./swiftwater-data.

            Three members, each on a machine or a port of its own:

              swiftwaterd --name n1 --data-dir d1 --listen 127.0.0.1:7401 --initial-cluster \\
                n1=127.0.0.1:7401,n2=127.0.0.1:7402,n3=127.0.0.1:7403

            and the same with n2 and n3. One more member, which catches up and then votes:

              swiftwaterd --name n4 --data-dir d4 --listen 127.0.0.1:7404 --join 127.0.0.1:7401

            A member that holds data is who its data directory says it is: --initial-cluster is then ignored, \
            and so is --join, once it is in the cluster.

            Every flag is also an environment variable and a key of the file that --config names: --data-dir is \
            SWIFTWATER_DATA_DIR and `data-dir`. A flag wins over the environment, and that over the file.

            Exit codes: 0 stopped in order; 64 wrong usage; 65 the data directory is damaged, of a newer format, or \
            another member's; 69 the address or the directory is in use; 74 the disk failed.
            """,
        version: softwareVersion)

    @Option(help: ArgumentHelp("Settings in YAML or JSON. Its keys are the names of these flags.", valueName: "file"), completion: .file())
    var config: String?

    @Flag(help: "Check flags, environment, file and certificates, say what is wrong where, and exit.")
    var checkConfig = false

    @Flag(help: "Print each setting and where it comes from, and exit.")
    var printConfig = false

    @Option(help: "This member's name, unique in its cluster. Default: the one on its disk, or n1.")
    var name: String?

    @Option(help: "Where it keeps its log. Made when it is missing.")
    var dataDir = "swiftwater-data"

    @Option(
        help: ArgumentHelp(
            "Where it serves clients and members alike: gRPC, JSON over HTTP, and the dashboard. May be given several times; others find it "
                + "at the first.", valueName: "host:port"))
    var listen = [HostPort(host: "127.0.0.1", port: 7401)]

    @Option(help: ArgumentHelp("How others reach it, when that differs.", valueName: "host:port"))
    var advertise: HostPort?

    @Option(help: ArgumentHelp("All members that a new cluster starts with.", valueName: "name=host:port,…"))
    var initialCluster: MemberList?

    @Option(help: ArgumentHelp("Where it serves JSON over HTTP and the dashboard alone, beside --listen.", valueName: "host:port"))
    var http: HostPort?

    @Option(
        help: ArgumentHelp(
            "Further names by which browsers reach it over HTTP: others are refused. Add the port for a proxy that rewrites Host.",
            valueName: "host[:port],…"))
    var httpNames: String?

    @Option(help: ArgumentHelp("A member of the cluster that a new member joins.", valueName: "host:port"))
    var join: HostPort?

    @Flag(help: "With --join: receive everything and serve reads, but never vote.")
    var learner = false

    @Option(
        help: ArgumentHelp(
            "Memory budget, such as 4GiB. The quota and all buffers derive from it. Default: the smallest of the cgroup limit, the "
                + "resource limits and RAM.", valueName: "size"))
    var memory: ByteSize?

    @Option(
        help: ArgumentHelp(
            "Store size at which growing writes are refused. The smallest voter's quota counts. Default: about a quarter of --memory.",
            valueName: "size"))
    var quota: ByteSize?

    @Option(help: ArgumentHelp("Largest value, up to 15MiB. Default: --max-request-size, or 1536KiB.", valueName: "size"))
    var maxValueSize: ByteSize?

    @Option(
        help: ArgumentHelp(
            "Largest write request on every API, up to 15MiB. Default: 1536KiB on etcd's API, 5MiB on the native one.", valueName: "size"))
    var maxRequestSize: ByteSize?

    @Option(
        help: ArgumentHelp(
            "Most operations in one branch of a transaction, on every API. Default: 128 on etcd's API, 10000 on the native one.",
            valueName: "count"))
    var maxTxnOps: Int?

    @Option(
        help: ArgumentHelp(
            "How far the log may grow, at least, until a snapshot of the store lets it be cut: bytes, or with KiB or MiB (as far "
                + "as the data directory stays below 128 MiB, or 2.7 times the store).", valueName: "size"))
    var snapshotAfter: ByteSize?

    @Option(help: ArgumentHelp("The member reads and checks its log and its snapshot within this time, such as 12h.", valueName: "time"))
    var scrubPeriod = Duration(interval: ReplicaLimits().scrubPeriod)

    @Option(help: ArgumentHelp("Time between progress notifications to idle etcd watches that request them.", valueName: "time"))
    var watchProgressInterval = Duration(interval: MemberOptions().watchProgressInterval)

    @Option(help: ArgumentHelp("How often a leader is heard, such as 50ms.", valueName: "time"))
    var heartbeat = Duration(interval: .milliseconds(50))

    @Option(
        help: ArgumentHelp(
            "The shortest silence after which a member campaigns, such as 500ms. A leader whose process ends is replaced at once: this "
                + "is for one that stands still or is cut off.", valueName: "time"))
    var electionTimeout = Duration(interval: .milliseconds(500))

    @Option(
        help: ArgumentHelp(
            "This member's certificate, in PEM: it may serve, and its common name is the member's name. With --key and --ca: `swiftwater certs` "
                + "makes them, and they are read again when they change.", valueName: "file"))
    var cert: String?

    @Option(help: ArgumentHelp("The certificate's key.", valueName: "file"))
    var key: String?

    @Option(help: ArgumentHelp("Whose certificates open this member's doors: one authority or several.", valueName: "file"))
    var ca: String?

    @Option(help: ArgumentHelp("Certificates that are revoked: `swiftwater certs revoke` writes the list.", valueName: "file"))
    var crl: String?

    @Option(help: ArgumentHelp("Where it writes who changed users or members, signed in, or was refused.", valueName: "file|syslog"))
    var auditLog: String?

    @Flag(help: "With --audit-log: a line for every read and write, too. Keys, never values.")
    var auditData = false

    @Flag(
        help: ArgumentHelp(
            "Without --cert: serve everybody who reaches this member. With it: serve those without TLS as well, and speak to members that "
                + "have none yet, while a cluster changes over."))
    var insecure = false

    @Flag(help: "Let anybody cut this member off from the others by gRPC (fault.proto): for experiments and tests only.")
    var enableFaults = false

    @Option(
        help: ArgumentHelp(
            "With --enable-faults: where a `swiftwater up` takes orders from the dashboard, and keeps the token for them. `up` says it itself.",
            valueName: "dir"))
    var control: String?

    @Option(help: ArgumentHelp("trace, debug, info, notice, warning, error or critical.", valueName: "level"))
    var logLevel = Logger.Level.info

    @Option(help: ArgumentHelp("How it writes its log to standard error: for people, or one JSON object a line.", valueName: "format"))
    var logFormat = LogStyle.text

    @Option(
        help: ArgumentHelp(
            "An OpenTelemetry collector (OTLP/HTTP), which gets spans of the requests that come with a sampled traceparent.",
            valueName: "http://host:port"))
    var traceEndpoint: TraceEndpoint?

    @Option(help: ArgumentHelp("With --trace-endpoint: the share of requests without a traceparent to trace, 0 to 1.", valueName: "share"))
    var traceSample = 0.0

    /// This value holds the flags alone. `merged` holds the environment and the file, too.
    func run() throws {
        do {
            let arguments = Array(CommandLine.arguments.dropFirst())
            let settings = try Settings(arguments: arguments, environment: ProcessInfo.processInfo.environment)
            if printConfig { print(settings.yaml) }
            let merged = try Self.parse(settings.arguments)
            let options: MemberOptions
            do { options = try merged.memberOptions() } catch { throw settings.failure(error.description) }
            let warnings =
                settings.ignoredVariables.map { "\($0) is no setting, and is ignored" }
                + [options.memoryWarning, options.exposureWarning].compactMap { $0 }
            guard checkConfig || printConfig else {
                let lines = MemberLog(member: merged.name ?? "swiftwaterd", style: merged.logFormat, level: merged.logLevel)
                return try Process.run(options, gateway: merged.gatewayOptions, lines: lines, warnings: warnings)
            }
            if checkConfig, let problem = options.certificateProblems.first { throw settings.failure(problem) }
            complain(warnings)
            if !printConfig { print("The configuration is valid.") }
        } catch let failure as SettingsFailure {
            complain(failure.lines)
            throw ExitCode.validationFailure
        }
    }

    private func complain(_ lines: [String]) {
        for line in lines { write(STDERR_FILENO, line + "\n", line.utf8.count + 1) }
    }

    private func memberOptions() throws(StartFailure) -> MemberOptions {
        var options = MemberOptions()
        options.name = name
        options.dataDirectory = dataDir
        options.listen = listen[0]
        options.alsoListen = Array(listen.dropFirst())
        options.advertise = advertise
        options.initialCluster = initialCluster?.members ?? []
        options.join = join
        options.isLearner = learner
        options.maxValueSize = maxValueSize?.bytes
        options.maxRequestSize = maxRequestSize?.bytes
        options.maxTransactionOperations = maxTxnOps
        options.quota = quota?.bytes
        if let memory {
            guard memory.bytes >= MemoryBudget.baseBytes / 2 else { throw .usage("--memory must be at least 64 MiB") }
            options.memory = MemoryBudget(bytes: memory.bytes)
        }
        options.replicaLimits.scrubPeriod = scrubPeriod.interval
        if let snapshotAfter {
            options.replicaLimits.snapshotLogBytes = snapshotAfter.bytes
            options.replicaLimits.leastDiskBytes = 0
        }
        options.heartbeatInterval = heartbeat.interval
        options.electionTimeout = electionTimeout.interval
        options.watchProgressInterval = watchProgressInterval.interval
        options.enableFaults = enableFaults
        options.credentials = try credentials()
        options.isInsecure = insecure
        (options.auditLog, options.auditsData) = (auditLog, auditData)
        options.http = http
        (options.traceEndpoint, options.traceSample) = (traceEndpoint, traceSample)
        try options.validate()
        return options
    }

    private var gatewayOptions: GatewayOptions {
        var gateway = GatewayOptions()
        gateway.names = httpNames?.split(separator: ",").map(String.init) ?? []
        gateway.names += (listen + [advertise, http].compactMap { $0 }).map(\.description)
        gateway.control = enableFaults ? control : nil
        return gateway
    }

    private func credentials() throws(StartFailure) -> CredentialStore? {
        guard cert != nil || key != nil || ca != nil || crl != nil else { return nil }
        guard let cert, let key, let ca else { throw .usage("--cert, --key and --ca go together") }
        do {
            return try CredentialStore(CredentialFiles(certificate: cert, key: key, authorities: ca, revocations: crl))
        } catch {
            throw .usage("--cert, --key, --ca or --crl: \(error)")
        }
    }
}
