import Base
import Testing

@testable import EtcdFiles
@testable import Keyspace

/// A store with everything that etcd's schema lacks.
private struct Sample: ~Copyable {
    var keyspace = Keyspace()

    init(seed: Int, writes: Int) throws {
        var draw = Draw(seed)
        keyspace.contents.raise(to: .newest)
        keyspace.contents.history.setLimits(HistoryLimits(ageMs: 77_000, bytes: 5 << 20))
        keyspace.restore(StoredLease(id: 7, ttlMs: 1500, isOwn: false, isOver: false))
        keyspace.restore(StoredLease(id: 1 << 60, ttlMs: 9000, isOwn: false, isOver: true))
        keyspace.restore(StoredLease(id: .max, ttlMs: 9000, isOwn: false, isOver: false))
        let role = UserRole("ops", administers: true, permissions: [Permission(.read, .prefix("")), Permission(.write, .key("k"))])
        let users = [User("root", passwordHash: draw.bytes(49), roles: ["root"]), User("ann", roles: ["ops"], quota: Quota(requests: 5))]
        keyspace.restore(AuthTable(isOn: false, revision: 9, users: users, roles: [role]))
        for _ in 0..<writes { try write((0..<draw.one(of: [1, 1, 20])).map { _ in Self.operation(&draw) }) }
    }

    private static func operation(_ draw: inout Draw) -> Operation {
        let (key, value) = (Bytes(utf8: "k\(draw.below(400))"), Value.data(draw.bytes(draw.one(of: [0, 9, 9, 9, 1500]))))
        return switch draw.below(8) {
        case 0, 1: .delete(key: key)
        case 2: .set(key: key, value: .list(draw.one(of: [[], ["a", "\"\n"]])))
        case 3: .setLeased(key: key, value: value, lease: draw.one(of: [.own(ttlMs: 2500), .granted(id: 7), .granted(id: .max)]))
        default: .set(key: key, value: value)
        }
    }

    mutating func write(_ operations: [Operation]) throws {
        let command = Command.transaction(Transaction(operations))
        let entry = Entry(
            term: 1, index: keyspace.appliedIndex.next, kind: .command, timeMs: 5000, version: Command.rangingVersion,
            data: Command.fold(command.encode(), awaited: 0))
        if case .failed(let failure) = try keyspace.apply(entry, wantsResult: true).result { throw failure }
    }

    var origin: BackupOrigin {
        BackupOrigin(
            head: BackupHead(cluster: ClusterID(1), member: MemberID(2), takenMs: 3, index: keyspace.appliedIndex),
            content: SnapshotEncoder(keyspace.frozen(), term: 1, configurationIndex: 0, configuration: "c").head)
    }

    func snapshot(batchSize: Int = 1000) -> Bytes {
        var encoder = EtcdSnapshotEncoder(KeyspaceExport(keyspace.frozen(), batchSize: batchSize), origin: origin, pieceBytes: 1 << 16)
        var file = Bytes()
        while let piece = encoder.next() { file = file.appending(piece) }
        return file
    }

    func buckets() throws -> Buckets {
        try BoltFile.holding(snapshot()).contents(of: ["key", "lease", "meta", "auth", "authUsers", "authRoles", "swiftwater"])
    }

    /// Loads the snapshot after etcd has made a change to it.
    func afterEtcd(_ change: (inout Buckets) -> Void) throws -> Loaded {
        var buckets = try buckets()
        buckets["meta"]?["consistent_index"] = Bytes(bigEndian: 1)
        change(&buckets)
        return try Loaded(boltBytes(buckets))
    }
}

/// What a restore keeps.
private struct Kept: Equatable {
    var entries: [Bytes: KeyEntry] = [:]
    var leases: [UInt64: LeaseTable.Terms] = [:]
    var auth: AuthTable
    var limits: HistoryLimits
    var revision: UInt64

    init(_ contents: KeyspaceContents) {
        (auth, limits, revision) = (contents.auth, contents.history.limits, contents.revision)
        contents.map.forEach(in: .prefix("")) { entries[$0.key] = KeyEntry($0) }
        contents.leases.forEach(after: 0) { id, terms in
            leases[id] = terms
            // etcd's format has no log time, so a lease gets its whole time to live again.
            leases[id]?.endMs = 0
            return true
        }
    }
}

private struct Loaded {
    let kept: Kept
    let origin: BackupOrigin?
    let warnings: [String]

    init(_ bytes: Bytes) throws(EtcdFileError) {
        let file = try EtcdFile(BoltFile.holding(bytes), quota: 0, nowMs: 9000)
        (kept, origin, warnings) = (Kept(file.keyspace.contents), file.origin, file.warnings)
    }
}

@Suite struct EtcdSnapshotTests {
    @Test(arguments: 0..<40) func aStoreIsReadBackWhole(seed: Int) throws {
        var sample = try Sample(seed: seed, writes: seed * 3)
        sample.keyspace.contents.auth.isOn = seed % 2 == 0
        if seed % 3 == 1 { sample.keyspace.contents.jump(to: 1 << 45) }
        // Early releases could leave keys without their lease.
        if seed % 5 == 1 { sample.keyspace.contents.leases.remove(7) }
        let (file, expected, origin) = (sample.snapshot(batchSize: 1 + seed), Kept(sample.keyspace.contents), sample.origin)
        _ = PageAudit(file[0..<file.count - 32])
        let loaded = try Loaded(file)
        #expect(loaded.kept == expected)
        #expect(loaded.origin == origin)
        let last = try sample.buckets()["key"]?.keys.max().flatMap { StoredRevision($0) }
        #expect(last?.main ?? 1 == expected.revision)
    }

    @Test(arguments: [1, 7, 100_000]) func sampledBatchesKeepTheOrder(revisions: Int) {
        var (draw, map, expected) = (Draw(revisions), OrderedMap(), [KeyEntry]())
        for number in 0..<UInt64(5000) {
            let revision = UInt64(1 + draw.below(revisions))
            let record = Record(key: Bytes(bigEndian: number), value: .data(""), created: 1, modified: revision, version: 1)
            map.update(record.key) { _ in record }
            expected.append(KeyEntry(record))
        }
        let isSame = Array(RevisionOrder(map, batchSize: 1024)) == expected.sorted { ($0.modified, $0.key) < ($1.modified, $1.key) }
        #expect(isSame)
    }

    @Test func nativeRecordsApplyOnlyToWhatEtcdLeftAlone() throws {
        var sample = try Sample(seed: 1, writes: 20)
        try sample.write([.set(key: "list", value: .list(["a"])), .setLeased(key: "leased", value: .data(""), lease: .granted(id: 7))])
        var before = Kept(sample.keyspace.contents)
        before.leases = before.leases.mapValues { LeaseTable.Terms(ttlMs: $0.isOver ? 1000 : $0.ttlMs) }
        let untouched = try sample.afterEtcd { _ in }
        #expect(untouched.kept == before)
        #expect(untouched.origin == nil)

        var expected = before
        expected.revision += 1
        let entry = KeyEntry(key: "list", value: .data("[\"a\"]"), created: before.revision, modified: expected.revision, version: 2)
        expected.entries["list"] = entry
        let put = BoltRecord(entry, at: StoredRevision(main: entry.modified, sub: 0, isDeletion: false))
        let written = try sample.afterEtcd { $0["key"]?[put.key] = put.value.appending(put.suffix) }
        #expect(written.kept == expected)

        let granted = try sample.afterEtcd { $0["lease"]?[Bytes(bigEndian: 7)] = [8, 7, 16, 2] }
        #expect(granted.kept.leases[7]?.ttlMs == 2000)
        let revoked = try sample.afterEtcd { $0["lease"]?[Bytes(bigEndian: 7)] = nil }
        #expect(revoked.kept.leases[7] == nil)

        let enabled = try sample.afterEtcd { $0["auth"]?["authEnabled"] = [1] }
        #expect(enabled.kept.auth.isOn)
        let recreated = try sample.afterEtcd { $0["auth"]?["authRevision"] = Bytes(bigEndian: 14) }
        #expect(recreated.kept.auth[role: "ops"]?.administers == false)
        #expect(recreated.kept.auth[user: "root"] == before.auth[user: "root"])
        #expect(recreated.warnings.count == 1)
        let deleted = try sample.afterEtcd { $0["authUsers"]?["ann"] = nil }
        #expect(deleted.kept.auth[user: "ann"] == nil)
    }

    @Test(arguments: [1, 1000] as [UInt64]) func aWatchMayStartAtABumpedRevision(bump: UInt64) throws {
        let sample = try Sample(seed: 1, writes: 5)
        let marker = StoredRevision(main: sample.keyspace.revision + bump, sub: 0, isDeletion: false)
        var buckets = try sample.buckets()
        buckets["key"]?[marker.bytes] = Bytes()
        buckets["meta"]?["scheduledCompactRev"] = marker.bytes
        let file = try EtcdFile(BoltFile.holding(boltBytes(buckets)), quota: 0, nowMs: 9000)
        let revisions: Set = [file.keyspace.revision, file.keyspace.compactedRevision, file.keyspace.earliestChange]
        let isSame = Kept(file.keyspace.contents).entries == Kept(sample.keyspace.contents).entries
        #expect(revisions == [marker.main])
        #expect(isSame)
    }

    /// Without the checksum, damage to a value or to padding goes unnoticed. It must still not trap or hang.
    @Test(arguments: 1...8) func damageIsReported(seed: Int) throws {
        let whole = try Sample(seed: seed, writes: 8).snapshot()
        var (draw, refusals) = (Draw(seed), 0)
        func isRefused(_ bytes: Bytes) -> Bool {
            do { _ = try Loaded(bytes) } catch {
                #expect(error.description.hasPrefix("test.db is "))
                return error.code == .damaged
            }
            return false
        }
        for _ in 0..<200 {
            var bytes = whole.array
            let offset = 4096 * draw.below(whole.count / 4096) + draw.below(draw.one(of: [16, 100, 600]))
            bytes[offset] ^= draw.one(of: [1, 2, 0x10, 0x80, 0xff])
            let (file, cut) = (bytes.withUnsafeBytes { Bytes(copying: $0) }, whole[0..<draw.below(whole.count - 32)])
            #expect(isRefused(file))
            #expect(isRefused(cut))
            if isRefused(file[0..<file.count - 32]) { refusals += 1 }
        }
        #expect(refusals > 40)
    }
}
