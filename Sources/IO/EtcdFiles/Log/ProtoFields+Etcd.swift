import Base

extension ProtoFields {
    init(_ bytes: Bytes) throws(EtcdFileError) {
        do { try self.init(decoding: bytes) } catch { throw .invalid("malformed protobuf message") }
    }

    func message(_ field: Int) throws(EtcdFileError) -> ProtoFields { try ProtoFields(bytes(field)) }
}

extension EtcdFileError {
    static func invalid(_ message: String) -> EtcdFileError { EtcdFileError(message, code: .damaged) }
}
