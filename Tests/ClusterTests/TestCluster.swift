import Foundation
import Glibc
import TestSupport

/// A cluster of real `swiftwaterd` processes on loopback, in a directory of its own.
///
/// The programs are those in `SWIFTWATER_BIN_DIR` (scripts/test: the release build), else the ones that were
/// built beside these tests.
final class TestCluster: Sendable {
    /// What strace does to a member's system calls, as words of its command line.
    struct Tampering: Sendable {
        var arguments: [String]

        /// Every sync of file data takes at least so much longer.
        static func slowSyncs(milliseconds: Int) -> Tampering {
            Tampering(arguments: ["-e", "trace=fdatasync,fsync", "-e", "inject=fdatasync,fsync:delay_enter=\(milliseconds * 1000)"])
        }

        /// Each thread's syncs fail with EIO from the `from`-th on.
        static func failingSyncs(from: Int) -> Tampering {
            Tampering(arguments: ["-e", "trace=fdatasync,fsync", "-e", "inject=fdatasync,fsync:error=EIO:when=\(from)+"])
        }

        /// No new file gets space until `stopTampering`. `-I 2` lets a signal detach strace.
        static let fullDisk = Tampering(arguments: ["-I", "2", "-e", "trace=fallocate", "-e", "inject=fallocate:error=ENOSPC"])
    }

    /// The product's own election timeout, for tests that replace leaders and tolerate any election.
    static let failover = ["--election-timeout", "500ms"]
    static let faults = ["--enable-faults"]
    static let frequentSnapshots = ["--snapshot-after", "4MiB"]

    private static let binaries =
        ProcessInfo.processInfo.environment["SWIFTWATER_BIN_DIR"].map { URL(filePath: $0) }
        ?? Repository.root.appending(path: ".build/debug")

    static func program(_ name: String) -> String { binaries.appending(path: name).path }

    let directory: URL
    let names: [String]
    let ports: [UInt16]
    /// How many of them the cluster begins with; the others join it.
    let founders: Int
    private let flags: [String]
    private let running = Locked<[String: TestProcess]>([:])
    private let gone = Locked(false)
    let clients = Locked<[String: TestClient]>([:])

    var endpoints: [String] { ports.map { "127.0.0.1:\($0)" } }
    func endpoint(of name: String) -> String { "127.0.0.1:\(ports[names.firstIndex(of: name)!])" }

    /// Every member gets `flags`. The election timeout is long unless they set it, so that a busy machine causes no election.
    init(members: Int = 3, newcomers: Int = 0, flags: [String] = []) throws {
        // On a real disk: in memory a sync costs nothing and means nothing.
        directory = Self.binaries.deletingLastPathComponent().appendingPathComponent("cluster-tests/\(UUID().uuidString)")
        try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
        names = (1...members + newcomers).map { "n\($0)" }
        ports = try freePorts(members + newcomers)
        founders = members
        self.flags = ["--election-timeout", "3s", "--io-threads", IOThreads.current] + flags
    }

    /// Starts a cluster, waits until every member serves, and takes it down afterwards whatever happened. When the
    /// body fails, the members' last words are part of the error.
    static func run(
        members: Int = 3, newcomers: Int = 0, tampering: [String: Tampering] = [:], flags: [String] = [],
        _ body: @Sendable (TestCluster) async throws -> Void
    ) async throws {
        let cluster = try TestCluster(members: members, newcomers: newcomers, flags: flags)
        try await cluster.withCleanUp {
            for name in cluster.names.prefix(members) { try cluster.start(name, tampering: tampering[name]) }
            try await cluster.waitUntilAllCaughtUp()
            try await body(cluster)
        }
    }

    /// Takes the cluster down after `body`, whatever happened.
    func withCleanUp(_ body: @Sendable () async throws -> Void) async throws {
        do {
            try await body()
        } catch {
            let words = lastWords()
            await destroy()
            throw TestFailure("\(error)\n\(words)")
        }
        await destroy()
    }

    /// Starts one of the first members, or one that joins at `join`. `under`: a command that becomes the member, such as `prlimit`.
    func start(
        _ name: String, join: String? = nil, tampering: Tampering? = nil, under: [String] = [], more: [String] = []
    ) throws {
        let cluster = zip(names, endpoints).prefix(founders).map { "\($0)=\($1)" }.joined(separator: ",")
        let way = join.map { ["--join", endpoint(of: $0)] } ?? ["--initial-cluster", cluster]
        // `-D`: strace watches from aside, and the process that we start is the member itself.
        let strace = tampering.map { ["strace", "-D", "-f", "-q", "-o", trace(of: name).path] + $0.arguments } ?? []
        let member = [Self.program("swiftwaterd"), "--name", name, "--data-dir", data(of: name).path, "--listen", endpoint(of: name)]
        let process = try TestProcess(under + strace + member + way + flags + more, log: log(of: name).path)
        running.withLock { $0[name] = process }
    }

    /// Ends the strace that `start` attached to this member.
    func stopTampering(with name: String) throws {
        let tracer = try self[name].statusField("TracerPid")
        guard tracer > 0 else { throw TestFailure("\(name) is not traced") }
        kill(pid_t(tracer), SIGTERM)
    }

    func isRunning(_ name: String) -> Bool { running.withLock { $0[name]?.isRunning ?? false } }

    subscript(_ name: String) -> TestProcess { running.withLock { $0[name]! } }

    func data(of name: String) -> URL { directory.appendingPathComponent(name) }
    func log(of name: String) -> URL { directory.appendingPathComponent("\(name).log") }
    func trace(of name: String) -> URL { directory.appendingPathComponent("\(name).strace") }
    func logText(of name: String) -> String { (try? String(contentsOf: log(of: name), encoding: .utf8)) ?? "" }

    /// SIGKILL to all at once: a power cut, as far as processes can tell.
    func killAll() async throws {
        let all = running.withLock { Array($0.values) }
        for process in all { process.signal(SIGKILL) }
        for process in all { try await process.waitForExit() }
    }

    /// Whether it was taken down: what works on it in the background ends then, too.
    var isGone: Bool { gone.now }

    private func destroy() async {
        gone.withLock { $0 = true }
        let all = running.withLock { running in
            defer { running.removeAll() }
            return Array(running.values)
        }
        for process in all { process.signal(SIGKILL) }
        for process in all { _ = try? await process.waitForExit() }
        try? FileManager.default.removeItem(at: directory)
    }

    /// The end of every member's log.
    private func lastWords() -> String {
        names.map { name in
            let status = running.withLock { $0[name]?.exitStatus }.map { "ended with \($0)" } ?? "running"
            return "--- \(name), \(status)\n" + logText(of: name).split(separator: "\n").suffix(15).joined(separator: "\n")
        }.joined(separator: "\n")
    }
}
