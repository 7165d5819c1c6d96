import Base
import Keyspace
import TLS

extension AuthTable {
    /// The users whose password etcd cannot verify, because its hash is not bcrypt.
    public var usersLockedOutOfEtcd: [Bytes] {
        users.filter { !$0.passwordHash.isEmpty && Password.bcryptCost(of: $0.passwordHash) == nil }.map(\.name)
    }

    public static let etcdLockoutRemedy =
        "run every member with --password-hash bcrypt and set these passwords again, at most 72 bytes long"

    /// For the log of a member that saves these users in etcd's format.
    public var etcdLockoutWarning: String? {
        let names = isOn ? usersLockedOutOfEtcd.map { String(decoding: $0.array, as: UTF8.self) } : []
        guard !names.isEmpty else { return nil }
        let listed = names.prefix(20).joined(separator: ", ") + (names.count > 20 ? " and \(names.count - 20) more users" : "")
        return "etcd cannot verify the passwords of \(listed) in this snapshot. To restore into etcd, \(Self.etcdLockoutRemedy)"
    }
}
