public import Base

extension AuthTable {
    public func hasResetRoot(tag: Bytes) -> Bool { rootResets.contains(Caller(name: tag)) }

    /// The next step towards authentication with this password for root. Nil once authentication is on.
    public func nextChange(toEnableWithRootHash hash: Bytes) -> AuthChange? {
        guard !isOn else { return nil }
        guard let root = self[user: User.root] else { return .user(User.root, .add(hash: hash)) }
        guard root.passwordHash == hash else { return .user(User.root, .setPassword(hash: hash)) }
        guard self[role: User.root] != nil else { return .role(User.root, .add) }
        return root.isRoot ? .enable : .user(User.root, .grant(role: User.root))
    }
}
