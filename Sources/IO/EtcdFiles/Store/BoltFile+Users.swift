import Base
import Keyspace
import Wire

extension BoltFile {
    /// etcd's users, roles and password hashes, and whether its authentication is on.
    public func users() throws(EtcdFileError) -> AuthTable {
        let codec = Wire.Codec()
        let damage = EtcdFileError("\(name) is damaged: its users and roles cannot be read", code: .damaged)
        var (isOn, revision, users, roles) = (false, UInt64(0), [User](), [UserRole]())
        try forEach(in: "auth") { name, value in
            if name == "authEnabled" { isOn = value != [0] }
            if name == "authRevision" { revision = value.array.reduce(0) { $0 << 8 | UInt64($1) } }
        }
        try forEach(in: "authUsers") { (name, value) throws(EtcdFileError) in
            guard let user = try? codec.decodeEtcdUser(value), user.name == name else { throw damage }
            users.append(user)
        }
        try forEach(in: "authRoles") { (name, value) throws(EtcdFileError) in
            guard let role = try? codec.decodeEtcdRole(value), role.name == name else { throw damage }
            roles.append(role)
        }
        return AuthTable(isOn: isOn, revision: revision, users: users, roles: roles)
    }
}
