/// A JSON value (RFC 8259), with its members in the order they were given.
public enum JSONText: Sendable {
    case null
    case bool(Bool)
    case integer(Int64)
    case unsigned(UInt64)
    case number(Double)
    case string(String)
    case array([JSONText])
    case object([(String, JSONText)])

    /// On one line, without blanks.
    public var text: String {
        var writer = ByteWriter(capacity: 256)
        write(into: &writer)
        return writer.withUnsafeBytes { String(decoding: $0, as: UTF8.self) }
    }

    private func write(into writer: inout ByteWriter) {
        switch self {
        case .null: writer.write(utf8: "null")
        case .bool(let value): writer.write(utf8: value.description)
        case .integer(let value): writer.write(utf8: value.description)
        case .unsigned(let value): writer.write(utf8: value.description)
        case .number(let value): writer.write(utf8: value.isFinite ? value.description : "null")
        case .string(let value): Self.write(string: value, into: &writer)
        case .array(let values):
            writer.write(UInt8(ascii: "["))
            for (place, value) in values.enumerated() {
                if place > 0 { writer.write(UInt8(ascii: ",")) }
                value.write(into: &writer)
            }
            writer.write(UInt8(ascii: "]"))
        case .object(let members):
            writer.write(UInt8(ascii: "{"))
            for (place, (name, value)) in members.enumerated() {
                Self.write(name: name, isFirst: place == 0, into: &writer)
                value.write(into: &writer)
            }
            writer.write(UInt8(ascii: "}"))
        }
    }

    /// Writes all that precedes a member's value.
    public static func write(name: String, isFirst: Bool, into writer: inout ByteWriter) {
        if !isFirst { writer.write(UInt8(ascii: ",")) }
        write(string: name, into: &writer)
        writer.write(UInt8(ascii: ":"))
    }

    private static func write(string: String, into writer: inout ByteWriter) {
        var string = string
        string.withUTF8 { write(string: UnsafeRawBufferPointer($0).bytes, into: &writer) }
    }

    /// Writes valid UTF-8 as a JSON string. It makes no `String`: a list may have a million items.
    public static func write(string utf8: RawSpan, into writer: inout ByteWriter) {
        writer.write(UInt8(ascii: "\""))
        write(escaping: utf8, into: &writer)
        writer.write(UInt8(ascii: "\""))
    }

    /// Writes a part of a string, without quotes. The part may end inside a character.
    public static func write(escaping utf8: RawSpan, into writer: inout ByteWriter) {
        let forms = forms
        // Each byte's form is stored as a whole word, and the next one overwrites what is too much.
        let start = writer.reserve(6 * utf8.byteCount + 8)
        var end = start
        for first in stride(from: 0, to: utf8.byteCount, by: 8) {
            let eight = first + 8 <= utf8.byteCount ? utf8.unsafeLoadUnaligned(fromUncheckedByteOffset: first, as: UInt64.self) : 0
            if !needsEscape(eight) {
                end.storeBytes(of: eight, as: UInt64.self)
                end += 8
                continue
            }
            for place in first..<min(first + 8, utf8.byteCount) {
                let (word, count) = forms[Int(utf8.unsafeLoad(fromUncheckedByteOffset: place, as: UInt8.self))]
                end.storeBytes(of: word.littleEndian, as: UInt64.self)
                end += count
            }
        }
        writer.end += end - start
    }

    /// Whether one of eight bytes is a control character, a quote or a backslash (Anderson, "Bit Twiddling Hacks": hasless).
    private static func needsEscape(_ bytes: UInt64) -> Bool {
        let ones: UInt64 = 0x0101_0101_0101_0101
        func below(_ limit: UInt64, in word: UInt64) -> UInt64 { (word &- ones &* limit) & ~word }
        func equal(_ byte: UInt64) -> UInt64 { below(1, in: bytes ^ (ones &* byte)) }
        return (below(0x20, in: bytes) | equal(0x22) | equal(0x5c) | equal(0x7f)) & (ones &* 0x80) != 0
    }

    /// By byte: what stands for it, first byte lowest.
    private static let forms: [(word: UInt64, count: Int)] = (0...UInt8.max).map { byte in
        let escape: String? =
            switch UnicodeScalar(byte) {
            case "\"": "\\\""
            case "\\": "\\\\"
            case "\n": "\\n"
            case "\r": "\\r"
            case "\t": "\\t"
            default: byte < 0x20 || byte == 0x7f ? "\\u00\(byte >> 4)\(String(byte & 15, radix: 16))" : nil
            }
        let form = escape.map { Array($0.utf8) } ?? [byte]
        return (form.reversed().reduce(0) { $0 << 8 | UInt64($1) }, form.count)
    }
}
