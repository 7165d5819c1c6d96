import Base
import Keyspace
import Testing
import Wire

@Suite("Protobuf fields by hand agree with protobuf-c")
struct ProtoFieldTests {
    private let codec = Wire.Codec()
    private var random = SplitMix64(seed: 1)

    private mutating func draw(_ bound: Int) -> Int { Int(random.next(below: UInt64(bound))) }
    private mutating func number() -> UInt64 { random.next() >> (1 + draw(63)) | 1 }
    private mutating func bytes() -> Bytes { Bytes((0...draw(200)).map { _ in UInt8(draw(256)) }) }

    /// A field of etcd's `SnapshotResponse`, or an unknown one.
    private mutating func field() -> ProtoField {
        let unknown = 5 + draw(1 << draw(29))
        return switch draw(6) {
        case 0: .number(2, number())
        case 1: .bytes(3, bytes())
        case 2: .number(unknown, number())
        case 3: .fixed64(unknown, number())
        case 4: .bytes(unknown, Bytes())
        default: .message(unknown, (0..<draw(3)).map { _ in field() })
        }
    }

    private func byLibrary(_ message: Bytes) -> String? {
        (try? message.withSpan { try codec.decodeEtcdSnapshot($0) }).map { "\($0.left) \($0.piece)" }
    }

    private func byHand(_ message: Bytes) -> String? { (try? ProtoFields(decoding: message)).map { "\($0.number(2)) \($0.bytes(3))" } }

    @Test mutating func `nested messages are written as the same bytes`() {
        for _ in 0..<100 {
            let value = bytes()
            let entry = KeyEntry(key: bytes(), value: .data(value), created: number(), modified: number(), version: number(), lease: 7)
            let fields: [ProtoField] = [
                .bytes(1, entry.key), .number(2, entry.created), .number(3, entry.modified), .number(4, entry.version), .bytes(5, value),
                .number(6, 7),
            ]
            #expect(Bytes(message: [.message(1, [.message(2, fields)])]) == codec.encodeEtcdRangeStream([entry]))
        }
    }

    @Test mutating func `repeated, unknown and truncated fields are read alike`() {
        for _ in 0..<300 {
            let message = Bytes(message: (0..<draw(8)).map { _ in field() })
            #expect(byHand(message) != nil && byHand(message) == byLibrary(message), "\(message)")
            let cut = message[0..<draw(message.count + 1)]
            #expect(byHand(cut) == byLibrary(cut), "\(cut)")
        }
    }

    /// protobuf-c also refuses a known field of the wrong wire type. `ProtoFields` also refuses numbers and tags that overflow.
    @Test mutating func `damaged messages that both accept are read alike`() {
        var compared = 0
        for _ in 0..<500 {
            var damaged = Bytes(message: (0...draw(8)).map { _ in field() }).array
            damaged[draw(min(damaged.count, 20))] = UInt8(draw(256))
            guard let expected = byLibrary(Bytes(damaged)), let found = byHand(Bytes(damaged)) else { continue }
            #expect(found == expected, "\(damaged)")
            compared += 1
        }
        #expect(compared > 100)
    }
}
