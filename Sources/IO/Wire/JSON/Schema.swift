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

    /// Of the files under `proto/` whose names begin like this. The numbers of fields are those of google/protobuf/descriptor.proto.
    private init(files prefix: Bytes) {
        do {
            for file in try ProtoFields(decoding: Wire.fileDescriptorSet).eachNested(1) where file.bytes(1).hasPrefix(prefix) {
                for message in try file.eachNested(4) { try addMessage(message, in: file.text(2)) }
                for choice in try file.eachNested(5) { try addChoice(choice, in: file.text(2)) }
                for service in try file.eachNested(6) { try addService(service, in: file.text(2)) }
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

    private mutating func addMessage(_ message: ProtoFields, in scope: String) throws(ByteReader.Failure) {
        let name = "\(scope).\(message.text(1))"
        let fields = try message.eachNested(2).map { field($0) }
        for inner in try message.eachNested(3) { try addMessage(inner, in: name) }
        for choice in try message.eachNested(4) { try addChoice(choice, in: name) }
        for field in fields.drop(while: { !$0.isRepeated }).dropFirst() { field.followsList = true }
        messageType(name).fields = fields
    }

    private mutating func field(_ descriptor: ProtoFields) -> Field {
        let field = Field()
        field.name = descriptor.text(1)
        field.number = Int(descriptor.number(3))
        field.isRepeated = descriptor.number(4) == 3
        field.jsonName = descriptor.text(10)
        // ".package.Message"
        let typeName = String(descriptor.text(6).dropFirst())
        let type = descriptor.number(5)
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

    private mutating func addChoice(_ choice: ProtoFields, in scope: String) throws(ByteReader.Failure) {
        choiceType("\(scope).\(choice.text(1))").values = try choice.eachNested(2).map { ($0.text(1), Int($0.signed(2))) }
    }

    private mutating func addService(_ service: ProtoFields, in scope: String) throws(ByteReader.Failure) {
        for method in try service.eachNested(2) {
            var call = Call()
            call.request = messageType(String(method.text(2).dropFirst()))
            call.answer = messageType(String(method.text(3).dropFirst()))
            call.asksInStream = method.flag(5)
            call.answersInStream = method.flag(6)
            calls["/\(scope).\(service.text(1))/\(method.text(1))"] = call
        }
    }
}
