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
        var result = ""
        write(to: &result)
        return result
    }

    private func write(to out: inout String) {
        switch self {
        case .null: out += "null"
        case .bool(let value): out += value ? "true" : "false"
        case .integer(let value): out += "\(value)"
        case .unsigned(let value): out += "\(value)"
        case .number(let value): out += value.isFinite ? "\(value)" : "null"
        case .string(let value): Self.write(value, to: &out)
        case .array(let values):
            out += "["
            for (place, value) in values.enumerated() {
                if place > 0 { out += "," }
                value.write(to: &out)
            }
            out += "]"
        case .object(let members):
            out += "{"
            for (place, (name, value)) in members.enumerated() {
                if place > 0 { out += "," }
                Self.write(name, to: &out)
                out += ":"
                value.write(to: &out)
            }
            out += "}"
        }
    }

    private static func write(_ text: String, to out: inout String) {
        out += "\""
        defer { out += "\"" }
        guard text.utf8.contains(where: { $0 < 0x20 || $0 == 0x22 || $0 == 0x5c || $0 == 0x7f }) else { return out += text }
        for scalar in text.unicodeScalars {
            if scalar.isASCII, let escape = escapes[Int(scalar.value)] { out += escape } else { out.unicodeScalars.append(scalar) }
        }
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
        for place in utf8.byteOffsets {
            let (word, count) = forms[Int(utf8.unsafeLoad(fromUncheckedByteOffset: place, as: UInt8.self))]
            end.storeBytes(of: word.littleEndian, as: UInt64.self)
            end += count
        }
        writer.end += end - start
    }

    /// By byte: what stands for it, first byte lowest.
    private static let forms: [(word: UInt64, count: Int)] = (0...UInt8.max).map { byte in
        let form = escapes[Int(byte)].map { Array($0.utf8) } ?? [byte]
        return (form.reversed().reduce(0) { $0 << 8 | UInt64($1) }, form.count)
    }

    /// By byte; nil for those that stand for themselves.
    private static let escapes: [String?] = (0...UInt8.max).map { byte in
        switch UnicodeScalar(byte) {
        case "\"": "\\\""
        case "\\": "\\\\"
        case "\n": "\\n"
        case "\r": "\\r"
        case "\t": "\\t"
        default: byte < 0x20 || byte == 0x7f ? "\\u00\(byte >> 4)\(String(byte & 15, radix: 16))" : nil
        }
    }
}
