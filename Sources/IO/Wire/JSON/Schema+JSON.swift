public import Base

// protobuf's JSON mapping (protobuf.dev/programming-guides/json), as etcd writes and reads it: names as the .proto files have them, integers
// of 64 bits as strings, no member for what has its default value.
extension Schema {
    /// What is wrong with JSON that should become a message, for the person whose program sent it.
    public struct Mismatch: Error, Equatable, Sendable {
        public var message: String
    }

    /// The message that a JSON object stands for. Members that the type does not have are passed over, as etcd does.
    public func message(_ json: JSONText, as type: MessageType) throws(Mismatch) -> Bytes {
        guard case .object(let members) = json else { throw Mismatch(message: "expected an object for \(type.name)") }
        var writer = ByteWriter()
        for field in type.fields {
            guard let value = members.last(where: { $0.0.hasSameBytes(as: field.jsonName) || $0.0.hasSameBytes(as: field.name) })?.1 else {
                continue
            }
            if case .null = value { continue }
            guard field.isRepeated else {
                try write(value, field, to: &writer)
                continue
            }
            guard case .array(let values) = value else { throw Mismatch(message: "'\(field.name)' must be an array") }
            for value in values { try write(value, field, to: &writer) }
        }
        return writer.finish()
    }

    private func write(_ value: JSONText, _ field: Field, to writer: inout ByteWriter) throws(Mismatch) {
        switch field.kind {
        case .message(let type): writer.write(field: .bytes(field.number, try message(value, as: type)))
        case .text:
            guard case .string(let text) = value else { throw Mismatch(message: "'\(field.name)' must be a string") }
            writer.write(field: .text(field.number, text))
        case .bytes:
            guard case .string(let text) = value,
                let bytes = Bytes(base64: text) ?? Bytes(base64: Self.standardBase64(text), mustBeCanonical: false)
            else {
                throw Mismatch(message: "'\(field.name)' is not valid base64")
            }
            writer.write(field: .bytes(field.number, bytes))
        default:
            guard let number = number(value, field.kind) else {
                // etcd 3.6 skips an unknown enum name as it does an unknown field.
                if case .choice = field.kind, case .string = value { return }
                throw Mismatch(message: "invalid value for '\(field.name)': \(value.text)")
            }
            writer.write(field: .number(field.number, number))
        }
    }

    /// The mapping also allows the URL-safe alphabet and no padding. Go's decoder skips line breaks.
    private static func standardBase64(_ text: String) -> String {
        let digits = text.utf8.compactMap { byte -> UInt8? in
            switch Unicode.Scalar(byte) {
            case "-": UInt8(ascii: "+")
            case "_": UInt8(ascii: "/")
            case "\r", "\n": nil
            default: byte
            }
        }
        return String(decoding: digits + repeatElement(UInt8(ascii: "="), count: -digits.count & 3), as: UTF8.self)
    }

    /// What a number, a boolean or a choice is on the wire; nil when it is not one of its kind. Numbers may be strings.
    private func number(_ value: JSONText, _ kind: Field.Kind) -> UInt64? {
        switch (kind, value) {
        case (.bool, .bool(let value)): return value ? 1 : 0
        case (.choice(let type), .string(let name)):
            return type.values.first { $0.name.hasSameBytes(as: name) }.map { UInt64(bitPattern: Int64($0.number)) }
        case (.choice, .unsigned(let number)): return Int32(exactly: number).map { UInt64($0) }
        case (.signed(let bits), _):
            guard let number = Int64(value.digits) else { return nil }
            return bits == 64 || Int32(exactly: number) != nil ? UInt64(bitPattern: number) : nil
        case (.unsigned(let bits), _):
            guard let number = UInt64(value.digits) else { return nil }
            return bits == 64 || UInt32(exactly: number) != nil ? number : nil
        default: return nil
        }
    }
}

extension JSONText {
    /// Of a number, or of a string that holds one. `30.0` and `3e1` are integers too, as far as a `Double` holds them exactly.
    fileprivate var digits: String {
        let written = if case .string(let text) = self { text } else { text }
        guard Int64(written) == nil, written.utf8.allSatisfy("0123456789+-.eE".utf8.contains), let real = Double(written),
            abs(real) < 0x1p53,
            let whole = Int64(exactly: real)
        else { return written }
        return "\(whole)"
    }
}
