import Base
import Foundation
import Keyspace
import Testing

@testable import EtcdFiles

/// The expectations are from `Apply` and `checkTxn` in etcd 3.7.0, and from `removeNeedlessRangeReqs` in 3.4 to 3.6.
@Suite("Replaying a transaction whose read fails")
struct ReplayTests {
    private static let own: UInt64 = 7
    private static let other: UInt64 = 8
    private static let downgrading: Bytes = #"{"target-version":"3.6.0","enabled":true}"#

    private func field(_ number: Int, _ parts: Bytes...) -> Bytes {
        var writer = ByteWriter()
        writer.writeTag(field: number, .lengthDelimited)
        writer.writeVarint(UInt64(parts.reduce(0) { $0 + $1.count }))
        for part in parts { writer.write(part) }
        return writer.finish()
    }

    private func field(_ number: Int, varint: UInt64) -> Bytes {
        var writer = ByteWriter()
        writer.writeTag(field: number, .varint)
        writer.writeVarint(varint)
        return writer.finish()
    }

    private func request(_ body: Bytes, servedBy member: UInt64 = own) -> Bytes {
        field(100, field(1, varint: member << 48)).appending(body)
    }

    /// Puts a key at revisions 2 to 4, and compacts to 3. A transaction then reads it at `revision`, and deletes it.
    private func isDeleted(
        cluster: [Bytes: Bytes], readAt revision: UInt64, servedBy member: UInt64 = other, then later: [Bytes] = []
    ) throws -> Bool {
        let put = request(field(4, field(1, "k"), field(2, "v")))
        let read = field(2, field(1, field(1, "k"), field(4, varint: revision)))
        let transaction = request(field(6, read, field(2, field(3, field(1, "k")))), servedBy: member)
        let log = WrittenLog(requests: [put, put, put, request(field(7, field(1, varint: 3))), transaction] + later)
        let folder = FileManager.default.temporaryDirectory.appendingPathComponent("member-\(UUID())")
        defer { try? FileManager.default.removeItem(at: folder) }
        let database = boltBytes(["key": [:], "meta": [:], "cluster": cluster])
        for (name, content) in [("snap/db", database.array), ("wal/\(hexadecimal(0))-\(hexadecimal(0)).wal", log.files[0])] {
            let file = folder.appendingPathComponent(name)
            try FileManager.default.createDirectory(at: file.deletingLastPathComponent(), withIntermediateDirectories: true)
            try Data(content).write(to: file)
        }
        let etcd = try StoppedEtcd(EtcdFolder(at: folder.path), maxLearners: 1)
        var loaded = try EtcdFile(BoltFile(etcd.databasePath), quota: 0, nowMs: 0)
        try etcd.replay(onto: &loaded.keyspace, .init(electionTimeout: .seconds(1)) { $0 }) { _, _ in }
        let isDeleted = loaded.keyspace.entry(for: "k") == nil
        #expect(loaded.keyspace.revision == (isDeleted ? 5 : 4))
        return isDeleted
    }

    @Test("From 3.7 on, every member refuses it", arguments: [own, other])
    func from37(member: UInt64) throws {
        for version: Bytes in ["3.7.0", "3.10.0"] {
            let deleted = try [2, 3, 99].map { try isDeleted(cluster: ["clusterVersion": version], readAt: $0, servedBy: member) }
            #expect(deleted == [false, true, false])
        }
    }

    @Test("Up to 3.6, only the member that served it refuses it", arguments: ["3.4.0", "3.5.0", "3.6.0"], [2, 99] as [UInt64])
    func before37(version: String, revision: UInt64) throws {
        let cluster: [Bytes: Bytes] = ["clusterVersion": Bytes(utf8: version)]
        #expect(try isDeleted(cluster: cluster, readAt: revision))
        #expect(try !isDeleted(cluster: cluster, readAt: revision, servedBy: Self.own))
    }

    @Test("The version may be only in the log, even after the transaction")
    func versionInLog() throws {
        let upgrade = request(field(1300, field(1, "3.7.0")))
        #expect(try !isDeleted(cluster: ["clusterVersion": "3.6.0"], readAt: 2, then: [upgrade]))
        #expect(try !isDeleted(cluster: [:], readAt: 2, then: [upgrade]))
        let version2 = Bytes(joining: [field(1, varint: 1), field(2, "PUT"), field(3, "/0/version"), field(4, "3.5.0")])
        #expect(try isDeleted(cluster: [:], readAt: 2, then: [version2]))
    }

    @Test("If the release is unknown, the replay stops, but only where releases differ")
    func doubt() throws {
        let clusters: [[Bytes: Bytes]] = [[:], ["clusterVersion": "3.0.0"], ["clusterVersion": "3.6.0", "downgrade": Self.downgrading]]
        for cluster in clusters {
            let error = #expect(throws: EtcdFileError.self) { try isDeleted(cluster: cluster, readAt: 2) }
            #expect(error.map { "\($0)".contains("entry 5") } == true)
            #expect(try isDeleted(cluster: cluster, readAt: 3))
            #expect(try !isDeleted(cluster: cluster, readAt: 2, servedBy: Self.own))
        }
    }
}
