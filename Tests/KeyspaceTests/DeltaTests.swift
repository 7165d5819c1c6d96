import Base
import Testing

@testable import Keyspace

extension SplitMix64 {
    fileprivate mutating func below(_ bound: Int) -> Int { Int(next(below: UInt64(bound))) }
    fileprivate mutating func noise(_ count: Int) -> [UInt8] { (0..<count).map { _ in UInt8(truncatingIfNeeded: next()) } }

    /// Overwrites, inserts, removes or repeats a few short runs.
    fileprivate mutating func edited(_ value: [UInt8], times: Int = 3) -> [UInt8] {
        var value = value
        for _ in 0..<times where value.count > 40 {
            let start = below(value.count - 20)
            let run = start..<start + below(20)
            switch below(4) {
            case 0: value.replaceSubrange(run, with: noise(run.count))
            case 1: value.insert(contentsOf: noise(run.count), at: start)
            case 2: value.removeSubrange(run)
            default: value.insert(contentsOf: Array(value[run]), at: below(value.count))
            }
        }
        return value
    }
}

@Suite struct DeltaTests {
    private func encode(_ value: [UInt8], against base: [UInt8], after prefix: Bytes = Bytes()) -> Bytes? {
        value.withUnsafeBytes { value in
            base.withUnsafeBytes { base in prefix.withUnsafeBytes { Delta.encode(value, against: base, after: $0) } }
        }
    }

    @Test("A delta gives the value back, and is shorter than half of it", arguments: 1...5 as ClosedRange<UInt64>)
    func roundTrip(seed: UInt64) {
        var dice = SplitMix64(seed: seed)
        var made = 0
        for round in 0..<400 {
            // A small alphabet makes many false matches.
            let base = dice.noise(dice.below(round % 50 == 0 ? 40_000 : 1_500)).map { $0 & [0xff, 1, 0][round % 3] }
            let value = dice.edited(base, times: dice.below(12))
            guard let delta = encode(value, against: base, after: "key") else { continue }
            made += 1
            #expect(delta.count - 3 < value.count / 2)
            #expect(Delta.decode(delta[3..<delta.count], against: Bytes(base), after: "k") == Bytes("k".utf8 + value))
        }
        #expect(made > 250)
    }

    @Test("A few edits cost a few bytes, and an unrelated value has no delta", arguments: [600, 4_000, 1_000_000])
    func sizes(count: Int) throws {
        var dice = SplitMix64(seed: 9)
        let base = dice.noise(count)
        #expect(try #require(encode(dice.edited(base), against: base)).count < 150)
        #expect(encode(dice.noise(count), against: base) == nil)
    }

    @Test("A damaged delta or base gives nothing, or the right value", arguments: 1...5 as ClosedRange<UInt64>)
    func damage(seed: UInt64) throws {
        var dice = SplitMix64(seed: seed)
        let base = dice.noise(800)
        let value = dice.edited(base)
        let delta = try #require(encode(value, against: base)).array
        var refused = 0
        for round in 0..<4_000 {
            var damaged = round % 2 == 0 ? delta : base
            for _ in 0...dice.below(3) {
                let place = dice.below(damaged.count)
                switch dice.below(4) {
                case 0: damaged.removeSubrange(max(place, 4)...)
                case 1: damaged.insert(contentsOf: repeatElement(0xff, count: dice.below(11)), at: place)
                default: damaged[place] ^= 1 << dice.below(8)
                }
            }
            let (badDelta, badBase) = round % 2 == 0 ? (damaged, base) : (delta, damaged)
            guard let decoded = Delta.decode(Bytes(badDelta), against: Bytes(badBase)) else {
                refused += 1
                continue
            }
            #expect(decoded == Bytes(value))
        }
        #expect(refused > 3_000)
    }
}

@Suite struct HistoryDeltaTests {
    private typealias Store = HistoryTests.Remembering

    private struct Editor {
        var dice: SplitMix64
        var values: [Bytes: [UInt8]] = [:]

        mutating func set(_ key: Bytes) -> Operation {
            let value = dice.edited(values[key] ?? dice.noise(2_000))
            values[key] = value
            return .set(key: key, value: .data(Bytes(value)))
        }

        mutating func command() -> Command {
            let key: Bytes = ["a", "b", "c"][dice.below(3)]
            return switch dice.below(30) {
            case 0: .single(.delete(key: key))
            case 1: .single(.set(key: key, value: .data("short")))
            case 2: .single(.set(key: key, value: .list([Bytes(repeatElement(120, count: 600))])))
            case 3, 4: .single(.append(key: key, suffix: "+"))
            case 5: .transaction([.delete(key: key), set(key)])
            case 6..<10: .transaction([set(key), set("b"), .get(key: key)])
            default: .single(set(key))
            }
        }
    }

    /// The bytes that the history holds by reference, and the most deltas that one key has in a row.
    private func memory(of history: History) -> (held: Int, longestChain: Int) {
        var (held, longest, chains) = (0, 0, [Bytes: Int]())
        for piece in history.pieces[history.first...] {
            var offset = 0
            while offset < piece.end {
                let change = piece.chunk.change(at: offset)
                let cell = piece.chunk.cell(of: change, at: offset)
                let key = cell[0..<Int(change.keyLength)]
                if change.flags.contains(.isHeld) { held += cell.count }
                chains[key] = change.flags.contains(.isDelta) ? chains[key, default: 0] + 1 : 0
                longest = max(longest, chains[key, default: 0])
                offset += change.size
            }
        }
        return (held, longest)
    }

    @Test("Similar values take little memory, also after a snapshot, and count as whole ones")
    func savings() throws {
        var store = try Store(seed: 1)
        var editor = Editor(dice: SplitMix64(seed: 1))
        for number in 0..<300 { try store.run(.single(editor.set(number % 3 == 0 ? "a" : "b"))) }
        let loaded = try Restored(joined(store.space.frozen().chunks())).contents.history
        for history in [store.space.contents.history, loaded] {
            #expect(history.cost > 300 * 1_500 && history.cost == store.space.pastBytes)
            #expect(memory(of: history).held < history.cost / 8 && memory(of: history).longestChain == 15)
        }
    }

    @Test("Reads of the past, watches and snapshots give the values that were written", arguments: 1...6 as ClosedRange<UInt64>)
    func past(seed: UInt64) throws {
        var store = try Store(seed: seed, HistoryLimits(ageMs: 2_500, bytes: 1 << 20))
        var editor = Editor(dice: SplitMix64(seed: seed))
        for round in 0..<3 {
            for number in 0..<150 { try store.run(editor.command(), timeMs: UInt64(round * 150 + number) * 10) }
            store.expectPast()
            let earliest = store.space.compactedRevision
            for revision in earliest + 1...store.space.revision {
                var reader = RevisionReader(store.space.freeze(revision: revision), of: .prefix(""), in: store.space)
                reader.read(withBefore: true) { [past = store.past] in
                    guard var change = $0 else { return true }
                    _ = change.rebuild()
                    #expect(change.before == past[revision - 1]?.first { $0.key == change.key })
                    return true
                }
            }
            store.space.forEachChange(of: "b", after: earliest, withBefore: true) { [past = store.past] change in
                var change = change
                _ = change.rebuild()
                #expect(change.now == past[change.revision]?.first { $0.key == "b" })
                #expect(change.before == past[change.revision - 1]?.first { $0.key == "b" })
                return true
            }
            let snapshot = joined(store.space.frozen().chunks(chunkBytes: 3_000))
            store.space.contents = try Restored(snapshot).contents
            #expect(joined(store.space.frozen().chunks(chunkBytes: 3_000)) == snapshot)
        }
    }

    @Test("A frozen version ignores the changes that follow it")
    func frozenVersion() throws {
        var store = try Store(seed: 1)
        var editor = Editor(dice: SplitMix64(seed: 2))
        for _ in 0..<8 { try store.run(.single(editor.set("a"))) }
        let frozen = store.space.frozen()
        let snapshot = joined(frozen.chunks())
        for _ in 0..<3 { try store.run(.single(editor.set("a"))) }
        #expect(joined(frozen.chunks()) == snapshot)
        for revision in 2...frozen.revision { #expect(HistoryTests.all(frozen.contents, at: revision) == store.past[revision]) }
    }

    @Test("An encoder counts the values that it keeps as bases, and lets go of them")
    func heldBases() throws {
        var store = try Store(seed: 1)
        var editor = Editor(dice: SplitMix64(seed: 3))
        for _ in 0..<2 { try store.run(.transaction([editor.set("a"), editor.set("b")])) }
        var encoder = SnapshotEncoder(store.space.frozen(), term: 1, configurationIndex: 1, configuration: Bytes(), chunkBytes: 5_000)
        while encoder.keysGiven < 2 { _ = encoder.next() }
        #expect(encoder.heldBytes > store.space.pastBytes + 3_000)
        while encoder.next() != nil {}
        #expect(encoder.heldBytes == 0)
    }

    @Test("A store whose history was turned off with changes in it can be loaded, written to and saved")
    func turnedOff() throws {
        var store = try Store(seed: 1)
        var editor = Editor(dice: SplitMix64(seed: 5))
        for _ in 0..<3 { try store.run(.single(editor.set("a"))) }
        store.space.contents.history.setLimits(HistoryLimits(bytes: 0))
        store.space.contents = try Restored(joined(store.space.frozen().chunks())).contents
        try store.run(.single(editor.set("a")))
        let loaded = try Restored(joined(store.space.frozen().chunks())).contents
        #expect(HistoryTests.all(loaded, at: loaded.revision) == store.past[loaded.revision])
    }

    @Test("A restore that turns a value into a list keeps the key's past")
    func restoredList() throws {
        var store = try Store(seed: 1)
        var editor = Editor(dice: SplitMix64(seed: 4))
        for _ in 0..<3 { try store.run(.single(editor.set("a"))) }
        store.space.restore(["item"], at: "a")
        store.remember()
        store.expectPast()
    }
}
