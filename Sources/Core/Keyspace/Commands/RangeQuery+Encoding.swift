import Base

// What version 5 of a command adds, and what it is answered.

extension KeyRange {
    static let oneCode: UInt8 = 1

    private enum Code {
        static let one: UInt8 = oneCode
        static let span: UInt8 = 2
        static let toTheEnd: UInt8 = 3
    }

    var encodedSizeBound: Int {
        switch self {
        case .key(let key): 11 + key.count
        case .span(let from, let before): 21 + from.count + (before?.count ?? 0)
        }
    }

    func encode(into writer: inout ByteWriter) {
        switch self {
        case .key(let key):
            writer.write(Code.one)
            writer.writeCounted(key)
        case .span(let from, let before?):
            writer.write(Code.span)
            writer.writeCounted(from)
            writer.writeCounted(before)
        case .span(let from, nil):
            writer.write(Code.toTheEnd)
            writer.writeCounted(from)
        }
    }

    init(from fields: inout FieldReader) throws(Command.Failure) {
        switch try fields.byte() {
        case Code.one: self = .key(try fields.counted())
        case Code.span:
            let from = try fields.counted()
            self = .span(from: from, before: try fields.counted())
        case Code.toTheEnd: self = .span(from: try fields.counted(), before: nil)
        case let code: throw .unknownComparison(code)
        }
    }
}

extension RangeQuery {
    func encode(into writer: inout ByteWriter) {
        keys.encode(into: &writer)
        writer.writeVarint(revision)
        writer.writeVarint(limit)
        writer.write(content.rawValue)
        writer.write(order.map { 1 + $0.target.rawValue | ($0.isDescending ? 8 : 0) | ($0.isAfterLimit ? 16 : 0) } ?? 0)
        // All revisions: two zeros.
        for range in [created, modified] {
            writer.writeVarint(range.first)
            writer.writeVarint(range.last &+ 1)
        }
    }

    init(from fields: inout FieldReader) throws(Command.Failure) {
        self.init(try KeyRange(from: &fields), at: try fields.number(), limit: try fields.number())
        let (content, order) = (try fields.flags(below: 3), try fields.flags(below: 32))
        self.content = Content(rawValue: content) ?? .values
        if order != 0 {
            guard order & 7 > 0, let target = Order.Target(rawValue: order & 7 - 1) else { throw .unknownOperation(order) }
            self.order = Order(by: target, isDescending: order & 8 != 0, isAfterLimit: order & 16 != 0)
        }
        created = Revisions(from: try fields.number(), through: try fields.number() &- 1)
        modified = Revisions(from: try fields.number(), through: try fields.number() &- 1)
    }
}

extension KeyPut {
    /// A byte says what there is: 1 a value, 2 a lease; and 4 whether to tell what was before.
    func encode(into writer: inout ByteWriter) {
        writer.write((value == nil ? 0 : 1) | (lease == nil ? 0 : 2) | (wantsBefore ? 4 : 0) as UInt8)
        writer.writeCounted(key)
        value?.encode(into: &writer)
        if let lease { writer.writeVarint(lease) }
    }

    init(from fields: inout FieldReader) throws(Command.Failure) {
        let flags = try fields.flags(below: 8)
        self.init(try fields.counted(), nil, lease: nil, wantsBefore: flags & 4 != 0)
        if flags & 1 != 0 { value = try Value(from: &fields) }
        if flags & 2 != 0 { lease = try fields.number() }
    }
}

extension KeyPage {
    func encode(into writer: inout ByteWriter) {
        writer.write(UInt8(hasMore ? 1 : 0))
        writer.writeVarint(count)
        writer.writeVarint(UInt64(entries.count))
        for entry in entries { entry.encode(into: &writer) }
    }

    init(from fields: inout FieldReader) throws(Command.Failure) {
        let flags = try fields.flags(below: 2)
        let count = try fields.number()
        let entries = try fields.list { (fields) throws(Command.Failure) in try KeyEntry(from: &fields) }
        self.init(entries, count: count, hasMore: flags == 1)
    }
}

extension KeyEntry {
    func encode(into writer: inout ByteWriter) {
        writer.writeCounted(key)
        value.encode(into: &writer)
        for number in [created, modified, version, lease] { writer.writeVarint(number) }
    }

    init(from fields: inout FieldReader) throws(Command.Failure) {
        self.init(
            key: try fields.counted(), value: try Value(from: &fields), created: try fields.number(), modified: try fields.number(),
            version: try fields.number(), lease: try fields.number())
    }
}

extension FieldReader {
    /// A byte that has no other bits than we know.
    mutating func flags(below limit: UInt8) throws(Command.Failure) -> UInt8 {
        let flags = try byte()
        guard flags < limit else { throw .unknownOperation(flags) }
        return flags
    }
}
