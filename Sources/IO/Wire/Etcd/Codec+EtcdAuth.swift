public import Base
import CProto
import CProtobufC
public import Keyspace

extension Wire.Etcd {
    /// The calls of etcd's Auth service that change something, by their names. Each is answered with a header alone.
    public enum AuthCall: String, CaseIterable, Sendable {
        case enable = "AuthEnable"
        case disable = "AuthDisable"
        case addUser = "UserAdd"
        case deleteUser = "UserDelete"
        case setPassword = "UserChangePassword"
        case grantRole = "UserGrantRole"
        case revokeRole = "UserRevokeRole"
        case addRole = "RoleAdd"
        case deleteRole = "RoleDelete"
        case grantPermission = "RoleGrantPermission"
        case revokePermission = "RoleRevokePermission"
    }
}

// etcd's Auth service. Many of its messages differ in their names alone, and share a decoder here.
extension Wire.Codec {
    public func decodeEtcd(_ call: Wire.Etcd.AuthCall, _ span: RawSpan) throws(Wire.DecodeFailure) -> Wire.AuthRequest {
        switch call {
        case .enable: .change(.enable)
        case .disable: .change(.disable)
        case .deleteUser: .change(.user(try decodeEtcdName(span), .delete))
        case .addRole: .change(.role(try decodeEtcdName(span), .add))
        case .deleteRole: .change(.role(try decodeEtcdName(span), .delete))
        case .addUser:
            try unpack(etcdserverpb__auth_user_add_request__unpack, "AuthUserAddRequest", span) { request throws(Wire.DecodeFailure) in
                let name = try request.name.name
                guard request.options?.pointee.no_password ?? 0 == 0 else { return .addUser(name, password: Bytes()) }
                guard request.password.len == 0 else { return .addUser(name, password: request.password.owned) }
                return .change(.user(name, .add(hash: try request.hashedpassword.passwordHash)))
            }
        case .setPassword:
            try unpack(etcdserverpb__auth_user_change_password_request__unpack, "AuthUserChangePasswordRequest", span) {
                request throws(Wire.DecodeFailure) in
                guard request.password.len == 0 else { return .setPassword(of: request.name.owned, request.password.owned) }
                return .change(.user(request.name.owned, .setPassword(hash: try request.hashedpassword.passwordHash)))
            }
        case .grantRole, .revokeRole:
            try unpack(etcdserverpb__auth_user_grant_role_request__unpack, "AuthUserGrantRoleRequest", span) {
                .change(.user($0.user.owned, call == .grantRole ? .grant(role: $0.role.owned) : .revoke(role: $0.role.owned)))
            }
        case .grantPermission:
            try unpack(etcdserverpb__auth_role_grant_permission_request__unpack, "AuthRoleGrantPermissionRequest", span) {
                request throws(Wire.DecodeFailure) in
                guard let given = request.perm?.pointee else { throw .etcd(.noPermission) }
                return .change(.role(request.name.owned, .grant(try Permission(kind: given.permtype.rawValue, given.key, given.range_end))))
            }
        case .revokePermission:
            try unpack(etcdserverpb__auth_role_revoke_permission_request__unpack, "AuthRoleRevokePermissionRequest", span) {
                .change(.role($0.role.owned, .revoke(KeyRange(etcd: $0.key.owned, end: $0.range_end.owned))))
            }
        }
    }

    /// Any request whose only field is the name of a user or a role.
    public func decodeEtcdName(_ span: RawSpan) throws(Wire.DecodeFailure) -> Bytes {
        try unpack(etcdserverpb__auth_user_get_request__unpack, "AuthUserGetRequest", span) { request throws(Wire.DecodeFailure) in
            try request.name.name
        }
    }

    /// Answers UserGet, UserList and RoleList.
    public func encodeEtcd(names: [Bytes], _ header: Wire.Etcd.Header) -> Bytes {
        let message = arena.make(etcdserverpb__auth_role_list_response__init)
        message.pointee.header = build(header)
        (message.pointee.n_roles, message.pointee.roles) = build(names.map(copy))
        return pack(message)
    }

    public func encodeEtcd(permissions: [Permission], _ header: Wire.Etcd.Header) -> Bytes {
        let message = arena.make(etcdserverpb__auth_role_get_response__init)
        message.pointee.header = build(header)
        (message.pointee.n_perm, message.pointee.perm) = build(
            permissions.map { permission in
                let part = arena.make(authpb__permission__init)
                part.pointee.permtype = Authpb__Permission__Type(rawValue: UInt32(permission.kind.rawValue))
                (part.pointee.key, part.pointee.range_end) = (copy(permission.keys.bounds.start), copy(permission.keys.etcdEnd))
                return part
            })
        return pack(message)
    }

    public func encodeEtcd(token: String, _ header: Wire.Etcd.Header) -> Bytes {
        let message = arena.make(etcdserverpb__authenticate_response__init)
        (message.pointee.header, message.pointee.token) = (build(header), arena.copy(token))
        return pack(message)
    }

    public func encodeEtcdAuthStatus(_ auth: AuthTable, _ header: Wire.Etcd.Header) -> Bytes {
        let message = arena.make(etcdserverpb__auth_status_response__init)
        message.pointee.header = build(header)
        (message.pointee.enabled, message.pointee.authrevision) = (auth.isOn ? 1 : 0, auth.revision)
        return pack(message)
    }
}

extension ProtobufCBinaryData {
    fileprivate var passwordHash: Bytes {
        get throws(Wire.DecodeFailure) {
            guard let hash = Bytes(base64: try text("hashedPassword")) else { throw .inconsistent("hashedPassword is not Base64") }
            return hash
        }
    }
}
