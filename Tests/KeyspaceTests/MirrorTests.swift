import Base
import Testing

@testable import Keyspace

/// A store that follows an etcd: its revisions are that one's.
@Suite("Mirrors")
struct MirrorTests {
    private static func set(
        _ key: Bytes, _ value: Bytes, at revision: UInt64, created: UInt64? = nil, version: UInt64 = 1, lease: UInt64 = 0
    )
        -> KeyChange
    {
        let now = KeyEntry(
            key: key, value: .data(value), created: created ?? revision, modified: revision, version: version, lease: lease)
        return KeyChange(key: key, revision: revision, now: now)
    }

    private static func delete(_ key: Bytes, at revision: UInt64) -> KeyChange { KeyChange(key: key, revision: revision, now: nil) }

    /// What etcd has stored: compacted at 10, and at revision 13.
    private static func mirror() -> Keyspace {
        var loader = MirrorLoader(compacted: 10, leases: [Lease(id: 7, ttlMs: 5_000)], nowMs: 1_700_000_000_000)
        for change in [
            set("old", "1", at: 3), set("many", "9", at: 9, created: 2, version: 8, lease: 7),
            set("many", "10", at: 11, created: 2, version: 9),
            set("new", "a", at: 12, lease: 7), delete("old", at: 12), set("new", "b", at: 13, created: 12, version: 2, lease: 7),
        ] { loader.add(change) }
        var keyspace = loader.finish()
        keyspace.beginAnew(at: 100, revision: nil)
        return keyspace
    }

    private static func apply(_ batch: MirrorBatch, to keyspace: inout Keyspace) throws -> UInt64 {
        let entry = Entry(
            term: 1, index: keyspace.appliedIndex.next, kind: .mirror, timeMs: 1_700_000_001_000, version: batch.version,
            data: batch.encode())
        #expect(Keyspace.objection(to: entry) == nil)
        return try keyspace.apply(entry, wantsResult: true).revision
    }

    private static func changes(of keyspace: borrowing Keyspace, after revision: UInt64) -> [KeyChange] {
        var cursor = ChangeCursor(after: revision)
        var places: [UInt64] = []
        keyspace.forEachChange(after: &cursor) { _, place in
            places.append(place)
            return true
        }
        return places.compactMap { keyspace.change(at: $0, withBefore: false) }
    }

    @Test("What etcd has stored becomes a store with the same revisions, and with the past that etcd knows")
    func loads() throws {
        let keyspace = Self.mirror()
        #expect(keyspace.revision == 13 && keyspace.isMirror && keyspace.compactedRevision == 10)
        #expect(keyspace.entry(for: "many") == Self.set("many", "10", at: 11, created: 2, version: 9).now)
        #expect(keyspace.entry(for: "new") == Self.set("new", "b", at: 13, created: 12, version: 2, lease: 7).now)
        #expect(keyspace.entry(for: "old") == nil)
        let then = try keyspace.read(.past(10, .get(key: "many")))
        #expect(then == .value(.data("9"), revision: 9, created: 2, version: 8, lease: 7))
        #expect(try keyspace.read(.past(11, .get(key: "old"))) == .value(.data("1"), revision: 3, created: 3, version: 1, lease: 0))
        #expect(Self.changes(of: keyspace, after: 10).map(\.revision) == [11, 12, 12, 13])
        #expect(keyspace.frozen().keys(ofLease: 7, after: Bytes(), most: 9, maxBytes: 99) == ["new"])
    }

    @Test("One entry takes over several revisions under their numbers, and once however often it comes")
    func follows() throws {
        var keyspace = Self.mirror()
        let batch = MirrorBatch(
            after: 13,
            changes: [
                Self.set("a", "1", at: 14, lease: 8), Self.delete("new", at: 14), Self.set("a", "2", at: 15, created: 14, version: 2),
                Self.set("b", "3", at: 16, lease: 9),
            ], leases: [Lease(id: 8, ttlMs: 9_000), Lease(id: 7)])
        #expect(try Self.apply(batch, to: &keyspace) == 16)
        let digest = keyspace.frozen().digest(at: 16)
        #expect(try Self.apply(batch, to: &keyspace) == 16)
        #expect(keyspace.frozen().digest(at: 16) == digest)
        #expect(Self.changes(of: keyspace, after: 13) == batch.changes)
        // One of them had ended in etcd already, and 7 had a key until now.
        #expect([7, 8, 9].map { keyspace.timeToLive(of: $0) } == [5_000, 9_000, 60_000])
        #expect(try Self.apply(MirrorBatch(after: 16, leases: [Lease(id: 7)]), to: &keyspace) == 16)
        #expect(keyspace.timeToLive(of: 7) == nil)
        #expect(try Self.apply(MirrorBatch(after: 16, leases: [Lease(id: 9, ttlMs: 3_600_000)]), to: &keyspace) == 16)
        #expect(keyspace.timeToLive(of: 9) == 3_600_000)
        // One that comes too early.
        #expect(try Self.apply(MirrorBatch(after: 17, changes: [Self.set("c", "1", at: 18)]), to: &keyspace) == 16)
        #expect(keyspace.entry(for: "c") == nil)
    }

    @Test("A mirror stays one in snapshots, until an entry ends it; then its revisions go on, or jump when etcd is lost")
    func ends() throws {
        for (end, revision) in [(13, 13), (2_000_000_000, 2_000_000_000)] as [(UInt64, UInt64)] {
            var encoder = SnapshotEncoder(Self.mirror().frozen(), term: 1, configurationIndex: 1, configuration: Bytes())
            var decoder = SnapshotDecoder()
            while let chunk = encoder.next() { try decoder.feed(chunk) }
            var keyspace = try decoder.finish()
            #expect(keyspace.isMirror && keyspace.revision == 13)
            #expect(try Self.apply(MirrorBatch(after: 13, end: end), to: &keyspace) == revision)
            #expect(keyspace.isMirror == false)
            #expect(keyspace.compactedRevision == (end == 13 ? 10 : revision))
            #expect(
                try Self.apply(MirrorBatch(after: revision, changes: [Self.set("a", "1", at: revision + 1)]), to: &keyspace) == revision)
            let set = Command.single(.set(key: "a", value: .data("1"))).encode()
            let entry = Entry(term: 1, index: keyspace.appliedIndex.next, kind: .command, timeMs: 1_700_000_002_000, data: set)
            #expect(try keyspace.apply(entry, wantsResult: true).revision == revision + 1)
        }
    }

    @Test("Ranges and single changes make one revision in their order; the end of a lease makes one too")
    func followsBulk() throws {
        var keyspace = Self.mirror()
        let keys: [Bytes] = ["a", "b", "c", "d", "e", "f"]
        _ = try Self.apply(MirrorBatch(after: 13, changes: keys.map { Self.set($0, "1", at: 14, lease: 7) }), to: &keyspace)
        var batch = MirrorBatch(after: 14, changes: [Self.set("x", "1", at: 15)])
        batch.deletions = [.init(position: 0, start: "d", end: "f"), .init(position: 1, start: "a", end: "c")]
        for _ in 0..<2 { #expect(try Self.apply(batch, to: &keyspace) == 15) }
        #expect(Self.changes(of: keyspace, after: 14).map(\.key) == ["d", "e", "x", "a", "b"])
        var revocation = MirrorBatch(after: 15)
        revocation.revoked = 7
        #expect(try Self.apply(revocation, to: &keyspace) == 16)
        #expect(Self.changes(of: keyspace, after: 15) == ["c", "f", "new"].map { Self.delete($0, at: 16) })
        for position in [2, Int.max] {
            batch.deletions[0].position = position
            #expect(throws: Command.Failure.self) { try MirrorBatch(decoding: batch.encode(), version: 2) }
        }
    }

    @Test("A lease stays held through a correction and the switch-over, until it is released or the store is restored")
    func holdsLeases() throws {
        for restores in [false, true] {
            var keyspace = Self.mirror()
            var (hold, release) = (MirrorBatch(after: 0), MirrorBatch(after: 0))
            (hold.held, release.released) = ([7], [7])
            #expect(Entry.neededLevel(.mirror, version: hold.version) == .quotas)
            _ = try Self.apply(hold, to: &keyspace)
            _ = try Self.apply(MirrorBatch(after: 13, leases: [Lease(id: 7, ttlMs: 9_000)], end: 13), to: &keyspace)
            let held = keyspace.timeToLiveIfHeld(7)
            if restores { keyspace.beginAnew(at: 200, revision: 99) } else { _ = try Self.apply(release, to: &keyspace) }
            // An open store holds nothing more.
            _ = try Self.apply(hold, to: &keyspace)
            let released = keyspace.timeToLiveIfHeld(7)
            #expect(held == .seconds(9) && released == nil)
        }
    }

    @Test("A batch that leaves out a revision, or was cut or changed, is refused or reads as a batch that can be applied")
    func refuses() throws {
        let gap = MirrorBatch(after: 13, changes: [Self.set("a", "1", at: 14), Self.set("a", "1", at: 16)])
        #expect(throws: Command.Failure.self) { try MirrorBatch(decoding: gap.encode(), version: 1) }
        let early = MirrorBatch(after: 13, changes: [Self.set("a", "1", at: 13)])
        #expect(throws: Command.Failure.self) { try MirrorBatch(decoding: early.encode(), version: 1) }
        let batch = MirrorBatch(
            after: 13, changes: [Self.set("a", "1", at: 14, lease: 8), Self.delete("new", at: 15)], leases: [Lease(id: 8, ttlMs: 9_000)])
        let bytes = batch.encode().array
        #expect(try MirrorBatch(decoding: Bytes(bytes), version: 1) == batch)
        for place in bytes.indices {
            for value in [0, 1, 0x7f, 0x80, 0xff] as [UInt8] {
                var changed = bytes
                changed[place] = value
                guard let other = try? MirrorBatch(decoding: Bytes(changed), version: 1) else { continue }
                var keyspace = Self.mirror()
                _ = try Self.apply(other, to: &keyspace)
            }
            guard let short = try? MirrorBatch(decoding: Bytes(bytes[..<place]), version: 1) else { continue }
            #expect(short.changes.count < 2)
        }
    }
}
