import Base
import Client
import GRPC

/// A request of etcd's API, shaped as kube-apiserver sends it. The field numbers are those of proto/etcd.
struct StorageRequest {
    let path: MethodPath
    let message: Bytes
    /// The server's work grows with the number of keys, so the usual timeout is too short.
    var isBulk = false

    private static let rangePath: MethodPath = "/etcdserverpb.KV/Range"
    private static let transactionPath: MethodPath = "/etcdserverpb.KV/Txn"

    static func get(_ key: Bytes, at revision: UInt64 = 0) -> Self {
        Self(path: rangePath, message: encode(.bytes(1, key), .number(3, 1), .number(4, revision)))
    }

    static func page(from start: Bytes, before end: Bytes, limit: Int, at revision: UInt64) -> Self {
        let message = encode(.bytes(1, start), .bytes(2, end), .number(3, UInt64(limit)), .number(4, revision))
        return Self(path: rangePath, message: message, isBulk: true)
    }

    static func count(from start: Bytes, before end: Bytes) -> Self {
        Self(path: rangePath, message: encode(.bytes(1, start), .bytes(2, end), .number(9, 1)), isBulk: true)
    }

    static func count(_ folder: Bytes) -> Self { count(from: folder, before: end(of: folder)) }

    /// Puts `value`, or deletes the key if it is nil, provided that the key was last modified at `revision`. Otherwise gets the key.
    static func swap(_ key: Bytes, ifModified revision: UInt64, to value: Bytes?, lease: UInt64 = 0) -> Self {
        let change = value.map { put(key, $0, lease: lease) } ?? .message(3, [.bytes(1, key)])
        return transaction([change], if: key, wasModified: revision)
    }

    /// Puts all objects if the first one is missing. Otherwise gets the first one.
    static func create(_ objects: [(key: Bytes, value: Bytes)]) -> Self {
        var request = transaction(objects.map { put($0.key, $0.value, lease: 0) }, if: objects[0].key, wasModified: 0)
        request.isBulk = true
        return request
    }

    static func delete(_ folder: Bytes) -> Self {
        Self(path: "/etcdserverpb.KV/DeleteRange", message: encode(.bytes(1, folder), .bytes(2, end(of: folder))), isBulk: true)
    }

    static func compact(_ revision: UInt64) -> Self {
        Self(path: "/etcdserverpb.KV/Compact", message: encode(.number(1, revision)), isBulk: true)
    }

    static func grant(seconds: UInt64) -> Self { Self(path: "/etcdserverpb.Lease/LeaseGrant", message: encode(.number(1, seconds))) }

    static func revoke(_ lease: UInt64) -> Self { Self(path: "/etcdserverpb.Lease/LeaseRevoke", message: encode(.number(1, lease))) }

    /// With progress notifications and previous values.
    static func watch(_ folder: Bytes, from revision: UInt64) -> Self {
        let creation: [Field] = [.bytes(1, folder), .bytes(2, end(of: folder)), .number(3, revision), .number(4, 1), .number(6, 1)]
        return Self(path: "/etcdserverpb.Watch/Watch", message: encode(.message(1, creation)))
    }

    static func authenticate(_ login: EtcdLogin) -> Self {
        let message = encode(.bytes(1, Bytes(utf8: login.user)), .bytes(2, Bytes(utf8: login.password)))
        return Self(path: "/etcdserverpb.Auth/Authenticate", message: message)
    }

    /// The first key after a prefix that ends with a slash.
    static func end(of folder: Bytes) -> Bytes { Bytes(folder.array.dropLast() + [UInt8(ascii: "/") + 1]) }

    private static func put(_ key: Bytes, _ value: Bytes, lease: UInt64) -> Field {
        .message(2, [.bytes(1, key), .bytes(2, value), .number(3, lease)])
    }

    private static func transaction(_ changes: [Field], if key: Bytes, wasModified revision: UInt64) -> Self {
        let modRevisionTarget: UInt64 = 2
        var fields = [Field.message(1, [.number(2, modRevisionTarget), .bytes(3, key), .number(6, revision)])]
        for change in changes { fields.append(.message(2, [change])) }
        fields.append(.message(3, [.message(1, [.bytes(1, key)])]))
        return Self(path: transactionPath, message: encode(fields))
    }

    private static func encode(_ fields: Field...) -> Bytes { encode(fields) }

    private static func encode(_ fields: [Field]) -> Bytes {
        // The writer reserves the longest varint before it writes one.
        var writer = ByteWriter(capacity: Field.size(of: fields) + 10)
        for field in fields { field.write(to: &writer) }
        return writer.finish()
    }
}

/// A protobuf field whose number is below 16.
private enum Field {
    case number(Int, UInt64)
    case bytes(Int, Bytes)
    case message(Int, [Field])

    static func size(of fields: [Field]) -> Int {
        func delimited(_ length: Int) -> Int { 1 + varintLength(UInt64(length)) + length }
        return fields.reduce(0) { total, field in
            switch field {
            case .number(_, let number): total + 1 + varintLength(number)
            case .bytes(_, let bytes): total + delimited(bytes.count)
            case .message(_, let fields): total + delimited(size(of: fields))
            }
        }
    }

    func write(to writer: inout ByteWriter) {
        switch self {
        case .number(let field, let number):
            writer.writeTag(field: field, .varint)
            writer.writeVarint(number)
        case .bytes(let field, let bytes):
            writer.writeTag(field: field, .lengthDelimited)
            writer.writeVarint(UInt64(bytes.count))
            writer.write(bytes)
        case .message(let field, let fields):
            writer.writeTag(field: field, .lengthDelimited)
            writer.writeVarint(UInt64(Self.size(of: fields)))
            for field in fields { field.write(to: &writer) }
        }
    }
}
