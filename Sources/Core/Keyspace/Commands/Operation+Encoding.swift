import Base

extension Operation {
    /// As many keys as `keys` may list are as much as a dozen values.
    var valuesReturned: Int {
        switch self {
        case .get, .delete: 1
        case .keys: 16
        case .past(_, let operation): operation.valuesReturned
        case .ping, .set, .setLeased, .strlen, .append, .appendItem, .increment: 0
        case .transact(let transaction): transaction.sum(\.valuesReturned)
        case .range(let query): query.content == .count ? 0 : query.keys.only == nil ? 16 : 1
        case .deleteRange(let keys, let wantsBefore): !wantsBefore ? 0 : keys.only == nil ? 16 : 1
        case .put(let put): put.wantsBefore ? 1 : 0
        case .queue(let operation): if case .take = operation.action { 2 } else { 0 }
        }
    }

    static let getCode: UInt8 = 1
    static let setCode: UInt8 = 2
    static let deleteCode: UInt8 = 4
    static let rangeCode: UInt8 = 24

    private enum Code {
        static let get: UInt8 = getCode
        static let set: UInt8 = setCode
        static let strlen: UInt8 = 3
        static let delete: UInt8 = deleteCode
        static let append: UInt8 = 5
        static let appendItem: UInt8 = 6
        static let keys: UInt8 = 7
        static let ping: UInt8 = 8
        static let transact: UInt8 = 9
        static let past: UInt8 = 10
        static let setLeased: UInt8 = 16
        static let setOwnLease: UInt8 = 17
        static let range: UInt8 = rangeCode
        static let deleteRange: UInt8 = 25
        static let put: UInt8 = 26
        static let increment: UInt8 = 32
        static let setNamedLease: UInt8 = 40
        static let setKeptLease: UInt8 = 41
        static let queue: UInt8 = 42
    }

    static func isPlainWrite(code: UInt8) -> Bool {
        switch code {
        case Code.set, Code.append, Code.appendItem, Code.setLeased, Code.setOwnLease: true
        default: false
        }
    }

    /// No encoding of this operation is longer.
    var encodedSizeBound: Int {
        switch self {
        case .ping: 1
        case .get(let key), .strlen(let key), .delete(let key): 11 + key.count
        case .set(let key, let value): 22 + key.count + value.size
        case .setLeased(let key, let value, _): 42 + key.count + value.size
        case .append(let key, let tail), .appendItem(let key, let tail): 21 + key.count + tail.count
        case .keys(let prefix, let startAfter, _): 31 + prefix.count + startAfter.count
        case .transact(let transaction): 1 + transaction.encodedSizeBound
        case .past(_, let operation): 11 + operation.encodedSizeBound
        case .range(let query): 72 + query.keys.encodedSizeBound
        case .deleteRange(let keys, _): 2 + keys.encodedSizeBound
        case .put(let put): 34 + put.key.count + (put.value?.size ?? 0)
        case .increment(let increment): 52 + increment.key.count
        case .queue(let operation): 1 + operation.encodedSizeBound
        }
    }

    static func encodeSet(key: RawSpan, data: RawSpan, into writer: inout ByteWriter) {
        writer.write(Code.set)
        writer.writeVarint(UInt64(key.byteCount))
        writer.write(key)
        writer.write(Value.Kind.data.rawValue)
        writer.writeVarint(UInt64(data.byteCount))
        writer.write(data)
    }

    func encode(into writer: inout ByteWriter) {
        switch self {
        case .ping:
            writer.write(Code.ping)
        case .get(let key):
            writer.write(Code.get)
            writer.writeCounted(key)
        case .set(let key, let value):
            writer.write(Code.set)
            writer.writeCounted(key)
            value.encode(into: &writer)
        case .setLeased(let key, let value, let lease):
            Self.encode(lease, into: &writer)
            writer.writeCounted(key)
            value.encode(into: &writer)
        case .strlen(let key):
            writer.write(Code.strlen)
            writer.writeCounted(key)
        case .delete(let key):
            writer.write(Code.delete)
            writer.writeCounted(key)
        case .append(let key, let suffix):
            writer.write(Code.append)
            writer.writeCounted(key)
            writer.writeCounted(suffix)
        case .appendItem(let key, let item):
            writer.write(Code.appendItem)
            writer.writeCounted(key)
            writer.writeCounted(item)
        case .keys(let prefix, let startAfter, let limit):
            writer.write(Code.keys)
            writer.writeCounted(prefix)
            writer.writeCounted(startAfter)
            writer.writeVarint(limit)
        case .transact(let transaction):
            writer.write(Code.transact)
            transaction.encode(into: &writer)
        case .past(let revision, let operation):
            writer.write(Code.past)
            writer.writeVarint(revision)
            operation.encode(into: &writer)
        case .range(let query):
            writer.write(Code.range)
            query.encode(into: &writer)
        case .deleteRange(let keys, let wantsBefore):
            writer.write(Code.deleteRange)
            writer.write(UInt8(wantsBefore ? 1 : 0))
            keys.encode(into: &writer)
        case .put(let put):
            writer.write(Code.put)
            put.encode(into: &writer)
        case .increment(let increment):
            writer.write(Code.increment)
            increment.encode(into: &writer)
        case .queue(let operation):
            writer.write(Code.queue)
            operation.encode(into: &writer)
        }
    }

    /// The code of a set with this lease, and the lease's fields.
    private static func encode(_ lease: KeyLease, into writer: inout ByteWriter) {
        switch lease {
        case .granted(let id):
            writer.write(Code.setLeased)
            writer.writeVarint(id)
        case .own(let ttlMs):
            writer.write(Code.setOwnLease)
            writer.writeVarint(ttlMs)
        case .named(let id, let ttlMs):
            writer.write(Code.setNamedLease)
            writer.writeVarint(id)
            writer.writeVarint(ttlMs)
        case .kept:
            writer.write(Code.setKeptLease)
            writer.write(UInt8(lease.grantedID != nil ? 1 : lease.newTTLMs != nil ? 2 : 0))
            if let number = lease.grantedID ?? lease.newTTLMs { writer.writeVarint(number) }
        }
    }

    /// `depth`: how many transactions it stands in that may hold others; 0 where none may.
    init(from fields: inout FieldReader, depth: Int) throws(Command.Failure) {
        switch try fields.byte() {
        case Code.ping:
            self = .ping
        case Code.get:
            self = .get(key: try fields.counted())
        case Code.set:
            let key = try fields.counted()
            self = .set(key: key, value: try Value(from: &fields))
        case Code.setLeased:
            self = try fields.set(.granted(id: try fields.number()))
        case Code.setOwnLease:
            self = try fields.set(.own(ttlMs: try fields.timeToLive()))
        case Code.setNamedLease where fields.level >= .namedLeases:
            let id = try fields.number()
            guard id != 0 else { throw .unknownOperation(Code.setNamedLease) }
            self = try fields.set(.named(id: id, ttlMs: try fields.timeToLive()))
        case Code.setKeptLease where fields.level >= .namedLeases:
            self = try fields.set(.kept(ifMissing: try fields.leaseOfMissingKey()))
        case Code.strlen:
            self = .strlen(key: try fields.counted())
        case Code.delete:
            self = .delete(key: try fields.counted())
        case Code.append:
            let key = try fields.counted()
            self = .append(key: key, suffix: try fields.counted())
        case Code.appendItem:
            let key = try fields.counted()
            let at = fields.offset
            let item = try fields.counted()
            guard item.isValidUTF8 else { throw .itemNotUTF8(at: at) }
            self = .appendItem(key: key, item: item)
        case Code.keys:
            let prefix = try fields.counted()
            let startAfter = try fields.counted()
            self = .keys(prefix: prefix, startAfter: startAfter, limit: try fields.number())
        case Code.transact where depth > 0:
            self = .transact(try Transaction(from: &fields, depth: depth + 1))
        case Code.past where depth > 0:
            let revision = try fields.number()
            let operation = try Operation(from: &fields, depth: 0)
            guard revision > 0, operation.hasPast else { throw .unknownOperation(Code.past) }
            self = .past(revision, operation)
        case Code.range:
            self = .range(try RangeQuery(from: &fields))
        case Code.deleteRange:
            let flags = try fields.flags(below: 2)
            self = .deleteRange(try KeyRange(from: &fields), wantsBefore: flags == 1)
        case Code.put:
            self = .put(try KeyPut(from: &fields))
        case Code.increment where fields.level >= .counters:
            self = .increment(try KeyIncrement(from: &fields))
        case Code.queue where fields.level >= .queues:
            self = .queue(try QueueOperation(from: &fields))
        case let code:
            throw .unknownOperation(code)
        }
    }
}

extension FieldReader {
    fileprivate mutating func set(_ lease: KeyLease) throws(Command.Failure) -> Operation {
        let key = try counted()
        return .setLeased(key: key, value: try Value(from: &self), lease: lease)
    }

    fileprivate mutating func leaseOfMissingKey() throws(Command.Failure) -> KeyLease? {
        switch try flags(below: 3) {
        case 1: .granted(id: try number())
        case 2: .own(ttlMs: try timeToLive())
        default: nil
        }
    }
}

extension Value {
    /// One byte of kind, then the bytes counted; a list as the protobuf encoding of `StringList`.
    func encode(into writer: inout ByteWriter) {
        writer.write(kind.rawValue)
        switch self {
        case .data(let bytes): writer.writeCounted(bytes)
        case .list(let list): writer.writeCounted(list.packed)
        }
    }

    init(from fields: inout FieldReader) throws(Command.Failure) {
        let code = try fields.byte()
        switch Kind(rawValue: code) {
        case .data:
            self = .data(try fields.counted())
        case .list:
            let packed = try fields.counted()
            do { self = .list(try ItemList(validating: packed)) } catch { throw .malformedList(error) }
        case nil:
            throw .unknownKindOfValue(code)
        }
    }
}
