import Base
import Keyspace

/// The data of an ordinary entry in etcd's log: an `InternalRaftRequest`.
struct LoggedRequest {
    /// The request's field number.
    enum Kind: Int {
        case empty = 0
        case version2 = 2
        case range, put, delete, transaction, compaction, grantLease, revokeLease, alarm, leaseCheckpoint
        case enableAuth = 1000
        case disableAuth = 1011
        case authenticate, authStatus
        case addUser = 1100
        case deleteUser, getUser, setPassword, grantRole, revokeRole, listUsers, listRoles
        case addRole = 1200
        case deleteRole, getRole, grantPermission, revokePermission
        case clusterVersion = 1300
        case memberAttributes, downgrade
    }

    /// Nil for a request of a later etcd.
    let kind: Kind?
    let body: ProtoFields
    private let header: ProtoFields

    init(_ data: Bytes) throws(EtcdFileError) {
        let fields = try ProtoFields(data)
        header = try fields.message(100)
        // Before 3.6, a version 2 request is logged without the wrapper. Its second and third fields are its method and path.
        if fields.has(2), fields.has(3) {
            (kind, body) = (.version2, fields)
        } else {
            let field = fields.all.first { $0.field != 1 && $0.field != 100 }?.field ?? 0
            (kind, body) = (Kind(rawValue: field), try fields.message(field))
        }
    }

    /// A request's id starts with the low 16 bits of the id of the member that answered the client.
    func wasServed(by member: MemberID) -> Bool { header.number(1) >> 48 == member.rawValue & 0xffff }

    func isFromRoot(in keyspace: borrowing Keyspace) -> Bool { !keyspace.isAuthOn || keyspace.auth[user: header.bytes(2)]?.isRoot == true }

    /// etcd also denies a request that was authenticated before the latest change of users or roles.
    func has(_ right: Right, in keyspace: borrowing Keyspace) -> Bool {
        guard keyspace.isAuthOn else { return true }
        if case .writeLease(let id) = right {
            if isFromRoot(in: keyspace) { return true }
            if keyspace.frozen().keys(ofLease: id, after: Bytes(), most: 1, maxBytes: .max).isEmpty { return true }
        }
        guard header.number(3) >= keyspace.auth.revision, keyspace.auth[user: header.bytes(2)] != nil else { return false }
        return keyspace.grants(right, to: Caller(name: header.bytes(2)), within: .max)
    }

    /// For a reversed range with a permission between its ends, etcd's verdict depends on the shape of its interval tree.
    func surelyHas(_ right: Right, in keyspace: borrowing Keyspace) -> Bool {
        guard has(right, in: keyspace) else { return false }
        switch right {
        case .read(.span(let start, let end?)), .write(.span(let start, let end?)):
            if start <= end { return true }
            if isFromRoot(in: keyspace) { return true }
            let auth = keyspace.auth
            let roles = auth[user: header.bytes(2)]?.roles.compactMap { auth[role: $0] } ?? []
            return !roles.flatMap(\.permissions).contains { (end..<start).contains($0.keys.bounds.start) }
        default: return true
        }
    }
}

extension ProtoFields {
    func keys(_ key: Int, end: Int) -> KeyRange {
        let (key, end) = (bytes(key).compacted(), bytes(end).compacted())
        return end.isEmpty ? .key(key) : .span(from: key, before: end == [0] ? nil : end)
    }
}
