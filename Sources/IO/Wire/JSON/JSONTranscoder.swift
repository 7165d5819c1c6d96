public import Base

/// Converts one protobuf message to JSON, a bounded piece at a time. Neither the message nor its text has to be in memory as a whole.
///
/// The message must come from our own encoders: the items of a list are adjacent, and no other field occurs twice.
public struct JSONTranscoder {
    /// A message whose closing brace is not written yet.
    private struct Frame {
        let type: Schema.MessageType
        var reader: ByteReader
        var last: Schema.Field?
        /// A range's `count` is encoded before its keys, but etcd's JSON has it after them.
        var trailing: [(field: Schema.Field, number: UInt64)] = []
    }

    /// A multiple of three, so that only the last slice is padded.
    private static let sliceBytes = 24 << 10

    private var frame: Frame
    private var outer: [Frame] = []
    private var missingBytes: Int
    /// The rest of a bytes field whose opening quote is written.
    private var openValue: Bytes?
    public private(set) var isFinished = false

    /// `length`: the bytes that `feed` will supply in all.
    public init(_ type: Schema.MessageType, length: Int) {
        frame = Frame(type: type, reader: ByteReader(Bytes()))
        missingBytes = length
    }

    public var needsInput: Bool { missingBytes > 0 && outer.isEmpty && openValue == nil && frame.reader.isAtEnd }

    /// Supplies the next part, which consists of whole top-level fields. Call only when `needsInput`.
    public mutating func feed(_ part: Bytes) {
        frame.reader = ByteReader(part)
        missingBytes -= part.count
    }

    /// Writes until `text` has about `limit` bytes, input is needed, or the message ends.
    public mutating func write(to text: inout ByteWriter, upTo limit: Int) throws(ByteReader.Failure) {
        while text.count < limit, !isFinished, !needsInput {
            if let value = openValue.take() {
                let count = min(value.count, Self.sliceBytes)
                text.write(base64: value[0..<count])
                if count < value.count { openValue = value[count..<value.count] } else { text.write(UInt8(ascii: "\"")) }
            } else if frame.reader.isAtEnd {
                closeMessage(&text)
            } else {
                try writeField(&text)
            }
        }
    }

    private mutating func writeField(_ text: inout ByteWriter) throws(ByteReader.Failure) {
        let (number, wireType) = try frame.reader.readTag()
        guard let field = frame.type.fields.first(where: { $0.number == number }) else { return try frame.reader.skip(wireType) }
        if wireType == .varint {
            let number = try frame.reader.readVarint()
            return field.followsList ? frame.trailing.append((field, number)) : write(number, field, &text)
        }
        let value = try frame.reader.readLengthDelimited()
        begin(field, &text)
        switch field.kind {
        case .message(let type):
            outer.append(frame)
            frame = Frame(type: type, reader: ByteReader(value))
        case .text: text.write(utf8: JSONText.string(value.withUnsafeBytes { String(decoding: $0, as: UTF8.self) }).text)
        default:
            text.write(UInt8(ascii: "\""))
            openValue = value
        }
    }

    /// Writes the punctuation and the name before a value.
    private mutating func begin(_ field: Schema.Field, _ text: inout ByteWriter) {
        guard frame.last !== field else { return text.write(UInt8(ascii: ",")) }
        text.write(utf8: frame.last.map { $0.isRepeated ? "],\"" : ",\"" } ?? "{\"")
        text.write(utf8: field.name)
        text.write(utf8: field.isRepeated ? "\":[" : "\":")
        frame.last = field
    }

    private mutating func closeMessage(_ text: inout ByteWriter) {
        for (field, number) in frame.trailing { write(number, field, &text) }
        text.write(utf8: frame.last.map { $0.isRepeated ? "]}" : "}" } ?? "{}")
        if let parent = outer.popLast() { frame = parent } else { isFinished = true }
    }

    private mutating func write(_ number: UInt64, _ field: Schema.Field, _ text: inout ByteWriter) {
        begin(field, &text)
        let (word, isQuoted) =
            switch field.kind {
            case .signed(let bits): (String(Int64(bitPattern: number)), bits == 64)
            case .unsigned(bits: 64): (String(number), true)
            case .bool: (number != 0 ? "true" : "false", false)
            case .choice(let type):
                type.values.first { $0.number == Int(truncatingIfNeeded: number) }.map { ($0.name, true) } ?? (String(number), false)
            default: (String(number), false)
            }
        if isQuoted { text.write(UInt8(ascii: "\"")) }
        text.write(utf8: word)
        if isQuoted { text.write(UInt8(ascii: "\"")) }
    }
}
