public import Base
import CProto
import CProtobufC
public import Keyspace

extension Wire.Etcd {
    public struct AuthState: Equatable, Sendable {
        public var isOn: Bool
        /// Counts the changes of users and roles. Nil for etcd 3.4, which does not report it.
        public var revision: UInt64?

        public init(isOn: Bool, revision: UInt64?) { (self.isOn, self.revision) = (isOn, revision) }
    }
}

// Reads the users and roles of an etcd, from its file and its answers.
extension Wire.Codec {
    public func decodeEtcdUser(_ bytes: Bytes) throws(Wire.DecodeFailure) -> User {
        try unpack(authpb__user__unpack, "User", bytes) { user in
            User(
                user.name.owned, passwordHash: user.options?.pointee.no_password ?? 0 != 0 ? Bytes() : user.password.owned,
                roles: (0..<user.n_roles).map { user.roles[$0].owned }.sorted())
        }
    }

    /// etcd can hold several permissions for one range, which are merged here, and permissions that allow nothing, which are dropped.
    public func decodeEtcdRole(_ bytes: Bytes) throws(Wire.DecodeFailure) -> UserRole {
        try unpack(authpb__role__unpack, "Role", bytes) { role in
            var permissions: [Permission] = []
            var places: [KeyRange: Int] = [:]
            for place in 0..<role.n_keypermission {
                let stored = role.keypermission[place]!.pointee
                guard let permission = try? Permission(kind: stored.permtype.rawValue, stored.key, stored.range_end),
                    permission.keys.bounds.end.map({ permission.keys.bounds.start < $0 }) ?? true
                else { continue }
                if let earlier = places[permission.keys] {
                    if permissions[earlier].kind != permission.kind { permissions[earlier].kind = .readWrite }
                } else {
                    places[permission.keys] = permissions.count
                    permissions.append(permission)
                }
            }
            return UserRole(role.name.owned, permissions: permissions)
        }
    }

    public func decodeEtcdAuthState(_ span: RawSpan) throws(Wire.DecodeFailure) -> Wire.Etcd.AuthState {
        try unpack(etcdserverpb__auth_status_response__unpack, "AuthStatusResponse", span) {
            Wire.Etcd.AuthState(isOn: $0.enabled != 0, revision: $0.authrevision)
        }
    }

    public func decodeEtcdToken(_ span: RawSpan) throws(Wire.DecodeFailure) -> String {
        try unpack(etcdserverpb__authenticate_response__unpack, "AuthenticateResponse", span) { response throws(Wire.DecodeFailure) in
            guard response.token.buffer.allSatisfy({ (0x21...0x7e).contains($0) }) else { throw .malformed("token") }
            return try response.token.text("token", most: 16 << 10)
        }
    }
}
