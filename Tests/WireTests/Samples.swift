import Base
import Consensus
import Keyspace
import Wire

/// A message as Wire writes it, what protobuf's JSON calls it, and how to read it back.
struct Sample {
    /// The message's name in the .proto files.
    var type: String
    var bytes: Bytes
    var json: [String: Any]
    /// Whether these bytes, read by Wire, are what was written. Throws what the decoder throws.
    var check: (Bytes) throws -> Bool

    init(
        _ type: String, _ bytes: Bytes, _ json: [String: Any], check: @escaping (Bytes) throws -> Bool
    ) {
        self.type = type
        self.bytes = bytes
        self.json = json
        self.check = check
    }
}

/// Random values, the same for the same seed, with a liking for the corners: zero, the largest, empty.
struct Random {
    var generator: SplitMix64

    init(seed: UInt64) { generator = SplitMix64(seed: seed) }

    mutating func below(_ bound: Int) -> Int { Int(generator.next(below: UInt64(bound))) }
    mutating func bool() -> Bool { below(2) == 0 }
    mutating func pick<T>(_ choices: [T]) -> T { choices[below(choices.count)] }

    mutating func number() -> UInt64 {
        switch below(5) {
        case 0: 0
        case 1: UInt64(below(200))
        case 2: generator.next() & 0xffff_ffff
        case 3: .max
        default: generator.next()
        }
    }

    mutating func bytes(_ sizes: Range<Int>) -> Bytes {
        Bytes((0..<sizes.lowerBound + below(sizes.count)).map { _ in UInt8(truncatingIfNeeded: generator.next()) })
    }

    mutating func key() -> Bytes { bytes(1..<pick([2, 20, 300])) }
    mutating func data() -> Bytes { bytes(0..<pick([1, 40, 2_000])) }

    /// Zero bytes, four-byte characters and emptiness included.
    mutating func text() -> String {
        (0..<below(12)).map { _ in pick(["a", "Z", "0", " ", "\0", "é", "水", "🌊", "\u{fffd}"]) }.joined()
    }

    mutating func list() -> ItemList { ItemList((0..<below(6)).map { _ in Bytes(utf8: text()) }) }
    mutating func value() -> Value { bool() ? .data(data()) : .list(list()) }
    mutating func revision() -> UInt64 { number() }

    mutating func operation() -> KeyOperation {
        switch below(9) {
        case 0: .ping
        case 1: .get(key: key()).at(number())
        case 2: below(3) > 0 ? .set(key: key(), value: value()) : .setLeased(key: key(), value: value(), lease: keyLease())
        case 3: .strlen(key: key()).at(number())
        case 4: .delete(key: key())
        case 5: .append(key: key(), suffix: data())
        case 6: .appendItem(key: key(), item: Bytes(utf8: text()))
        case 7: .increment(increment())
        default: .keys(prefix: data(), startAfter: data(), limit: number()).at(number())
        }
    }

    private mutating func increment() -> KeyIncrement {
        let ends = [Int64(bitPattern: number()), Int64(bitPattern: number())].sorted()
        let bounds = bool() ? ends[0]...ends[1] : Int64.min...Int64.max
        return KeyIncrement(key(), by: Int64(bitPattern: number()), ttlMs: bool() ? nil : 1_000 + UInt64(below(1_000)), within: bounds)
    }

    private mutating func keyLease() -> KeyLease {
        let lease: KeyLease = bool() ? .granted(id: number() | 1) : .own(ttlMs: 1_000 + UInt64(below(1_000_000)))
        return below(3) > 0 ? lease : .kept(ifMissing: bool() ? lease : nil)
    }

    mutating func condition() -> Condition {
        let keys: KeyRange = bool() ? .key(key()) : .span(from: data(), before: bool() ? nil : key())
        let relation = pick(Condition.Relation.allCases)
        let target: Condition.Target =
            switch below(5) {
            case 0: .version(number())
            case 1: .created(number())
            case 2: .modified(number())
            case 3: .lease(number())
            default: .value(value())
            }
        return Condition(keys, relation, target)
    }

    /// `depth`: how many transactions it stands in.
    mutating func transaction(depth: Int = 0) -> Transaction {
        let operations = (0...below(5)).map { _ in step(depth) }
        guard depth > 0 || bool() else { return Transaction(operations) }
        return Transaction(
            if: (0..<below(3)).map { _ in condition() }, operations, otherwise: (0..<below(3)).map { _ in step(depth) })
    }

    private mutating func step(_ depth: Int) -> KeyOperation {
        depth < 3 && below(6) == 0 ? .transact(transaction(depth: depth + 1)) : operation()
    }

    /// The results of a transaction, some of them of others within it.
    mutating func results(depth: Int = 0) -> [OperationResult] {
        (0..<below(6)).map { _ in
            depth < 3 && below(6) == 0 ? .transaction(results(depth: depth + 1), succeeded: bool()) : result()
        }
    }

    mutating func result() -> OperationResult {
        switch below(8) {
        case 0: .pong
        case 1:
            bool() ? .value(value(), revision: revision(), created: number(), version: number(), lease: number()) : .value(nil, revision: 0)
        case 2: .set
        case 3: .length(number())
        case 4: .deleted(previous: bool() ? value() : nil)
        case 5: .appended(length: number())
        case 6: .incremented(Int64(bitPattern: number()))
        default: .keys((0..<below(5)).map { _ in key() })
        }
    }

    /// `isClients`: as a client sends it, with what it awaits.
    mutating func requestID(isClients: Bool = false) -> Wire.RequestID? {
        bool() ? nil : Wire.RequestID(sessionID: number() | 1, sequence: number(), lowestAwaited: isClients ? number() : 0)
    }

    mutating func header() -> Header {
        Header(
            cluster: ClusterID(number()), group: number(), from: MemberID(number()), to: MemberID(number()),
            term: Term(number()))
    }

    mutating func members() -> [Configuration.Member] {
        (0..<below(5)).map {
            Configuration.Member(
                id: MemberID(UInt64($0) << 40 | generator.next() & 0xff_ffff_ffff), name: "n\($0)\(text())",
                address: text(), standing: pick([.learner, .voter, .joining]), priority: UInt8(below(256)))
        }
    }

    mutating func logged() -> PlacedConfiguration? {
        bool() ? nil : PlacedConfiguration(index: Index(number()), configuration: Configuration(members: members()))
    }

    mutating func entries(after index: Index) -> [Entry] {
        guard index < Index(.max - 10) else { return [] }
        return (0..<below(5)).map {
            Entry(
                term: Term(number()), index: index.advanced(by: $0 + 1), kind: pick([.noOperation, .command]),
                timeMs: number(), sessionID: number(), sequence: number(), version: number(), data: data())
        }
    }
}

/// Lends bytes to a decoder.
func decoding<R>(_ bytes: Bytes, _ decode: (RawSpan) throws(Wire.DecodeFailure) -> R) throws -> R {
    try bytes.withSpan { (span) throws(Wire.DecodeFailure) in try decode(span) }
}
