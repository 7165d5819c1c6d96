import Base
import Foundation
import Testing

/// Random JSON values, and damaged texts of them.
private struct Samples {
    private static let characters: [String] = ["a", "b", " ", "\"", "\\", "/", "\n", "\0", "\u{7f}", "é", "\u{2028}", "😀", "plain text"]
    private static let fragments: [[UInt8]] =
        "{ } [ ] , : \" \\ \\u \\u00e9 \\ud83d \\ude00 \\ud83d\\ude00 \\/ \\b 0 1 - + . e E 1e999 true null \"a\":1, \t \r\n \n \u{feff}"
        .utf8.split(separator: 0x20).map(Array.init) + [[0x20], [0], [0x1f], [0x80], [0xc3], [0xff], [0xed, 0xa0, 0x80]]

    private var random: SplitMix64

    init(seed: UInt64) { random = SplitMix64(seed: seed) }

    mutating func draw(_ bound: Int) -> Int { Int(random.next(below: UInt64(bound))) }

    private mutating func string() -> String { (0..<draw(6)).map { _ in Self.characters[draw(Self.characters.count)] }.joined() }

    mutating func value(depth: Int = 0) -> JSONText {
        switch depth == 0 ? 6 + draw(2) : draw(depth < 3 ? 8 : 6) {
        case 0: .null
        case 1: .bool(draw(2) == 0)
        case 2: .unsigned(random.next() >> draw(64))
        case 3: .integer(Int64(bitPattern: random.next() | 1 << 63) >> draw(64))
        case 4: .number(Double(draw(2_000) - 1_000) * [0.125, 1e-9, 1e30][draw(3)])
        case 5: .string(string())
        case 6: .array((0..<draw(4)).map { _ in value(depth: depth + 1) })
        default: .object((0..<draw(4)).map { (string() + "\($0)", value(depth: depth + 1)) })
        }
    }

    mutating func mutated() -> Bytes {
        var text = Array(value().text.utf8)
        for _ in 0..<draw(3) {
            let start = draw(text.count + 1)
            text.replaceSubrange(start..<min(start + draw(3), text.count), with: Self.fragments[draw(Self.fragments.count)])
        }
        return Bytes(text)
    }
}

/// A value as Foundation reads it.
private enum Reference: Decodable, Equatable {
    case null
    case bool(Bool)
    case number(Double)
    case string([UInt8])
    case array([Reference])
    case object([String: Reference])

    init(from decoder: any Decoder) throws {
        let value = try decoder.singleValueContainer()
        self =
            try value.decodeNil()
            ? .null
            : (try? .bool(value.decode(Bool.self))) ?? (try? .number(value.decode(Double.self)))
                ?? (try? .string(Array(value.decode(String.self).utf8))) ?? (try? .array(value.decode([Reference].self)))
                ?? .object(value.decode([String: Reference].self))
    }

    init(_ json: JSONText) {
        switch json {
        case .null: self = .null
        case .bool(let value): self = .bool(value)
        case .integer(let value): self = .number(Double(value))
        case .unsigned(let value): self = .number(Double(value))
        case .number(let value): self = .number(value)
        case .string(let value): self = .string(Array(value.utf8))
        case .array(let values): self = .array(values.map(Reference.init))
        case .object(let members): self = .object(Dictionary(members.map { ($0, Reference($1)) }) { first, _ in first })
        }
    }
}

@Suite struct JSONReaderTests {
    private func reader(_ text: Bytes, maxTokenBytes: Int = .max, chunkSize: @escaping () -> Int) -> JSONReader {
        var rest = text
        return JSONReader(maxTokenBytes: maxTokenBytes) {
            let count = min(chunkSize(), rest.count)
            defer { rest = rest[count..<rest.count] }
            return Bytes(rest[0..<count].array)
        }
    }

    /// The value or the failure, and where the reader stopped.
    private func outcome(_ reader: JSONReader, skips: Bool = false) -> String {
        var reader = reader
        do {
            if skips { try reader.skipValue() }
            return "\(skips ? "skipped" : try reader.readValue().text) to byte \(reader.position), line \(reader.line)"
        } catch {
            return "\(error), line \(reader.line)"
        }
    }

    @Test func `a written value is read back`() throws {
        var samples = Samples(seed: 1)
        for _ in 0..<500 {
            let value = samples.value()
            let read = try JSONText(reading: Bytes(utf8: value.text))
            #expect(Reference(read) == Reference(value) && read.text == value.text)
        }
    }

    @Test func `a byte is escaped alike at every place of a long string`() {
        func escaped(_ bytes: [UInt8]) -> [UInt8] {
            var writer = ByteWriter()
            Bytes(bytes).withSpan { JSONText.write(escaping: $0, into: &writer) }
            return writer.finish().array
        }
        for byte in 0...UInt8.max {
            for place in 0..<20 {
                let text = (0..<20).map { $0 == place ? byte : [0x20, 0x7e, 0xc3][Int(byte) % 3] }
                #expect(escaped(text) == text.flatMap { escaped([$0]) })
            }
        }
    }

    @Test func `every chunking gives the same value, or the same failure at the same place`() {
        var samples = Samples(seed: 2)
        for round in 0..<600 {
            let text = samples.mutated()
            let limit = round % 4 == 0 ? 12 : Int.max
            for skips in [false, true] {
                let whole = outcome(JSONReader(text, maxTokenBytes: limit), skips: skips)
                #expect(outcome(reader(text, maxTokenBytes: limit) { 1 }, skips: skips) == whole, "\(text)")
                #expect(outcome(reader(text, maxTokenBytes: limit) { 1 + samples.draw(20) }, skips: skips) == whole, "\(text)")
            }
        }
    }

    @Test func `damaged text is accepted and read as Foundation does`() {
        var samples = Samples(seed: 3)
        var accepted = 0
        for _ in 0..<1_500 {
            let text = samples.mutated()
            // Foundation allows trailing commas, skips a byte order mark, and takes early zero bytes for UTF-16.
            if text.hasPrefix("\u{feff}") || text.array.prefix(4).contains(0) { continue }
            let expected = try? JSONDecoder().decode(Reference.self, from: Data(text.array))
            do {
                let read = try JSONText(reading: text, allowsTrailingCommas: true)
                #expect(Reference(read) == expected, "\(text)")
                accepted += 1
            } catch {
                // Foundation also keeps the first of two members with one name.
                #expect(expected == nil || error.what.hasPrefix("duplicate field"), "\(text): \(error)")
            }
        }
        #expect(500..<1_200 ~= accepted)
    }

    @Test(arguments: [
        ("[1,\r\n2\r34]", "expected ',' or ']', found '34' at byte 7, line 3"),
        ("[01]", "expected a value, found '01' at byte 1, line 1"),
        ("[True]", "expected a value, found 'True' at byte 1, line 1"),
        ("[1e999]", "a number that is too large at byte 1, line 1"),
        ("{“a”:1}", #"expected a field name in double quotes, found the character \u{201C} at byte 1, line 1"#),
        ("\u{feff}{}", "expected a value, found a byte order mark at byte 0, line 1"),
        ("{\0\"\0", "expected a field name in double quotes, found text that is not UTF-8 at byte 1, line 1"),
        ("[\"a\n\"]", "unterminated string at byte 3, line 1"),
        (#"["\ud800"]"#, "unpaired surrogate at byte 8, line 1"),
    ])
    func `a failure names its cause and place`(text: String, expected: String) {
        #expect(outcome(JSONReader(Bytes(utf8: text))) == expected)
    }

    @Test func `a token may be as long as the limit`() {
        for text: Bytes in [#""abcd""#, #""ab\n\n""#, "1234"] {
            #expect(!outcome(JSONReader(text, maxTokenBytes: 4)).contains("limit"))
            #expect(outcome(JSONReader(text, maxTokenBytes: 3)).contains("limit"))
        }
    }

    @Test func `finding a member skips values that a tree may not hold`() throws {
        let deep = String(repeating: "[", count: 1_000) + String(repeating: "]", count: 1_000)
        var reader = JSONReader(Bytes(utf8: #"{"a":{"b":1,"b":"\ud800}"},"a":\#(deep),"c":1e999,"b":[2]}"#))
        #expect(try reader.find("b"))
        #expect(try reader.readValue().text == "[2]")
    }
}
