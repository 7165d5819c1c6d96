import Base
import Testing

@testable import Keyspace

import enum Keyspace.Operation

extension Keyspace {
    fileprivate init(quotas: [PrefixQuota]) throws {
        self.init()
        try log(.featureLevel, FeatureLevel.newest.encode())
        for quota in quotas { try log(.prefixQuota, quota.encode()) }
    }

    @discardableResult
    fileprivate mutating func log(_ kind: Entry.Kind, _ data: Bytes) throws -> Outcome {
        try apply(Entry(term: 1, index: appliedIndex.next, kind: kind, timeMs: 1, version: 1, data: data), wantsResult: false)
    }

    /// For each operation, the prefix whose quota refuses it, or "". The leader's early verdict on a plain write must be the same.
    fileprivate mutating func refusals(_ operations: Operation...) throws -> [Bytes] {
        var prefixes: [Bytes] = []
        for operation in operations {
            let (early, before) = (quotaRefusal(ofEncoded: Command.single(operation).encode(), version: 1), digestOfEverything())
            var excess: QuotaExcess?
            if case .failed(let failure) = try run(operation).result, case .overPrefixQuota(let found) = failure.reason { excess = found }
            if case .set = operation { #expect(early == excess?.failure) }
            let isUnchanged = digestOfEverything() == before
            #expect(isUnchanged == (excess != nil))
            prefixes.append(excess?.prefix ?? "")
        }
        return prefixes
    }
}

@Suite struct PrefixQuotaTests {
    private func set(_ key: String, _ size: Int = 1) -> Operation {
        .set(key: Bytes(utf8: key), value: .data(Bytes(repeatElement(7, count: size))))
    }

    @Test("every way to add a key is refused at the limit, by its net effect")
    func keys() throws {
        var store = try Keyspace(quotas: [PrefixQuota("a/", keys: 2)])
        #expect(
            try store.refusals(set("a/1"), set("a/2"), set("a/3"), set("a"), set("a0"), set("a/2", 9_000)) == ["", "", "a/", "", "", ""])
        let adding: [Operation] = [
            .append(key: "a/3", suffix: "x"), .appendItem(key: "a/3", item: "x"), .transact([set("b"), set("a/3"), set("a/3")]),
            .setLeased(key: "a/3", value: .data("x"), lease: .own(ttlMs: 1_000)), .transact([.delete(key: "a/1"), set("a/1"), set("a/3")]),
        ]
        for operation in adding { #expect(try store.refusals(operation) == ["a/"]) }
        let clear = Operation.deleteRange(.prefix("a/"), wantsBefore: false)
        #expect(try store.refusals(.transact([set("a/3"), .delete(key: "a/1")]), .transact([clear, set("a/3"), set("a/4")])) == ["", ""])
        try store.log(.prefixQuota, PrefixQuota("a/").encode())
        #expect(try store.refusals(set("a/5")) == [""])
    }

    @Test("far over its quota, every key can still be marked for deletion, but cannot grow for ever", arguments: [false, true])
    func roomForUpdates(isForEach: Bool) throws {
        var store = try Keyspace(quotas: [])
        for number in 0..<100 { try store.run(set("t/a/\(number)", 500)) }
        try store.log(.prefixQuota, PrefixQuota(isForEach ? "t/" : "t/a/", bytes: 1_000, isForEach: isForEach).encode())
        #expect(try store.refusals(set("t/a/new"), set("t/a/0", 5_000)) == ["t/a/", "t/a/"])
        for number in 0..<100 { #expect(try store.refusals(set("t/a/\(number)", 756)) == [""]) }
        #expect(try store.refusals(set("t/a/0", 757), set("t/a/0", 1), .delete(key: "t/a/1")) == ["t/a/", "", ""])
    }

    @Test("a rule for each folder knows custom resources, spares leases, and gives way to a folder's own rule")
    func folders() throws {
        var store = try Keyspace(quotas: [
            PrefixQuota("/registry/", keys: 1, isForEach: true), PrefixQuota("/registry/pods/", keys: 2), PrefixQuota("/", keys: 11),
        ])
        for (folder, most) in [("secrets/", 1), ("a.io/cats/", 1), ("a.io/dogs/", 1), ("pods/", 2), ("leases/", 3)] {
            let path = "/registry/" + folder
            #expect(
                try store.refusals(set(path + "x/1"), set(path + "y/2"), set(path + "z/3"))
                    == (0..<3).map { $0 < most ? "" : Bytes(utf8: path) })
        }
        #expect(try store.refusals(set("/registry/a"), set("/registry/z"), set("/x"), set("/registry/q/1")) == ["", "", "", "/"])
        let uses = store.quotaSurvey.measure()
        #expect(uses.map(\.used.keys) == [11, 1, 2])
        #expect(uses[1].folders.map(\.name) == ["/registry/a.io/cats/", "/registry/a.io/dogs/", "/registry/secrets/"])
    }

    @Test("the rules are limited in number, and a snapshot keeps them")
    func snapshots() throws {
        var store = try Keyspace(quotas: [])
        try store.run(set("1"))
        for number in 0..<PrefixQuota.mostRules {
            try store.log(.prefixQuota, PrefixQuota(Bytes(utf8: "\(number)"), bytes: number).encode())
        }
        #expect(
            try store.log(.prefixQuota, PrefixQuota("x", keys: 1).encode()).result
                == .failed(OperationFailure(operation: 0, reason: .tooManyQuotas)))
        var (encoder, bytes) = (
            SnapshotEncoder(store.frozen(), term: 1, configurationIndex: 0, configuration: Bytes(), chunkBytes: 4_080), [UInt8]()
        )
        while let chunk = encoder.next() { bytes += chunk.array }
        let (restored, kept) = (try Restored(bytes), store.contents.quotas)
        #expect(restored.contents.quotas == kept && restored.head.format == 7)
        #expect(PrefixQuota("a", bytes: 0, keys: 200, isForEach: true).encode() == [1, 0x61, 1, 0xc9, 1, 1])
    }

    @Test("the sizes of folders equal the sums of their keys")
    func sizes() throws {
        var store = try Keyspace(quotas: [])
        var random = SplitMix64(seed: 5)
        for _ in 0..<30_000 {
            let key = randomKey(&random, among: 20_000)
            try store.run(
                random.next(below: 4) == 0
                    ? Operation.delete(key: key) : .set(key: key, value: .data(Bytes(repeatElement(7, count: Int(random.next(below: 30))))))
            )
        }
        store.contents.map.checkInvariants()
        for prefix: Bytes in ["", "deep", "deep/", "deep/deep/deep/", "key-0", "missing", [0xff]] {
            var sums: [Bytes: KeySize] = [:]
            for record in store.contents.map.all where record.key.hasPrefix(prefix) {
                let name = record.key.array.dropFirst(prefix.count + 1).firstIndex(of: 0x2f).map { record.key[0..<$0 + 1] } ?? record.key
                sums[name] = sums[name, default: KeySize()] + KeySize(record)
            }
            let expected = sums.sorted { ($1.value.bytes, $0.key) < ($0.value.bytes, $1.key) }.prefix(20)
            let report = store.frozen().folders(under: prefix, limit: 20)
            #expect(report.rows.map(\.name) == expected.map(\.key) && report.rows.map(\.size) == expected.map(\.value))
            #expect(report.rowCount == sums.count && report.total == sums.values.reduce(KeySize(), +))
        }
    }
}
