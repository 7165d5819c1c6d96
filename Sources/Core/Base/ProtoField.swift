/// A protobuf field to encode, for messages that have no generated code, or whose values protobuf-c would copy.
/// Each case starts with the field's number. Zero and empty values are written too.
public enum ProtoField {
    case number(Int, UInt64)
    case fixed64(Int, UInt64)
    case bytes(Int, Bytes)
    case message(Int, [ProtoField])

    public static func text(_ field: Int, _ text: String) -> ProtoField { .bytes(field, Bytes(utf8: text)) }

    fileprivate static func size(of fields: [ProtoField]) -> Int {
        func tagged(_ field: Int, _ size: Int) -> Int { varintLength(UInt64(field) << 3) + size }
        func delimited(_ length: Int) -> Int { varintLength(UInt64(length)) + length }
        return fields.reduce(0) { total, field in
            switch field {
            case .number(let field, let number): total + tagged(field, varintLength(number))
            case .fixed64(let field, _): total + tagged(field, 8)
            case .bytes(let field, let bytes): total + tagged(field, delimited(bytes.count))
            case .message(let field, let fields): total + tagged(field, delimited(size(of: fields)))
            }
        }
    }
}

extension Bytes {
    public init(message fields: [ProtoField]) {
        // The writer reserves the longest varint before it writes one.
        var writer = ByteWriter(capacity: ProtoField.size(of: fields) + 10)
        for field in fields { writer.write(field: field) }
        self = writer.finish()
    }
}

extension ByteWriter {
    public mutating func write(field: ProtoField) {
        switch field {
        case .number(let field, let number):
            writeTag(field: field, .varint)
            writeVarint(number)
        case .fixed64(let field, let number):
            writeTag(field: field, .fixed64)
            write(number)
        case .bytes(let field, let bytes):
            writeTag(field: field, .lengthDelimited)
            writeVarint(UInt64(bytes.count))
            write(bytes)
        case .message(let field, let fields):
            writeTag(field: field, .lengthDelimited)
            writeVarint(UInt64(ProtoField.size(of: fields)))
            for field in fields { write(field: field) }
        }
    }
}
