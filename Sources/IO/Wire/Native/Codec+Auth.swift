public import Base
import CProto
import CProtobufC
public import Keyspace

extension Wire {
    /// A change of users or roles as a client asks for it: with a password, where the log will have its hash.
    public enum AuthRequest: Equatable, Sendable {
        /// An empty password is none.
        case addUser(Bytes, password: Bytes)
        case setPassword(of: Bytes, Bytes)
        case change(AuthChange)
    }

    /// Users and roles as a client sees them: a password's hash is `hidden`.
    public struct AuthReport: Equatable, Sendable {
        public var isOn: Bool
        public var users: [User]
        public var roles: [UserRole]

        public static let hidden: Bytes = "*"

        public init(isOn: Bool, users: [User], roles: [UserRole]) { (self.isOn, self.users, self.roles) = (isOn, users, roles) }
    }
}

// The Auth service.
extension Wire.Codec {
    public func encodeSignIn(user: String, password: String) -> Bytes {
        let message = arena.make(swiftwater__v1__sign_in_request__init)
        (message.pointee.user, message.pointee.password) = (arena.copy(user), arena.copy(password))
        return pack(message)
    }

    public func decodeSignIn(_ span: RawSpan) throws(Wire.DecodeFailure) -> (user: Bytes, password: Bytes) {
        try unpack(swiftwater__v1__sign_in_request__unpack, "SignInRequest", span) { ($0.user.owned, $0.password.owned) }
    }

    public func encodeToken(_ token: String) -> Bytes {
        let message = arena.make(swiftwater__v1__sign_in_response__init)
        message.pointee.token = arena.copy(token)
        return pack(message)
    }

    public func decodeToken(_ span: RawSpan) throws(Wire.DecodeFailure) -> String {
        try unpack(swiftwater__v1__sign_in_response__unpack, "SignInResponse", span) { message throws(Wire.DecodeFailure) in
            try message.token.text("token")
        }
    }

    public func encodeDescribeAuth(all: Bool) -> Bytes {
        let message = arena.make(swiftwater__v1__describe_auth_request__init)
        message.pointee.all = all ? 1 : 0
        return pack(message)
    }

    /// Whether all users are wanted.
    public func decodeDescribeAuth(_ span: RawSpan) throws(Wire.DecodeFailure) -> Bool {
        try unpack(swiftwater__v1__describe_auth_request__unpack, "DescribeAuthRequest", span) { $0.all != 0 }
    }

    public func encode(_ report: Wire.AuthReport) -> Bytes {
        let message = arena.make(swiftwater__v1__describe_auth_response__init)
        message.pointee.enabled = report.isOn ? 1 : 0
        (message.pointee.n_users, message.pointee.users) = build(report.users.map { build($0) })
        (message.pointee.n_roles, message.pointee.roles) = build(report.roles.map { build($0) })
        return pack(message)
    }

    public func decodeAuthReport(_ span: RawSpan) throws(Wire.DecodeFailure) -> Wire.AuthReport {
        try unpack(swiftwater__v1__describe_auth_response__unpack, "DescribeAuthResponse", span) { message throws(Wire.DecodeFailure) in
            var report = Wire.AuthReport(isOn: message.enabled != 0, users: [], roles: [])
            for place in 0..<message.n_users {
                let user = message.users[place]!.pointee
                report.users.append(
                    User(
                        user.name.owned, passwordHash: user.has_password != 0 ? Wire.AuthReport.hidden : Bytes(),
                        roles: (0..<user.n_roles).map { user.roles[$0].owned }, quota: Quota(user.quota)))
            }
            for place in 0..<message.n_roles {
                let role = message.roles[place]!.pointee
                let permissions = try (0..<role.n_permissions).map { place throws(Wire.DecodeFailure) in
                    try Permission(role.permissions[place])
                }
                report.roles.append(UserRole(role.name.owned, administers: role.administers != 0, permissions: permissions))
            }
            return report
        }
    }

    public func encode(_ request: Wire.AuthRequest) -> Bytes {
        let message = arena.make(swiftwater__v1__change_auth_request__init)
        func say(_ action: AuthAction, user: Bytes = Bytes(), role: Bytes = Bytes(), password: Bytes = Bytes()) {
            message.pointee.action = Swiftwater__V1__AuthAction(rawValue: action.rawValue)
            (message.pointee.user, message.pointee.role, message.pointee.password) = (copy(user), copy(role), copy(password))
        }
        switch request {
        case .addUser(let user, let password): say(.addUser, user: user, password: password)
        case .setPassword(let user, let password): say(.setPassword, user: user, password: password)
        case .change(.enable): say(.enable)
        case .change(.disable): say(.disable)
        case .change(.user(let user, .delete)): say(.deleteUser, user: user)
        case .change(.user(let user, .grant(let role))): say(.grantRole, user: user, role: role)
        case .change(.user(let user, .revoke(let role))): say(.revokeRole, user: user, role: role)
        case .change(.user(let user, .limit(let quota))):
            say(.limitUser, user: user)
            message.pointee.quota = build(quota)
        case .change(.role(let role, .add)): say(.addRole, role: role)
        case .change(.role(let role, .delete)): say(.deleteRole, role: role)
        case .change(.role(let role, .administer(let may))): say(may ? .grantAdminister : .revokeAdminister, role: role)
        case .change(.role(let role, .grant(let permission))):
            say(.grantPermission, role: role)
            message.pointee.permission = build(permission)
        case .change(.role(let role, .revoke(let keys))):
            say(.revokePermission, role: role)
            message.pointee.permission = build(Permission(.read, keys))
        // Only members make these: a request without an action is refused.
        case .change(.signIn), .change(.signOut), .change(.renew), .change(.resetRoot), .change(.user(_, .add)),
            .change(.user(_, .setPassword)):
            break
        }
        return pack(message)
    }

    public func decodeAuthRequest(_ span: RawSpan) throws(Wire.DecodeFailure) -> Wire.AuthRequest {
        try unpack(swiftwater__v1__change_auth_request__unpack, "ChangeAuthRequest", span) { message throws(Wire.DecodeFailure) in
            let (user, role) = try (message.user.name, message.role.name)
            return switch AuthAction(rawValue: message.action.rawValue) {
            case .enable: .change(.enable)
            case .disable: .change(.disable)
            case .addUser: .addUser(user, password: message.password.owned)
            case .setPassword: .setPassword(of: user, message.password.owned)
            case .deleteUser: .change(.user(user, .delete))
            case .grantRole: .change(.user(user, .grant(role: role)))
            case .revokeRole: .change(.user(user, .revoke(role: role)))
            case .limitUser: .change(.user(user, .limit(Quota(message.quota))))
            case .addRole: .change(.role(role, .add))
            case .deleteRole: .change(.role(role, .delete))
            case .grantAdminister: .change(.role(role, .administer(true)))
            case .revokeAdminister: .change(.role(role, .administer(false)))
            case .grantPermission: .change(.role(role, .grant(try Permission(message.permission))))
            case .revokePermission: .change(.role(role, .revoke(try Permission(message.permission).keys)))
            case nil: throw .unknownValue("action", Int(message.action.rawValue))
            }
        }
    }

    /// In the arena.
    func copy(_ bytes: Bytes) -> ProtobufCBinaryData {
        let (count, start) = build(bytes.array)
        return ProtobufCBinaryData(len: count, data: start)
    }

    private func build(_ user: User) -> UnsafeMutablePointer<Swiftwater__V1__User>? {
        let message = arena.make(swiftwater__v1__user__init)
        (message.pointee.name, message.pointee.quota) = (copy(user.name), build(user.quota))
        message.pointee.has_password = user.passwordHash.isEmpty ? 0 : 1
        (message.pointee.n_roles, message.pointee.roles) = build(user.roles.map(copy))
        return message
    }

    private func build(_ role: UserRole) -> UnsafeMutablePointer<Swiftwater__V1__UserRole>? {
        let message = arena.make(swiftwater__v1__user_role__init)
        (message.pointee.name, message.pointee.administers) = (copy(role.name), role.administers ? 1 : 0)
        (message.pointee.n_permissions, message.pointee.permissions) = build(role.permissions.map { build($0) })
        return message
    }

    private func build(_ quota: Quota) -> UnsafeMutablePointer<Swiftwater__V1__Quota> {
        let message = arena.make(swiftwater__v1__quota__init)
        (message.pointee.requests, message.pointee.bytes) = (quota.requests, quota.bytes)
        return message
    }

    private func build(_ permission: Permission) -> UnsafeMutablePointer<Swiftwater__V1__Permission>? {
        let message = arena.make(swiftwater__v1__permission__init)
        message.pointee.kind = Swiftwater__V1__PermissionKind(rawValue: UInt32(permission.kind.rawValue))
        (message.pointee.key, message.pointee.range_end) = (copy(permission.keys.bounds.start), copy(permission.keys.etcdEnd))
        return message
    }
}

/// The numbers of auth.proto.
private enum AuthAction: UInt32 {
    case enable = 1, disable, addUser, setPassword, deleteUser, grantRole, revokeRole, limitUser
    case addRole, deleteRole, grantAdminister, revokeAdminister, grantPermission, revokePermission
}

extension ProtobufCBinaryData {
    /// Of a user or a role: other clients read it as a string.
    var name: Bytes { get throws(Wire.DecodeFailure) { Bytes(utf8: try text("name")) } }
}

extension Quota {
    fileprivate init(_ message: UnsafeMutablePointer<Swiftwater__V1__Quota>?) {
        self.init(requests: message?.pointee.requests ?? 0, bytes: message?.pointee.bytes ?? 0)
    }
}

extension Permission {
    fileprivate init(_ message: UnsafeMutablePointer<Swiftwater__V1__Permission>?) throws(Wire.DecodeFailure) {
        guard let message = message?.pointee else { throw .missing("permission") }
        try self.init(kind: message.kind.rawValue, message.key, message.range_end)
    }

    init(kind: UInt32, _ key: ProtobufCBinaryData, _ end: ProtobufCBinaryData) throws(Wire.DecodeFailure) {
        guard let known = UInt8(exactly: kind).flatMap(Kind.init) else { throw .unknownValue("kind", Int(kind)) }
        self.init(known, KeyRange(etcd: key.owned, end: end.owned))
    }
}

extension KeyRange {
    /// The `range_end` from which `init(etcd:end:)` makes this range.
    public var etcdEnd: Bytes { only == nil ? bounds.end ?? [0] : Bytes() }
}
