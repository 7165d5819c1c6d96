public import Base
import Keyspace
import Wire

/// Applies entries of etcd's log to a store as etcd does. Requests that etcd rejected are in the log too, and must change nothing.
public struct LogReplay {
    /// What etcd takes from its flags.
    public struct Settings: Sendable {
        let shortestLeaseSeconds: Int64
        /// etcd 3.4 logs passwords in plain text.
        let hash: @Sendable (Bytes) throws(EtcdFileError) -> Bytes

        public init(electionTimeout: Interval, hash: @escaping @Sendable (Bytes) throws(EtcdFileError) -> Bytes) {
            shortestLeaseSeconds = max(1, Int64(electionTimeout.milliseconds * 3 / 2 + 999) / 1000)
            self.hash = hash
        }
    }

    private enum Alarm: UInt64 { case noSpace = 1, corrupt }

    private let member: MemberID
    private let release: EtcdRelease
    private let settings: Settings
    private var alarms: [(member: UInt64, kind: Alarm?)] = []
    /// etcd's own mark. The store may have dropped more history to fit its quota.
    private var compacted: Int64 = -1

    var isCorrupt: Bool { alarms.contains { $0.kind == .corrupt } }
    private var isFull: Bool { alarms.contains { $0.kind == .noSpace } }

    init(_ database: borrowing BoltFile, of member: MemberID, _ release: EtcdRelease, _ settings: Settings) throws(EtcdFileError) {
        self.release = release
        (self.member, self.settings) = (member, settings)
        let damage = EtcdFileError.invalid("\(database.name) is damaged: an alarm cannot be read")
        try database.forEach(in: "alarm") { (key, _) throws(EtcdFileError) in
            guard let alarm = try? ProtoFields(key) else { throw damage }
            alarms.append((alarm.number(1), Alarm(rawValue: alarm.number(2))))
        }
        try database.forEach(in: "meta") { name, value in
            guard name == "scheduledCompactRev" || name == "finishedCompactRev", let revision = StoredRevision(value) else { return }
            compacted = max(compacted, Int64(revision.main))
        }
    }

    mutating func apply(_ request: LoggedRequest, to keyspace: inout Keyspace) throws(EtcdFileError) {
        let body = request.body
        switch request.kind {
        case nil: throw .invalid("it is a request that etcd 3.4 to 3.7 do not have")
        case .put, .delete, .transaction:
            let writes = try writes(of: request, in: keyspace)
            if !writes.isEmpty { keyspace.replay(writes) }
        case .compaction:
            guard !isCorrupt, body.signed(1) > compacted, body.number(1) <= keyspace.revision else { return }
            compacted = body.signed(1)
            keyspace.replay(compaction: body.number(1))
        case .grantLease:
            guard !isCorrupt, !isFull, body.number(2) != 0, body.signed(1) <= Lease.etcdTimesToLive.upperBound / 1000 else { return }
            keyspace.replay(grant: Lease(id: body.number(2), etcdSeconds: max(body.signed(1), settings.shortestLeaseSeconds)))
        case .revokeLease:
            if !isCorrupt, request.has(.writeLease(body.number(1)), in: keyspace) { keyspace.replay(revoke: body.number(1)) }
        case .alarm:
            let alarm = (body.number(2), Alarm(rawValue: body.number(3)))
            if body.number(1) == 1 { alarms.append(alarm) }
            if body.number(1) == 2 { alarms.removeAll { $0 == alarm } }
        case .enableAuth, .disableAuth, .addUser, .deleteUser, .setPassword, .grantRole, .revokeRole, .addRole, .deleteRole,
            .grantPermission, .revokePermission:
            guard request.isFromRoot(in: keyspace), let change = try change(request, to: keyspace.auth) else { return }
            do { try keyspace.replay(change) } catch { if error == .tooMuch { throw .invalid("'\(change)' exceeds this server's limits") } }
        case .empty, .version2, .range, .leaseCheckpoint, .authenticate, .authStatus, .getUser, .listUsers, .listRoles, .getRole,
            .clusterVersion, .memberAttributes, .downgrade:
            break
        }
    }

    /// The writes of a put, a deletion or a transaction. Empty if etcd refused it.
    private func writes(of request: LoggedRequest, in keyspace: borrowing Keyspace) throws(EtcdFileError) -> [ReplayedWrite] {
        let body = request.body
        if request.kind == .put { return try writes(of: LoggedOperation(put: body), request, in: keyspace) }
        if request.kind == .delete { return try writes(of: LoggedOperation(delete: body), request, in: keyspace) }
        let skipsReads = release != .from37 && !request.wasServed(by: member)
        let found = try writes(of: LoggedOperation(transaction: body, skipsReads: skipsReads), request, in: keyspace)
        guard release == .unknown, !found.isEmpty else { return found }
        guard try !writes(of: LoggedOperation(transaction: body, skipsReads: false), request, in: keyspace).isEmpty else {
            throw .invalid(
                "etcd 3.7 refuses this transaction and earlier releases apply it, but the files do not show which one ran. "
                    + "Start etcd again, and stop it with SIGTERM")
        }
        return found
    }

    private func writes(
        of operation: LoggedOperation, _ request: LoggedRequest, in keyspace: borrowing Keyspace
    ) throws(EtcdFileError) -> [ReplayedWrite] {
        guard !isCorrupt, !(isFull && operation.needsSpace(levels: 1)), let writes = operation.writes(to: keyspace, compacted: compacted),
            !writes.isEmpty
        else { return [] }
        if isFull && operation.needsSpace() || keyspace.isAuthOn && !operation.rights.allSatisfy({ request.surelyHas($0, in: keyspace) }) {
            let demanded = release == .from37 ? operation.rights : operation.rightsInEveryRelease
            guard demanded.allSatisfy({ request.has($0, in: keyspace) }) else { return [] }
            throw .invalid("the files do not show whether etcd permitted this transaction")
        }
        return writes
    }

    /// Nil if etcd rejects the request for its form.
    private func change(_ request: LoggedRequest, to auth: AuthTable) throws(EtcdFileError) -> AuthChange? {
        let (body, name) = (request.body, request.body.bytes(1).compacted())
        func hash(_ field: Int) throws(EtcdFileError) -> Bytes? {
            if body.bytes(field).isEmpty { return body.bytes(2).isEmpty ? Bytes() : try settings.hash(body.bytes(2)) }
            return body.bytes(field).utf8String.flatMap { Bytes(base64: $0) }
        }
        switch request.kind {
        case .enableAuth: return .enable
        case .disableAuth: return .disable
        case .addUser: return try (body.message(3).flag(1) ? Bytes() : hash(4)).map { .user(name, .add(hash: $0)) }
        case .deleteUser: return .user(name, .delete)
        // A user who was added without a password never gets one.
        case .setPassword:
            return try (auth[user: name]?.passwordHash == Bytes() ? Bytes() : hash(3)).map { .user(name, .setPassword(hash: $0)) }
        case .grantRole: return .user(name, .grant(role: body.bytes(2).compacted()))
        case .revokeRole: return .user(name, .revoke(role: body.bytes(2)))
        case .addRole: return .role(name, .add)
        case .deleteRole: return .role(name, .delete)
        case .revokePermission: return .role(name, .revoke(body.keys(2, end: 3)))
        case .grantPermission: return try permission(body.message(2), for: auth[role: name]).map { .role(name, .grant($0)) }
        default: return nil
        }
    }

    private func permission(_ fields: ProtoFields, for role: UserRole?) throws(EtcdFileError) -> Permission? {
        guard let role, !fields.bytes(2).isEmpty else { return nil }
        guard let kind = UInt8(exactly: fields.number(1)).flatMap(Permission.Kind.init) else { throw .invalid("unknown permission type") }
        let keys = fields.keys(2, end: 3)
        // etcd replaces only the first permission that starts at this key. Otherwise it keeps both the old and the new one.
        let kept = role.permissions.filter { $0.keys.bounds.start == keys.bounds.start }.dropFirst()
        return Permission(kept.contains { $0.keys == keys && $0.kind != kind } ? .readWrite : kind, keys)
    }
}
