import Base

/// What the roles of one user allow, for the time of one request.
struct UserRights {
    private let user: User
    private let roles: [UserRole]
    private(set) var lookups: Lookups
    /// The lease that was last found to be the user's: a transaction often attaches all its keys to one.
    private var writableLease: UInt64?

    init(_ user: User, _ auth: AuthTable, lookups: Lookups) {
        (self.user, self.lookups, roles) = (user, lookups, user.roles.compactMap { auth[role: $0] })
    }

    mutating func grant(_ right: Right, in contents: borrowing KeyspaceContents) -> Bool {
        lookups.allow(roles.count)
        switch right {
        case .signedIn: return true
        case .read(let keys): return cover(keys, writing: false)
        case .write(let keys): return cover(keys, writing: true)
        case .readLease(let id): return cover(lease: id, contents, writing: false)
        case .writeLease(let id):
            if writableLease != id, cover(lease: id, contents, writing: true) { writableLease = id }
            return writableLease == id
        case .administer: return roles.contains(where: \.administers)
        case .inspect: return grant(.administer, in: contents) && cover(.prefix(Bytes()), writing: false)
        case .describeUser(let name): return name == user.name
        case .describeRole(let name): return user.roles.contains(name)
        case .root: return false
        }
    }

    /// Permissions of several roles may cover a range together.
    private mutating func cover(_ keys: KeyRange, writing: Bool) -> Bool {
        guard case .span(let from, let before) = keys else { return keys.only.flatMap { span(containing: $0, writing) } != nil }
        // No key is empty: the first is one zero byte.
        var next = from.isEmpty ? [0] : from
        while let span = span(containing: next, writing) {
            guard let end = span.end, before.map({ end < $0 }) ?? true else { return true }
            next = end
        }
        return false
    }

    /// Leaps from permission to permission, so a lease with a million keys costs no more than one with a few.
    private mutating func cover(lease id: UInt64, _ contents: borrowing KeyspaceContents, writing: Bool) -> Bool {
        var next = contents.leases.keys(of: id, most: 1).first
        while let key = next {
            guard let span = span(containing: key, writing) else { return false }
            guard let end = span.end else { return true }
            next = contents.map.record(for: end)?.lease == id ? end : contents.leases.keys(of: id, after: end, most: 1).first
            if next != nil { lookups.spend(Self.workPerLeap) }
        }
        return true
    }

    private mutating func span(containing key: Bytes, _ writing: Bool) -> KeySpans.Span? {
        for role in roles where !lookups.isExhausted {
            lookups.spend(1)
            if let span = (writing ? role.writable : role.readable).span(containing: key) { return span }
        }
        return nil
    }
}
