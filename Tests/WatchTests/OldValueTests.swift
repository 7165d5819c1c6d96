import Base
import Testing

@testable import Keyspace
@testable import Watch

@Suite("Watchers of old values")
struct OldValueTests {
    private static let valueBytes = 100_000
    private static let keys: [Bytes] = (0..<8).map { Bytes(utf8: "k\($0)") }

    private static func value(_ version: UInt64) -> Value {
        .data(Bytes(utf8: String(repeating: "0123456789", count: valueBytes / 10 - 1) + String(1_000_000_000 + version)))
    }

    /// Revisions 2 to 21 each write all keys, which is more than a step can read. The last one deletes the first key.
    private static func hall() throws -> WatchersTests.Hall {
        var hall = try WatchersTests.Hall()
        for revision in 2...21 as ClosedRange<UInt64> { try hall.write(keys.map { .set(key: $0, value: value(revision)) }) }
        try hall.write([.delete(key: keys[0])])
        hall.turn()
        return hall
    }

    @Test("A turn rebuilds a bounded number of bytes", arguments: [KeyRange.key(keys[0]), .prefix("k")], [false, true])
    func bounded(keys: KeyRange, wantsBefore: Bool) throws {
        var hall = try Self.hall()
        var inputs = [WatchInput.begin(1, WatchRequest(keys, wantsBefore: wantsBefore), from: 2)]
        var most = 0
        for _ in 0..<1_000 where hall.last(1)?.revision != 22 {
            let before = hall.space.rebuilds.bytes.rebuilt
            hall.now = hall.now + .milliseconds(100)
            hall.turn(all: exchange(&inputs, with: []))
            most = max(most, hall.space.rebuilds.bytes.rebuilt - before)
        }
        #expect(most > 0 && most <= 4 * WatchLimits().bytesPerTurn + 16 * Self.valueBytes)
        #expect(hall.space.rebuilds.bytes.rebuilt == hall.space.rebuilds.bytes.charged)
        let sets = hall.heard(1).filter { $0.kind == .set }
        #expect(sets.count == (keys.only == nil ? 160 : 20) && sets.allSatisfy { $0.now?.value == Self.value($0.revision) })
        #expect(sets.allSatisfy { $0.before?.value == (wantsBefore && $0.revision > 2 ? Self.value($0.revision - 1) : nil) })
    }

    @Test("Filters and progress rebuild nothing", arguments: [KeyRange.key(keys[0]), .prefix("k")])
    func nothing(keys: KeyRange) throws {
        var hall = try Self.hall()
        var progress = WatchRequest(keys)
        progress.form.wantsValues = false
        hall.turn(.begin(1, WatchRequest(keys, only: .delete), from: 2), .begin(2, progress, from: 2))
        hall.settle()
        #expect(hall.keys(1) == [Self.keys[0]] && hall.heard(2).count == (keys.only == nil ? 161 : 21))
        #expect(hall.space.rebuilds.bytes.rebuilt == 0)
    }
}
