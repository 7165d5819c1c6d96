import Base

// What version 3 of a command adds: three counted lists, the comparisons, the operations, and those that are done otherwise.
extension Transaction {
    var encodedSizeBound: Int {
        conditions.reduce(30) { $0 + $1.encodedSizeBound } + sum(\.encodedSizeBound)
    }

    func encode(into writer: inout ByteWriter) {
        writer.writeVarint(UInt64(conditions.count))
        for condition in conditions { condition.encode(into: &writer) }
        writer.write(operations)
        writer.write(otherwise)
    }

    /// `depth`: 1 for the outermost.
    init(from fields: inout FieldReader, depth: Int) throws(Command.Failure) {
        guard depth <= Self.maxDepth else { throw .tooDeep(at: fields.offset) }
        let conditions = try fields.list { (fields) throws(Command.Failure) in try Condition(from: &fields) }
        let operations = try fields.operations(depth: depth)
        self.init(if: conditions, operations, otherwise: try fields.operations(depth: depth))
    }
}

extension Condition {
    private enum Code {
        static let value: UInt8 = 1
        static let version: UInt8 = 2
        static let created: UInt8 = 3
        static let modified: UInt8 = 4
        static let lease: UInt8 = 5
    }

    fileprivate var encodedSizeBound: Int {
        if case .value(let value) = target { keys.encodedSizeBound + 13 + value.size } else { keys.encodedSizeBound + 12 }
    }

    fileprivate func encode(into writer: inout ByteWriter) {
        keys.encode(into: &writer)
        writer.write(relation.rawValue)
        switch target {
        case .value(let value):
            writer.write(Code.value)
            value.encode(into: &writer)
        case .version(let number): writer.write(Code.version, number)
        case .created(let number): writer.write(Code.created, number)
        case .modified(let number): writer.write(Code.modified, number)
        case .lease(let number): writer.write(Code.lease, number)
        }
    }

    /// For `PlainSet`: passes over what follows the keys, when any value is data.
    static func pass(_ bytes: UnsafeRawBufferPointer, _ at: inout Int) -> Bool {
        guard at + 1 < bytes.count, Relation(rawValue: bytes[at]) != nil else { return false }
        at += 2
        switch bytes[at - 1] {
        case Code.value: return PlainSet.pass(Value.Kind.data.rawValue, bytes, &at) && PlainSet.counted(bytes, &at) != nil
        case Code.version, Code.created, Code.modified, Code.lease: return PlainSet.passNumber(bytes, &at)
        default: return false
        }
    }

    /// For `CompareAndPut`: the revision in `modified(key) == revision`. Nil for any other comparison of one key.
    static func requiredRevision(_ encoded: Bytes) -> UInt64? {
        let start = encoded.withUnsafeBytes { bytes -> Int? in
            var at = 1
            guard PlainSet.counted(bytes, &at) != nil, PlainSet.pass(Relation.equal.rawValue, bytes, &at) else { return nil }
            return PlainSet.pass(Code.modified, bytes, &at) ? at : nil
        }
        guard let start else { return nil }
        var fields = FieldReader(encoded[start..<encoded.count])
        return try? fields.number()
    }

    init(from fields: inout FieldReader) throws(Command.Failure) {
        let keys = try KeyRange(from: &fields)
        let code = try fields.byte()
        guard let relation = Relation(rawValue: code) else { throw .unknownComparison(code) }
        let target: Target
        switch try fields.byte() {
        case Code.value: target = .value(try Value(from: &fields))
        case Code.version: target = .version(try fields.number())
        case Code.created: target = .created(try fields.number())
        case Code.modified: target = .modified(try fields.number())
        case Code.lease: target = .lease(try fields.number())
        case let code: throw .unknownComparison(code)
        }
        self.init(keys, relation, target)
    }
}

extension ByteWriter {
    /// A varint count, then the operations.
    mutating func write(_ operations: [Operation]) {
        writeVarint(UInt64(operations.count))
        for operation in operations { operation.encode(into: &self) }
    }

    fileprivate mutating func write(_ code: UInt8, _ number: UInt64) {
        write(code)
        writeVarint(number)
    }
}

extension FieldReader {
    mutating func operations(depth: Int) throws(Command.Failure) -> [Operation] {
        try list { (fields) throws(Command.Failure) in try Operation(from: &fields, depth: depth) }
    }
}
