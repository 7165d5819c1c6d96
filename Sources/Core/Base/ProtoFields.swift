/// The fields of a protobuf message, by number, for messages that `Wire` has no codec for, or that need not meet its limits.
public struct ProtoFields {
    /// A field has either a number or bytes.
    public typealias Field = (field: Int, number: UInt64, bytes: Bytes?)

    public private(set) var all: [Field] = []

    public init(decoding message: Bytes) throws(ByteReader.Failure) {
        var reader = ByteReader(message)
        while !reader.isAtEnd { all.append(try reader.readField()) }
    }

    public func has(_ field: Int) -> Bool { all.contains { $0.field == field } }
    public func number(_ field: Int) -> UInt64 { all.last { $0.field == field && $0.bytes == nil }?.number ?? 0 }
    public func signed(_ field: Int) -> Int64 { Int64(bitPattern: number(field)) }
    public func flag(_ field: Int) -> Bool { number(field) != 0 }
    public func bytes(_ field: Int) -> Bytes { all.last { $0.field == field && $0.bytes != nil }?.bytes ?? Bytes() }
    /// Repairs invalid UTF-8.
    public func text(_ field: Int) -> String { bytes(field).withUnsafeBytes { String(decoding: $0, as: UTF8.self) } }
    public func repeated(_ field: Int) -> [Bytes] { all.compactMap { $0.field == field ? $0.bytes : nil } }
    public func nested(_ field: Int) throws(ByteReader.Failure) -> ProtoFields { try ProtoFields(decoding: bytes(field)) }
    public func eachNested(_ field: Int) throws(ByteReader.Failure) -> [ProtoFields] { try repeated(field).map(ProtoFields.init) }
}

extension ByteReader {
    @inlinable
    public mutating func readField() throws(Failure) -> ProtoFields.Field {
        switch try readTag() {
        case (let field, .varint): (field, try readVarint(), nil)
        case (let field, .fixed64): (field, try read(UInt64.self), nil)
        case (let field, .fixed32): (field, UInt64(try read(UInt32.self)), nil)
        case (let field, .lengthDelimited): (field, 0, try readLengthDelimited())
        }
    }
}
