import Foundation
import SwiftwaterClient
import Synchronization
import Testing

/// Real members, as processes in a directory of their own. They end with the test.
final class Cluster: Sendable {
    /// Time enough for a machine that is busy with other tests.
    static let patient = Swiftwater.Options(timeout: .seconds(60))
    private static let programs = ProcessInfo.processInfo.environment["SWIFTWATER_BIN_DIR"] ?? ""

    let directory = NSTemporaryDirectory() + "swiftwater-library-\(UUID())"
    let ports: [Int]
    private let isSecure: Bool
    private let processes = Mutex<[Int: Process]>([:])

    var endpoints: [String] { ports.map { "127.0.0.1:\($0)" } }

    private init(members: Int, isSecure: Bool) {
        ports = (0..<members).map { _ in nextPort() }
        self.isSecure = isSecure
    }

    /// Gives `body` a cluster that has a leader, and a client of it; with TLS, the client is root.
    static func run(members: Int = 1, isSecure: Bool = false, _ body: (Cluster, Swiftwater) async throws -> Void) async throws {
        let cluster = Cluster(members: members, isSecure: isSecure)
        try FileManager.default.createDirectory(atPath: cluster.directory, withIntermediateDirectories: true)
        defer {
            for member in 0..<members { cluster.signal(member, SIGKILL) }
            try? FileManager.default.removeItem(atPath: cluster.directory)
        }
        var options = patient
        if isSecure {
            for line in ["ca", "member n0 127.0.0.1 localhost", "client root"] { try await cluster.command("certs \(line)") }
            let certs = cluster.directory + "/certs"
            options.tls = .init(caFile: "\(certs)/ca.crt", certificateFile: "\(certs)/root.crt", keyFile: "\(certs)/root.key")
        }
        for member in 0..<members { try cluster.start(member) }
        try await Swiftwater.withClient(endpoints: cluster.endpoints, options: options) { client in
            try await client.revoke(client.grantLease(ttl: .seconds(60)))
            try await body(cluster, client)
        }
    }

    func start(_ member: Int) throws {
        let all = endpoints.enumerated().map { "n\($0)=\($1)" }.joined(separator: ",")
        let line = "--name n\(member) --data-dir n\(member) --listen \(endpoints[member]) --initial-cluster \(all) --log-level error"
        let process = program("swiftwaterd", line, as: "n\(member)")
        try process.run()
        processes.withLock { $0[member] = process }
    }

    func signal(_ member: Int, _ signal: Int32) {
        processes.withLock { if let process = $0[member], process.isRunning { Glibc.kill(process.processIdentifier, signal) } }
    }

    func kill(_ member: Int) async throws {
        signal(member, SIGKILL)
        try await until { processes.withLock { $0[member]?.isRunning == false } }
    }

    /// Leaves a single member that knows none of its sessions.
    func wipe() async throws {
        try await kill(0)
        try FileManager.default.removeItem(atPath: directory + "/n0")
        try start(0)
    }

    /// Runs the command line.
    func command(_ line: String, input: String = "") async throws {
        let common = line.hasPrefix("certs") ? "" : "--endpoints \(endpoints.joined(separator: ",")) --timeout 60s"
        let process = program("swiftwater", "\(common) \(line)", as: common.isEmpty ? nil : "root")
        let pipe = Pipe()
        try pipe.fileHandleForWriting.write(contentsOf: Data(input.utf8))
        try pipe.fileHandleForWriting.close()
        process.standardInput = pipe
        try process.run()
        try await until { !process.isRunning }
        try #require(process.terminationStatus == 0, "swiftwater \(line)")
    }

    private func program(_ name: String, _ line: String, as identity: String?) -> Process {
        let tls = identity.map { isSecure ? "--ca certs/ca.crt --cert certs/\($0).crt --key certs/\($0).key" : "" } ?? ""
        let process = Process()
        process.executableURL = URL(filePath: "\(Self.programs)/\(name)")
        process.arguments = "\(tls) \(line)".split(separator: " ").map(String.init)
        process.currentDirectoryURL = URL(filePath: directory)
        process.standardOutput = FileHandle.nullDevice
        return process
    }
}
