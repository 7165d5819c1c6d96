import Base
import Foundation
import Glibc
import TestSupport
import Testing
import Wire

extension WithoutIOThreads {
    /// Members that are killed, at any instant.
    @Suite struct CrashTests {
        @Test("kill -9 of the leader under load: the others go on, and nothing acknowledged is lost", .timeLimit(.minutes(5)))
        func leaderKilled() async throws {
            try await TestCluster.run(flags: TestCluster.failover) { cluster in
                let load = WriteLoad("crash", on: cluster)
                for _ in 0..<5 {
                    let leader = try await cluster.waitForLeader()
                    try await cluster[leader].killNow()
                    try await load.waitForMore(200)
                    try cluster.start(leader)
                    try await cluster.waitUntilCaughtUp(leader)
                }
                let keys = await load.stop()
                #expect(try await WriteLoad.lost(keys, at: cluster.client("n1")) == [])
                #expect(cluster.names.contains { cluster.logText(of: $0).contains("the leader, has closed its connection") })
            }
        }

        @Test("kill -9 of all members under load: every acknowledged write is there", .timeLimit(.minutes(5)))
        func allKilled() async throws {
            try await TestCluster.run(flags: TestCluster.failover) { cluster in
                var kept: [String] = []
                for round in 0..<3 {
                    let load = WriteLoad("all\(round)", on: cluster)
                    try await load.waitForMore(500)
                    try await cluster.killAll()
                    kept += await load.stop()
                    for name in cluster.names { try cluster.start(name) }
                    try await cluster.waitUntilAllCaughtUp()
                    #expect(try await WriteLoad.lost(kept, at: cluster.client(cluster.names[round % 3])) == [])
                }
                print("kill -9 of all members: \(kept.count) acknowledged writes, all there")
            }
        }

        @Test("Large writes that a follower holds while nobody leads all succeed", .timeLimit(.minutes(2)))
        func heldWrites() async throws {
            try await TestCluster.run { cluster in
                let leader = try await cluster.waitForLeader()
                let others = cluster.names.filter { $0 != leader }
                // The other one has more of the log, so that it is elected, and this one passes its writes on.
                try await cluster[others[0]].killNow()
                try await cluster.client(leader).set("color", "green")
                try await cluster[leader].killNow()
                cluster[others[1]].freeze()
                // After a restart it withholds its vote for one election timeout, which must end while it holds the writes.
                try cluster.start(others[0], more: TestCluster.failover)
                let follower = cluster.client(others[0])
                try await eventually("it is back") { try await follower.status().leader.isEmpty }
                let value = String(repeating: "x", count: 1_000_000)
                let writes = try await follower.start(11) { try await follower.set("large\($0)", value) }
                // A request of the same size behind them is refused for its key when they have arrived.
                await #expect(throws: CallFailure.self) { try await follower.getLocal(value) }
                cluster[others[1]].thaw()
                for write in writes { _ = try await write.value }
            }
        }

        @Test("A leader that was frozen for longer than an election answers no stale reads", .timeLimit(.minutes(2)))
        func frozenLeader() async throws {
            try await TestCluster.run { cluster in
                for round in 0..<3 {
                    let old = try await cluster.waitForLeader()
                    try await cluster.client(old).set("color", "old \(round)")
                    cluster[old].freeze()
                    let other = try await cluster.waitForLeader()
                    try await cluster.client(other).set("color", "new \(round)")
                    // These wait in the old leader's socket: when it wakes up it still believes that it leads.
                    let reads = try await cluster.client(old).start(20) { _ in try await cluster.client(old).get("color") }
                    cluster[old].thaw()
                    for read in reads {
                        // An error is an honest answer; an old value is not.
                        if case .success(let value) = await read.result { #expect(value == "new \(round)") }
                    }
                    try await cluster.waitUntilCaughtUp(old)
                    #expect(try await cluster.client(old).get("color") == "new \(round)")
                }
            }
        }

        @Test("A follower that missed 100,000 entries catches up", .timeLimit(.minutes(5)))
        func laggingFollower() async throws {
            try await TestCluster.run { cluster in
                let leader = try await cluster.waitForLeader()
                let follower = cluster.names.first { $0 != leader }!
                try await cluster[follower].killNow()
                let before = try await cluster.client(leader).status().lastLogIndex
                let load = WriteLoad("lag", on: cluster, at: [leader], writers: 256)
                try await eventually("100,000 entries", within: 240) { load.acknowledged >= 100_000 }
                let keys = await load.stop()
                #expect(try await cluster.client(leader).status().lastLogIndex >= before.advanced(by: 100_000))
                try cluster.start(follower)
                try await cluster.waitUntilCaughtUp(follower)
                for key in [keys[0], keys[keys.count / 2], keys[keys.count - 1]] {
                    #expect(try await cluster.client(follower).getLocal(key) == "v" + key)
                }
                // It now counts for the majority: with the third member gone, writes go on.
                let third = cluster.names.first { $0 != leader && $0 != follower }!
                try await cluster[third].killNow()
                try await cluster.client(leader).set("after", "x")
            }
        }

        @Test("Without a majority nothing is acknowledged; local reads go on; with one again, so do writes", .timeLimit(.minutes(2)))
        func noMajority() async throws {
            try await TestCluster.run { cluster in
                let leader = try await cluster.waitForLeader()
                try await cluster.client(leader).set("color", "green")
                try await cluster.waitUntilAllCaughtUp()
                let others = cluster.names.filter { $0 != leader }
                for name in others { try await cluster[name].killNow() }
                await #expect(throws: CallFailure.self) { try await cluster.client(leader).set("color", "red", seconds: 1) }
                await #expect(throws: CallFailure.self) { try await cluster.client(leader).get("color", seconds: 1) }
                #expect(try await cluster.client(leader).getLocal("color") == "green")
                for name in others { try cluster.start(name) }
                try await cluster.waitUntilAllCaughtUp()
                // The write of unknown outcome may have been kept or not; what was acknowledged may not be lost.
                #expect(["green", "red"].contains(try await cluster.client(others[0]).get("color")))
            }
        }
    }
}
