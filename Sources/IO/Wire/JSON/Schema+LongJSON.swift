public import Base

extension Schema {
    /// Up to this size a message is converted in one piece.
    private static let pieceBytes = 64 << 10

    /// Writes the same text as `json(_:as:)`, in pieces. The tree of a long list would take many times the memory of its text.
    /// A field that is not repeated must occur at most once.
    public func writeJSON(_ message: Bytes, as type: String, to write: (String) throws -> Void) throws {
        guard message.count > Self.pieceBytes else { return try write(json(message, as: type).text) }
        try write("{")
        var separator = ""
        for field in messages[type] ?? [] {
            var (reader, isFirst) = (ByteReader(message), true)
            while !reader.isAtEnd {
                let (number, wireType) = try reader.readTag()
                guard number == field.number else {
                    try reader.skip(wireType)
                    continue
                }
                try write(isFirst ? "\(separator)\"\(field.name)\":\(field.isRepeated ? "[" : "")" : ",")
                (isFirst, separator) = (false, ",")
                if wireType == .varint {
                    try write(json(reader.readVarint(), field.kind).text)
                } else if case .message(let inner) = field.kind {
                    try writeJSON(reader.readLengthDelimited(), as: inner, to: write)
                } else {
                    try write(json(reader.readLengthDelimited(), field.kind).text)
                }
            }
            if field.isRepeated, !isFirst { try write("]") }
        }
        try write("}")
    }
}
