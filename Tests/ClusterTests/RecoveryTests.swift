import Base
import Foundation
import TestSupport
import Testing
import Wire

extension WithoutIOThreads {
    /// What docs/operate/recovery.md tells people to do.
    @Suite struct RecoveryTests {
        @Test(
            "Two of three members are lost: the third's directory makes a new cluster with every acknowledged write",
            .timeLimit(.minutes(4)))
        func majorityLost() async throws {
            try await TestCluster.run { cluster in
                let load = WriteLoad("w", on: cluster)
                try await load.waitForMore(500)
                let keys = await load.stop()
                try await cluster.waitUntilAllCaughtUp()
                let committed = try await cluster.client("n2").status().commitIndex.rawValue
                try await eventually("n2 has written down what is committed") {
                    try witnessedCommit(in: cluster.data(of: "n2")) >= committed
                }
                try await cluster.killAll()

                try cluster.start("n2")
                let alone = ["--endpoints", cluster.endpoint(of: "n2"), "--timeout", "5s"]
                try await eventually("n2 alone serves local reads") {
                    try await cluster.swiftwater(alone + ["get", keys[keys.count - 1], "--consistency", "local"]).status == 0
                }
                let file = cluster.directory.appendingPathComponent("backup").path
                for _ in 0..<2 {
                    let refused = try await cluster.swiftwater(alone + ["backup", file])
                    #expect(refused.status != 0 && refused.text.contains("--from DATA-DIR"), "\(refused.text)")
                    #expect(!refused.text.contains("backups under way"), "\(refused.text)")
                }
                let running = try await cluster.swiftwater(["backup", file, "--from", cluster.data(of: "n2").path])
                #expect(running.status == 69, "\(running.text)")
                try await cluster["n2"].killNow()

                let backup = try await cluster.swiftwater(["backup", file, "--from", cluster.data(of: "n2").path])
                #expect(backup.status == 0 && backup.text.contains("the last that n2 held"), "\(backup.text)")
                for source in [cluster.data(of: "n2").path, file] { try await expectRestored(source, keys) }
            }
        }

        /// The highest commit index in a witness of any segment (docs/internals/disk-format.md).
        private func witnessedCommit(in directory: URL) throws -> UInt64 {
            let names = try FileManager.default.contentsOfDirectory(atPath: directory.path).filter { $0.hasSuffix(".log") }
            let places = names.flatMap { name in [4096, 8192].map { (name, $0 + 52) } }
            return try places.map { name, offset in
                let file = try FileHandle(forReadingFrom: directory.appendingPathComponent(name))
                defer { try? file.close() }
                try file.seek(toOffset: UInt64(offset))
                return try (file.read(upToCount: 8) ?? Data()).reversed().reduce(0) { $0 << 8 | UInt64($1) }
            }.max() ?? 0
        }

        private func expectRestored(_ source: String, _ keys: [String]) async throws {
            let fresh = try TestCluster(members: 1)
            try await fresh.withCleanUp {
                let said = try await fresh.swiftwater([
                    "restore", source, "--data-dir", fresh.data(of: "n1").path, "--advertise", fresh.endpoint(of: "n1"),
                ])
                #expect(said.status == 0, "\(said.text)")
                if !source.hasSuffix("backup") { #expect(said.text.contains("the last that n2 held"), "\(said.text)") }
                try fresh.start("n1")
                try await fresh.waitForLeader()
                #expect(try await WriteLoad.lost(keys, at: fresh.client("n1")) == [])
            }
        }

        @Test(
            "The only member's log is damaged: it does not start, keeps its directory, and gives out what stands before the damage",
            .timeLimit(.minutes(2)))
        func damagedAlone() async throws {
            let cluster = try TestCluster(members: 1)
            try await cluster.withCleanUp {
                try cluster.start("n1")
                try await cluster.waitForLeader()
                let client = cluster.client("n1")
                for number in 0..<100 { try await client.set("k\(number)", "vk\(number)") }
                try await cluster["n1"].killNow()
                let segment = cluster.data(of: "n1").appendingPathComponent("segment-0000000000000001.log")
                var bytes = try Data(contentsOf: segment)
                let damaged = try #require(bytes.range(of: Data("k50".utf8)))
                bytes[damaged.lowerBound] ^= 1
                try bytes.write(to: segment)
                try cluster.start("n1")
                #expect(try await cluster["n1"].waitForExit() == 65)
                let log = cluster.logText(of: "n1")
                #expect(log.contains("this is the only member") && log.contains("Keep this directory"))

                let fresh = try TestCluster(members: 1)
                try await fresh.withCleanUp {
                    let said = try await fresh.swiftwater(
                        [
                            "restore", cluster.data(of: "n1").path, "--data-dir", fresh.data(of: "n1").path, "--advertise",
                            fresh.endpoint(of: "n1"), "--accept-loss",
                        ])
                    #expect(said.status == 0 && said.text.contains("DAMAGED: segment-0000000000000001.log"), "\(said.text)")
                    try fresh.start("n1")
                    try await fresh.waitForLeader()
                    let lost = try await WriteLoad.lost((0..<100).map { "k\($0)" }, at: fresh.client("n1"))
                    #expect(Set(lost) == Set((50..<100).map { "k\($0)" }))
                }
            }
        }
    }
}
