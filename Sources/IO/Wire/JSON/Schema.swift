import Base

/// What .proto files say of their messages and calls, as data: by it JSON becomes any message, and any message JSON, without code for each.
///
/// It is read from the files as they stand. protobuf-c's own descriptors are of no use for it: `scripts/generate-proto` gives protobuf-c
/// `bytes` where the files have `string`, and JSON writes the two differently.
public struct Schema: Sendable {
    /// A service's method.
    public struct Call: Sendable {
        public var request = MessageType("")
        public var answer = MessageType("")
        public var asksInStream = false
        public var answersInStream = false

        public init() {}
    }

    /// Immutable once the schema is built.
    public final class MessageType: @unchecked Sendable {
        let name: String
        fileprivate(set) var fields: [Field] = []

        init(_ name: String) { self.name = name }
    }

    /// Immutable once the schema is built.
    final class ChoiceType: @unchecked Sendable {
        fileprivate(set) var values: [(name: String, number: Int)] = []
    }

    /// Immutable once the schema is built.
    final class Field: @unchecked Sendable {
        enum Kind: Sendable {
            case signed(bits: Int)
            case unsigned(bits: Int)
            case bool
            case text
            case bytes
            case choice(ChoiceType)
            case message(MessageType)
        }
        var number = 0
        var name = ""
        /// The same in lowerCamelCase.
        var jsonName = ""
        var kind = Kind.bytes
        var isRepeated = false
        /// Whether it is declared after a repeated field.
        var followsList = false
    }

    /// By their `:path`.
    public private(set) var calls: [String: Call] = [:]
    /// By their full names.
    private var messages: [String: MessageType] = [:]
    private var choices: [String: ChoiceType] = [:]

    public static let etcd = Schema(files: "etcd/")

    /// Of the files under `proto/` whose names begin like this.
    private init(files prefix: Bytes) {
        do {
            try Self.fields(of: Wire.fileDescriptorSet) { (number, value, _) throws(ByteReader.Failure) in
                if number == 1 { try addFile(value, prefix) }
            }
        } catch {
            preconditionFailure("the descriptors that were built in cannot be read: \(error)")
        }
    }

    /// A type may be used before it is declared.
    private mutating func messageType(_ name: String) -> MessageType {
        let type = messages[name] ?? MessageType(name)
        messages[name] = type
        return type
    }

    private mutating func choiceType(_ name: String) -> ChoiceType {
        let type = choices[name] ?? ChoiceType()
        choices[name] = type
        return type
    }

    // The numbers of fields are those of google/protobuf/descriptor.proto.

    private mutating func addFile(_ file: Bytes, _ prefix: Bytes) throws(ByteReader.Failure) {
        var package = ""
        var isWanted = false
        try Self.fields(of: file) { (number, value, _) in
            if number == 1 { isWanted = value.hasPrefix(prefix) }
            if number == 2 { package = value.text }
        }
        guard isWanted else { return }
        try Self.fields(of: file) { (number, value, _) throws(ByteReader.Failure) in
            switch number {
            case 4: try addMessage(value, in: package)
            case 5: try addChoice(value, in: package)
            case 6: try addService(value, in: package)
            default: break
            }
        }
    }

    private mutating func addMessage(_ message: Bytes, in scope: String) throws(ByteReader.Failure) {
        let name = "\(scope).\(try Self.name(of: message))"
        var fields: [Field] = []
        try Self.fields(of: message) { (number, value, _) throws(ByteReader.Failure) in
            switch number {
            case 2: fields.append(try field(value))
            case 3: try addMessage(value, in: name)
            case 4: try addChoice(value, in: name)
            default: break
            }
        }
        for field in fields.drop(while: { !$0.isRepeated }).dropFirst() { field.followsList = true }
        messageType(name).fields = fields
    }

    private mutating func field(_ descriptor: Bytes) throws(ByteReader.Failure) -> Field {
        let field = Field()
        var (type, typeName) = (0, "")
        try Self.fields(of: descriptor) { (number, value, integer) in
            switch number {
            case 1: field.name = value.text
            case 3: field.number = integer
            case 4: field.isRepeated = integer == 3
            case 5: type = integer
            // ".package.Message"
            case 6: typeName = String(value.text.dropFirst())
            case 10: field.jsonName = value.text
            default: break
            }
        }
        switch type {
        case 3: field.kind = .signed(bits: 64)
        case 4: field.kind = .unsigned(bits: 64)
        case 5: field.kind = .signed(bits: 32)
        case 8: field.kind = .bool
        case 9: field.kind = .text
        case 11: field.kind = .message(messageType(typeName))
        case 12: field.kind = .bytes
        case 13: field.kind = .unsigned(bits: 32)
        case 14: field.kind = .choice(choiceType(typeName))
        default: preconditionFailure("\(field.name) has a type that these files did not have so far: \(type)")
        }
        return field
    }

    private mutating func addChoice(_ choice: Bytes, in scope: String) throws(ByteReader.Failure) {
        var values: [(name: String, number: Int)] = []
        try Self.fields(of: choice) { (number, value, _) throws(ByteReader.Failure) in
            guard number == 2 else { return }
            values.append((try Self.name(of: value), 0))
            try Self.fields(of: value) { (number, _, integer) in
                if number == 2 { values[values.count - 1].number = integer }
            }
        }
        choiceType("\(scope).\(try Self.name(of: choice))").values = values
    }

    private mutating func addService(_ service: Bytes, in scope: String) throws(ByteReader.Failure) {
        let name = try Self.name(of: service)
        try Self.fields(of: service) { (number, method, _) throws(ByteReader.Failure) in
            guard number == 2 else { return }
            var call = Call()
            try Self.fields(of: method) { (number, value, integer) in
                switch number {
                case 2: call.request = messageType(String(value.text.dropFirst()))
                case 3: call.answer = messageType(String(value.text.dropFirst()))
                case 5: call.asksInStream = integer != 0
                case 6: call.answersInStream = integer != 0
                default: break
                }
            }
            calls["/\(scope).\(name)/\(try Self.name(of: method))"] = call
        }
    }

    private static func name(of descriptor: Bytes) throws(ByteReader.Failure) -> String {
        var name = ""
        try fields(of: descriptor) { (number, value, _) in if number == 1 { name = value.text } }
        return name
    }

    /// Calls `body` with each field's number and its content: bytes, or an integer.
    private static func fields(
        of message: Bytes, _ body: (Int, Bytes, Int) throws(ByteReader.Failure) -> Void
    ) throws(ByteReader.Failure) {
        var reader = ByteReader(message)
        while !reader.isAtEnd {
            let (number, type) = try reader.readTag()
            switch type {
            case .lengthDelimited: try body(number, try reader.readLengthDelimited(), 0)
            case .varint: try body(number, Bytes(), Int(truncatingIfNeeded: try reader.readVarint()))
            case .fixed32, .fixed64: try reader.skip(type)
            }
        }
    }
}

extension Bytes {
    /// For what is known to be UTF-8.
    fileprivate var text: String { withUnsafeBytes { String(decoding: $0, as: UTF8.self) } }
}
