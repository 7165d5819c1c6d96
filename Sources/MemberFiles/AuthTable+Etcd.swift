import Base
import Keyspace
import TLS

extension AuthTable {
    /// For whoever saves these users in etcd's format.
    public var etcdLockoutWarning: String? {
        guard isOn, let hash = self[user: User.root]?.passwordHash, !hash.isEmpty, Password.bcryptCost(of: hash) == nil else { return nil }
        return "etcd cannot verify root's password in this snapshot: to restore into etcd, set passwords again under --password-hash bcrypt"
    }
}
