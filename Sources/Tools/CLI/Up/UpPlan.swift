import Base
import Client
import Console

/// The members that `up` starts, and where they keep their things.
package struct UpPlan: Equatable, Sendable {
    package struct Member: Equatable, Sendable {
        package var name: String
        package var address: Endpoint
        /// Where it serves the dashboard; nil in a cluster that was made without.
        var http: Endpoint?
    }

    package var directory: String
    package var members: [Member]
    /// Whether the members take faults on purpose.
    package var enablesFaults = false
    var usesTLS = false
    /// `up --test`.
    var isForTest = false
    /// Each member's `--memory`; nil: it finds its own.
    var memberMemory: UInt64?

    /// More would be a strange cluster for one machine.
    static let maxNodes = 9
    static let defaultDirectory = "swiftwater-data-cluster"
    static let defaultNodes = 3
    static let defaultPort: UInt16 = 7401
    /// From a member's port to its dashboard's, unless `--http-base-port` says otherwise.
    static let httpDistance = 1_000
    /// Above it, Linux hands ports out to outgoing connections, and one could take a member's.
    static let firstEphemeralPort = 32768

    /// A new cluster, or the one that `stored` describes (the text of its `cluster` file). Nodes and port are nil
    /// when the user said nothing of them.
    package init(
        directory: String, nodes: Int?, basePort: UInt16?, httpBasePort: UInt16? = nil, stored: String?
    ) throws(UsageError) {
        self.directory = directory
        if let stored {
            members = try Self.members(in: stored, directory: directory)
            if let nodes, nodes != members.count {
                throw UsageError(
                    "\(directory) holds a cluster of \(members.count) members, not \(nodes)",
                    hint: "omit --nodes to start it, or choose another --data-dir for a new one")
            }
            if let basePort, basePort != members[0].address.port {
                throw UsageError(
                    "\(directory) holds a cluster whose ports begin at \(members[0].address.port), not \(basePort)",
                    hint: "omit --base-port to start it, or choose another --data-dir for a new one")
            }
            if let httpBasePort { try serveHTTP(from: Int(httpBasePort)) }
            return
        }
        let count = nodes ?? Self.defaultNodes
        let first = Int(basePort ?? Self.defaultPort)
        guard (1...Self.maxNodes).contains(count) else {
            throw UsageError("--nodes must be from 1 to \(Self.maxNodes), not \(count)")
        }
        guard first > 0, first + count <= Self.firstEphemeralPort else {
            throw UsageError(
                "--base-port \(first) leaves no room for \(count) ports below \(Self.firstEphemeralPort)",
                hint: "higher ports are reserved for outgoing connections")
        }
        members = (0..<count).map {
            Member(name: "n\($0 + 1)", address: Endpoint(host: "127.0.0.1", port: UInt16(first + $0)))
        }
        try serveHTTP(from: httpBasePort.map(Int.init) ?? first + Self.httpDistance)
    }

    /// Gives each member a port for its dashboard.
    private mutating func serveHTTP(from first: Int) throws(UsageError) {
        let ports = first..<first + members.count
        guard first > 0, ports.upperBound <= Self.firstEphemeralPort else {
            throw UsageError(
                "dashboard ports starting at \(first) must all be below \(Self.firstEphemeralPort)",
                hint: "choose others with --http-base-port")
        }
        if let member = members.first(where: { ports.contains(Int($0.address.port)) }) {
            throw UsageError("--http-base-port \(first) gives a dashboard the port of \(member.name)")
        }
        for place in members.indices {
            members[place].http = Endpoint(host: "127.0.0.1", port: UInt16(first + place))
        }
    }

    /// What `DIR/cluster` says: a line `NAME ADDRESS HTTP-ADDRESS` for each member, the last where there is one.
    var stored: String {
        members.map { member in "\(member.name) \(member.address)\(member.http.map { " \($0)" } ?? "")\n" }.joined()
    }

    private static func members(in stored: String, directory: String) throws(UsageError) -> [Member] {
        var members: [Member] = []
        for line in stored.split(separator: "\n") {
            let words = line.split(separator: " ")
            do {
                guard (2...3).contains(words.count) else { throw Endpoint.Failure.empty }
                members.append(
                    Member(
                        name: String(words[0]), address: try Endpoint(parsing: String(words[1])),
                        http: words.count == 3 ? try Endpoint(parsing: String(words[2])) : nil))
            } catch {
                throw UsageError("\(directory)/cluster has a line that is not NAME HOST:PORT: '\(line)'")
            }
        }
        guard !members.isEmpty else { throw UsageError("\(directory)/cluster names no members") }
        return members
    }

    func dataDirectory(_ member: Member) -> String { "\(directory)/\(member.name)" }
    package func log(_ member: Member) -> String { "\(directory)/\(member.name).log" }
    func processFile(_ member: Member) -> String { "\(directory)/\(member.name).pid" }

    var certificates: CertificateDirectory { CertificateDirectory(path: directory + "/certs") }
    /// The client whose certificate is made with the members'.
    static let clientName = "admin"

    /// What `swiftwaterd` is started with.
    package func arguments(_ member: Member) -> [String] {
        let memory = memberMemory.map { ["--memory", "\($0)"] } ?? []
        // Half the default, so that a test's first election ends within a second of the start.
        let timing = isForTest ? ["--election-timeout", "250ms"] : []
        let words =
            [
                "--name", member.name, "--data-dir", dataDirectory(member), "--listen", "\(member.address)",
                "--initial-cluster", members.map { "\($0.name)=\($0.address)" }.joined(separator: ","),
            ] + memory + timing
        return words + (member.http.map { ["--http", "\($0)"] } ?? []) + (enablesFaults ? ["--enable-faults"] : [])
            + (usesTLS
                ? [
                    "--ca", certificates.authority, "--cert", certificates.certificate(member.name), "--key",
                    certificates.key(member.name), "--crl", certificates.revocations,
                ] : [])
    }

    var endpoints: String { members.map(\.address.description).joined(separator: ",") }

    /// What a shell has to be told to reach this cluster; nil when `swiftwater` looks there by itself.
    package var export: String? {
        var settings: [String] = []
        if members[0].address != Program.defaultEndpoint {
            settings.append("\(Program.environmentVariable)=\(endpoints)")
        }
        if usesTLS {
            settings.append("SWIFTWATER_CA=\(certificates.authority)")
            settings.append("SWIFTWATER_CERT=\(certificates.certificate(Self.clientName))")
            settings.append("SWIFTWATER_KEY=\(certificates.key(Self.clientName))")
        }
        return settings.isEmpty ? nil : "export " + settings.joined(separator: " ")
    }
}

extension UpPlan {
    /// What stands on the terminal once the cluster works.
    func suggestions(process: Int32, token: String? = nil) -> [String] {
        func line(_ command: String, _ meaning: String) -> String {
            "  " + command + String(repeating: " ", count: max(2, 32 - command.count)) + meaning
        }
        // Behind the `#`: no server hears of it, and no log.
        let key = token.map { "#token=\($0)" } ?? ""
        let scheme = usesTLS ? "https" : "http"
        let dashboard = members[0].http.map { ["The dashboard, at any member: \(scheme)://\($0)/\(key)", ""] } ?? []
        return dashboard + ["Try, in another terminal:"] + (export.map { ["  " + $0] } ?? []) + [
            line("swiftwater", "open a prompt"),
            line("swiftwater set greeting hello", "write a key"),
            line("swiftwater status", "show the leader and replication progress"),
        ]
            + (usesTLS
                ? [
                    "  curl --cacert $SWIFTWATER_CA --cert $SWIFTWATER_CERT --key $SWIFTWATER_KEY https://\(members[0].address)/admin/status",
                    "  grpcurl -cacert $SWIFTWATER_CA -cert $SWIFTWATER_CERT -key $SWIFTWATER_KEY \(members[0].address) swiftwater.v1.KV/Ping",
                    "  Python:  grpc.secure_channel('\(members[0].address)', grpc.ssl_channel_credentials(",
                    "             *(open(os.environ['SWIFTWATER_' + name], 'rb').read() for name in ('CA', 'KEY', 'CERT'))))",
                    "  Browser: import $SWIFTWATER_CA, and the file created by:",
                    "             openssl pkcs12 -export -in $SWIFTWATER_CERT -inkey $SWIFTWATER_KEY -out admin.p12",
                ] : [])
            + [
                line("kill -9 \(process)", "kill the leader, then check status again"),
                "Ctrl-C stops them all; run the same command to restart the cluster.",
            ]
    }
}
