import Base

/// The fields of a protobuf message, by number. The codecs in `Wire` enforce this server's limits, which etcd's log need not meet.
struct ProtoFields {
    private(set) var all: [(field: Int, number: UInt64, bytes: Bytes?)] = []

    init(_ bytes: Bytes) throws(EtcdFileError) {
        var reader = ByteReader(bytes)
        do throws(ByteReader.Failure) {
            while !reader.isAtEnd {
                switch try reader.readTag() {
                case (let field, .varint): all.append((field, try reader.readVarint(), nil))
                case (let field, .lengthDelimited): all.append((field, 0, try reader.readLengthDelimited()))
                case (_, let type): try reader.skip(type)
                }
            }
        } catch {
            throw .invalid("malformed protobuf message")
        }
    }

    func has(_ field: Int) -> Bool { all.contains { $0.field == field } }
    func number(_ field: Int) -> UInt64 { all.last { $0.field == field }?.number ?? 0 }
    func signed(_ field: Int) -> Int64 { Int64(bitPattern: number(field)) }
    func flag(_ field: Int) -> Bool { number(field) != 0 }
    func bytes(_ field: Int) -> Bytes { all.last { $0.field == field }?.bytes ?? Bytes() }
    func repeated(_ field: Int) -> [Bytes] { all.compactMap { $0.field == field ? $0.bytes : nil } }
    func message(_ field: Int) throws(EtcdFileError) -> ProtoFields { try ProtoFields(bytes(field)) }
}

extension EtcdFileError {
    static func invalid(_ message: String) -> EtcdFileError { EtcdFileError(message, code: .damaged) }
}
