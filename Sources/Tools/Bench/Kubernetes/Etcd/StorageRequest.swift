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
        let creation: [ProtoField] = [.bytes(1, folder), .bytes(2, end(of: folder)), .number(3, revision), .number(4, 1), .number(6, 1)]
        return Self(path: "/etcdserverpb.Watch/Watch", message: encode(.message(1, creation)))
    }

    static func authenticate(_ login: EtcdLogin) -> Self {
        let message = encode(.text(1, login.user), .text(2, login.password))
        return Self(path: "/etcdserverpb.Auth/Authenticate", message: message)
    }

    /// The first key after a prefix that ends with a slash.
    static func end(of folder: Bytes) -> Bytes { Bytes(folder.array.dropLast() + [UInt8(ascii: "/") + 1]) }

    private static func put(_ key: Bytes, _ value: Bytes, lease: UInt64) -> ProtoField {
        .message(2, [.bytes(1, key), .bytes(2, value), .number(3, lease)])
    }

    private static func transaction(_ changes: [ProtoField], if key: Bytes, wasModified revision: UInt64) -> Self {
        let modRevisionTarget: UInt64 = 2
        var fields = [ProtoField.message(1, [.number(2, modRevisionTarget), .bytes(3, key), .number(6, revision)])]
        for change in changes { fields.append(.message(2, [change])) }
        fields.append(.message(3, [.message(1, [.bytes(1, key)])]))
        return Self(path: transactionPath, message: Bytes(message: fields))
    }

    private static func encode(_ fields: ProtoField...) -> Bytes { Bytes(message: fields) }
}
