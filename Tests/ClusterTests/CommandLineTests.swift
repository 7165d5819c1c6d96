import Foundation
import Glibc
import TestSupport
import Testing

extension WithoutIOThreads {
    /// The programs as a person starts them.
    @Suite struct CommandLineTests {
        private typealias Said = TestProcess.Said

        @Test("A client that names one dead member finds the others, the leader dead or not", .timeLimit(.minutes(2)))
        func deadMember() async throws {
            try await TestCluster.run { cluster in
                for round in 0..<2 {
                    let leader = try await cluster.waitForLeader()
                    let dead = round == 0 ? leader : cluster.names.first { $0 != leader }!
                    try await cluster[dead].killNow()
                    // The dead one is named first.
                    let others = cluster.names.filter { $0 != dead }.map(cluster.endpoint(of:))
                    let endpoints = ([cluster.endpoint(of: dead)] + others).joined(separator: ",")
                    let all = ["--endpoints", endpoints]
                    #expect(try await cluster.swiftwater(all + ["set", "k", "round \(round)"]) == Said(status: 0, text: "OK\n"))
                    #expect(try await cluster.swiftwater(all + ["get", "k"]) == Said(status: 0, text: "round \(round)\n"))
                    let status = try await cluster.swiftwater(all + ["status"])
                    #expect(status.text.contains("unreachable"), "\(status.text)")
                    try cluster.start(dead)
                    try await cluster.waitUntilCaughtUp(dead)
                }
            }
        }

        @Test("Every ending has its exit code", .timeLimit(.minutes(2)))
        func exitCodes() async throws {
            try await TestCluster.run { cluster in
                let all = ["--endpoints", cluster.endpoints.joined(separator: ",")]
                #expect(try await cluster.swiftwater(all + ["get", "missing"]) == Said(status: 1, text: "key not found: missing\n"))
                #expect(try await cluster.swiftwater(all + ["del", "missing"]).status == 1)
                #expect(try await cluster.swiftwater(all + ["strln", "missing"]) == Said(status: 0, text: "0\n"))
                #expect(try await cluster.swiftwater(all + ["set", "data", "x"]).status == 0)
                #expect(try await cluster.swiftwater(all + ["append", "--item", "data", "x"]).status == 2)
                #expect(try await cluster.swiftwater(all + ["set", "new", "1", "--if-absent"]) == Said(status: 0, text: "OK\n"))
                let refused = try await cluster.swiftwater(all + ["set", "new", "2", "--if-revision", "0"])
                #expect(refused.status == 1 && refused.text.hasPrefix("not written: new exists, at revision "))
                #expect(
                    try await cluster.swiftwater(all + ["transaction", "if value new = 1", "del new"]) == Said(status: 0, text: "1\n"))
                #expect(try await cluster.swiftwater(all + ["if", "exists", "new"]).status == 1)
                #expect(try await cluster.swiftwater(all + ["no-such-command"]).status == 64)
                let nobody = ["--endpoints", "127.0.0.1:\(try freePorts(1)[0])", "--timeout", "500ms"]
                #expect(try await cluster.swiftwater(nobody + ["get", "k"]).status == 3)
            }
        }

        @Test("up starts a cluster, stops it on Ctrl-C, and brings the same one back", .timeLimit(.minutes(2)))
        func up() async throws {
            let cluster = try TestCluster(members: 6)
            try await cluster.withCleanUp {
                let data = cluster.directory.appendingPathComponent("up").path
                let log = cluster.directory.appendingPathComponent("up.log")
                let (base, httpBase) = (cluster.ports[0], cluster.ports[3])
                let client = ["--endpoints", "127.0.0.1:\(base)"]
                for round in 0..<2 {
                    let ports = ["--base-port", "\(base)", "--http-base-port", "\(httpBase)"]
                    let up = try TestProcess([TestCluster.program("swiftwater"), "up", "--data-dir", data] + ports, log: log.path)
                    do {
                        try await eventually("\(round + 1) times a leader is announced") {
                            let text = try String(contentsOf: log, encoding: .utf8)
                            return text.components(separatedBy: " leads, in term").count == round + 2
                        }
                    } catch {
                        // Its members are its own to stop: kill -9 would leave them behind.
                        up.signal(SIGINT)
                        try await up.waitForExit()
                        throw error
                    }
                    if round == 0 {
                        #expect(try await cluster.swiftwater(client + ["set", "kept", "yes"]).status == 0)
                    } else {
                        #expect(try await cluster.swiftwater(client + ["get", "kept"]) == Said(status: 0, text: "yes\n"))
                    }
                    up.signal(SIGINT)
                    try await up.waitForExit()
                    #expect(try await cluster.swiftwater(["--endpoints", "127.0.0.1:\(base)", "--timeout", "300ms", "ping"]).status == 3)
                }
            }
        }
    }
}
