import Base
import Keyspace

/// The numbers of the keys and ranges that are watched in one form.
struct KeyIndex: Sendable {
    /// One table of a million keys would hold up the loop for half a second when it grows.
    private static let shardCount = 64

    let form: WatchRequest.Form
    private var shards: [[Bytes: UInt64]] = []
    private var keyCount = 0
    private var spans = SpanTree()

    init(_ form: WatchRequest.Form) { self.form = form }

    var isEmpty: Bool { keyCount == 0 && spans.isEmpty }

    func number(of keys: KeyRange) -> UInt64? {
        switch keys {
        case .key(let key): keyCount == 0 ? nil : shards[Self.shard(of: key)][key]
        case .span(let start, let end): spans.number(from: start, before: end)
        }
    }

    /// Appends the numbers of all that hold `key`. Returns the work that it took, in looks.
    func find(_ key: UnsafeRawBufferPointer, into found: inout [UInt64]) -> Int {
        if keyCount > 0, let number = number(of: .key(Bytes(copying: key))) { found.append(number) }
        return spans.find(key) { found.append($0) }
    }

    mutating func insert(_ keys: KeyRange, number: UInt64) {
        switch keys {
        case .key(let key):
            if shards.isEmpty { shards = Array(repeating: [:], count: Self.shardCount) }
            shards[Self.shard(of: key)][key] = number
            keyCount += 1
        case .span(let start, let end): spans.insert(SpanTree.Span(start: start, end: end, number: number))
        }
    }

    mutating func remove(_ keys: KeyRange, number: UInt64) {
        switch keys {
        case .key(let key):
            shards[Self.shard(of: key)][key] = nil
            keyCount -= 1
        case .span(let start, let end): spans.remove(SpanTree.Span(start: start, end: end, number: number))
        }
    }

    private static func shard(of key: Bytes) -> Int { Int(CRC32C.of(key)) % shardCount }
}
