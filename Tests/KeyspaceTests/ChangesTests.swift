import Base
import Testing

@testable import Keyspace

@Suite("Changes, as watchers read them")
struct ChangesTests {
    /// Reads on from `cursor`, at most `most` changes; those that left all as it was are not among them.
    static func read(_ space: borrowing Keyspace, _ cursor: inout ChangeCursor, most: Int = .max, withBefore: Bool = true) -> [KeyChange] {
        var changes: [KeyChange] = []
        var looked = 0
        space.forEachChange(after: &cursor) { key, position in
            looked += 1
            if var change = space.change(at: position, withBefore: withBefore) {
                _ = change.rebuild()
                #expect(change.key == Bytes(copying: key))
                changes.append(change)
            }
            return looked < most
        }
        return changes
    }

    /// What became of each key between two states that are one revision apart, in the order of the keys.
    private static func difference(_ before: [KeyEntry], _ after: [KeyEntry], _ revision: UInt64) -> [KeyChange] {
        let past = Dictionary(uniqueKeysWithValues: before.map { ($0.key, $0) })
        let present = Set(after.map(\.key))
        let set = after.filter { $0.modified == revision }.map { KeyChange(key: $0.key, revision: revision, now: $0, before: past[$0.key]) }
        let deleted = before.filter { !present.contains($0.key) }.map {
            KeyChange(key: $0.key, revision: revision, now: nil, before: $0)
        }
        return (set + deleted).sorted { $0.key < $1.key }
    }

    private static func sorted(_ changes: [KeyChange]) -> [KeyChange] {
        changes.sorted { ($0.revision, $0.key) < ($1.revision, $1.key) }
    }

    @Test("Each revision's changes are what differs between the store before it and after it", arguments: 1...20)
    func model(seed: UInt64) throws {
        var store = try HistoryTests.Remembering(seed: seed, HistoryLimits(bytes: seed % 2 == 0 ? 40_000 : 1 << 30))
        for number in 0..<1_000 {
            try store.runAny()
            if number % 100 == 0 { store.space.sweep() }
        }
        let (first, last) = (store.space.compactedRevision, store.space.revision)
        let expected = (first + 1...last).flatMap { Self.difference(store.past[$0 - 1] ?? [], store.past[$0] ?? [], $0) }
        var cursor = ChangeCursor(after: first)
        #expect(Self.sorted(Self.read(store.space, &cursor)) == expected)
        #expect(cursor == store.space.present)

        // In portions, which may end within a revision.
        cursor = ChangeCursor(after: first)
        var portions: [KeyChange] = []
        while cursor.revision < last {
            portions += Self.read(store.space, &cursor, most: 1 + Int(store.samples.number(5)))
            let known = expected.filter { $0.revision <= cursor.revision }
            #expect(portions.starts { $0.revision <= cursor.revision } == known.count)
        }
        #expect(Self.sorted(portions) == expected)

        // From any revision on.
        for revision in stride(from: first, through: last, by: 37) {
            cursor = ChangeCursor(after: revision)
            #expect(Self.sorted(Self.read(store.space, &cursor)) == expected.filter { $0.revision > revision })
        }
    }

    @Test("Whoever follows hears all of it, while the past goes behind him and when a snapshot takes the store's place", arguments: 1...10)
    func follow(seed: UInt64) throws {
        var store = try HistoryTests.Remembering(seed: seed, HistoryLimits(bytes: 20_000))
        var cursor = store.space.present
        var heard: [KeyChange] = []
        for number in 0..<2_000 {
            try store.runAny(timeMs: UInt64(number) * 20)
            store.space.sweep()
            if number % 300 == 299 {
                store.space.contents = try Restored(joined(store.space.frozen().chunks())).contents
            }
            if store.samples.number(4) == 0 { heard += Self.read(store.space, &cursor, most: 1 + Int(store.samples.number(12))) }
        }
        heard += Self.read(store.space, &cursor)
        #expect(store.space.compactedRevision > 100)
        let expected = (2...store.space.revision).flatMap { Self.difference(store.past[$0 - 1] ?? [], store.past[$0] ?? [], $0) }
        #expect(Self.sorted(heard) == expected)
    }

    @Test("The versions of a key give the same changes as a scan, also after a snapshot", arguments: 1...20)
    func versions(seed: UInt64) throws {
        var store = try HistoryTests.Remembering(seed: seed, HistoryLimits(bytes: seed % 2 == 0 ? 40_000 : 1 << 30))
        for number in 0..<1_000 {
            try store.runAny()
            if number % 100 == 0 { store.space.sweep() }
            if number == 900, seed > 10 { store.space.contents = try Restored(joined(store.space.frozen().chunks())).contents }
        }
        for revision in stride(from: store.space.compactedRevision, through: store.space.revision, by: 61) {
            var cursor = ChangeCursor(after: revision)
            for (key, expected) in Dictionary(grouping: Self.read(store.space, &cursor), by: \.key) {
                var found: [KeyChange] = []
                store.space.forEachChange(of: key, after: revision, withBefore: true) {
                    found.append($0)
                    _ = found[found.count - 1].rebuild()
                    return true
                }
                #expect(found == expected)
            }
        }
    }

    @Test("A key that one entry makes and deletes has not changed")
    func passing() throws {
        var store = try HistoryTests.Remembering(seed: 1)
        var cursor = store.space.present
        try store.run(.transaction([.set(key: "a", value: .data("1")), .set(key: "b", value: .data("2")), .delete(key: "a")]))
        #expect(Self.read(store.space, &cursor).map(\.key) == ["b"])
        #expect(Self.read(store.space, &cursor) == [])
    }

    @Test("What a key was before comes only when it is wanted")
    func before() throws {
        var store = try HistoryTests.Remembering(seed: 1)
        try store.run(.single(.set(key: "a", value: .data("1"))))
        var cursor = store.space.present
        try store.run(.single(.set(key: "a", value: .data("2"))))
        try store.run(.single(.delete(key: "a")))
        var other = cursor
        #expect(Self.read(store.space, &cursor).map(\.before?.value) == [.data("1"), .data("2")])
        #expect(Self.read(store.space, &other, withBefore: false).map(\.before) == [nil, nil])
    }
}

extension [KeyChange] {
    /// How many of the first are so.
    fileprivate func starts(_ isSo: (KeyChange) -> Bool) -> Int { prefix(while: isSo).count }
}
