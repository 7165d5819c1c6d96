public import Base

// The one place where callers are judged (docs/decisions/users.md): a write when its entry is applied, a read by the state that answers it.
extension Keyspace {
    public var auth: AuthTable { contents.auth }
    /// The same as of `auth`, without a copy of the table.
    public var isAuthOn: Bool { contents.auth.isOn }
    public var authGeneration: UInt64 { contents.auth.generation }

    /// Nil when the caller has the right.
    public borrowing func refusal(of right: Right, to caller: Caller) -> AuthRefusal? {
        contents.refusal(to: caller) { contents.grants(right, to: $0) }
    }

    public borrowing func refusal(of command: Command, to caller: Caller) -> AuthRefusal? {
        contents.refusal(to: caller) { user in command.allRights { contents.grants($0, to: user) } }
    }

    /// The outcome of an entry that is not applied because of its caller; nil when it is.
    public borrowing func refusal(
        of kind: Entry.Kind, _ data: Bytes, version: UInt64, session: UInt64, sequence: UInt64, to caller: Caller
    ) -> Outcome? {
        // No client can propose these.
        guard contents.auth.isOn, kind != .noOperation, kind != .configuration, kind != .featureLevel else { return nil }
        if session != 0, refusal(of: .signedIn, to: caller) == nil {
            // Session ids can be guessed, and a repeat gets the first answer: so another user's session does not exist.
            guard contents.sessions.owner(of: session) == contents.auth.userID(of: caller) else {
                return contents.failure(.sessionExpired(session: session))
            }
            if kind == .command, answer(to: sequence, in: session) != nil { return nil }
        }
        let refusal = contents.refusal(to: caller) { user in kind.allRights(data, version: version) { contents.grants($0, to: user) } }
        return refusal.map { contents.failure(.auth($0)) }
    }

    /// Whether the caller's token should be renewed, now that it is in use.
    public borrowing func needsRenewal(_ caller: Caller) -> Bool {
        contents.auth.tokens[caller.credential].map { $0.usedAt + TokenTable.renewalMinutes <= contents.timeMs / 60_000 } ?? false
    }
}

extension KeyspaceContents {
    fileprivate func refusal(to caller: Caller, unless isAllowed: (User) -> Bool) -> AuthRefusal? {
        guard auth.isOn else { return caller.isStranger ? .stranger : nil }
        guard caller != .member else { return nil }
        guard let user = auth[caller] else { return caller.credential == .anonymous ? .anonymous : .unknownCaller }
        return user.isRoot || isAllowed(user) ? nil : .denied
    }

    fileprivate func grants(_ right: Right, to user: User) -> Bool {
        switch right {
        case .signedIn: true
        case .read(let keys): covers(keys, user, writing: false)
        case .write(let keys): covers(keys, user, writing: true)
        case .readLease(let id): coversLease(id, user, writing: false)
        case .writeLease(let id): coversLease(id, user, writing: true)
        case .administer: user.roles.contains { auth[role: $0]?.administers == true }
        case .inspect: grants(.administer, to: user) && grants(.read(.prefix(Bytes())), to: user)
        case .describeUser(let name): name == user.name
        case .describeRole(let name): user.roles.contains(name)
        case .root: false
        }
    }

    /// Permissions of several roles may cover a range together.
    private func covers(_ keys: KeyRange, _ user: User, writing: Bool) -> Bool {
        guard case .span(let from, let before) = keys else { return keys.only.flatMap { span(containing: $0, user, writing) } != nil }
        // No key is empty: the first is one zero byte.
        var next = from.isEmpty ? [0] : from
        while let span = span(containing: next, user, writing) {
            guard let end = span.end, before.map({ end < $0 }) ?? true else { return true }
            next = end
        }
        return false
    }

    /// Leaps from permission to permission, so a lease with a million keys costs no more than one with a few.
    private func coversLease(_ id: UInt64, _ user: User, writing: Bool) -> Bool {
        var next = leases.keys(of: id, most: 1).first
        while let key = next {
            guard let span = span(containing: key, user, writing) else { return false }
            next = span.end.flatMap { map.record(for: $0)?.lease == id ? $0 : leases.keys(of: id, after: $0, most: 1).first }
        }
        return true
    }

    private func span(containing key: Bytes, _ user: User, _ writing: Bool) -> KeySpans.Span? {
        for name in user.roles {
            if let role = auth[role: name], let span = (writing ? role.writable : role.readable).span(containing: key) { return span }
        }
        return nil
    }

    mutating func apply(_ change: AuthChange) -> Outcome {
        // A change may go through all tokens, or all users.
        work += 1_000 + auth.tokens.tokens.count / 16 + auth.usersByID.count
        do {
            try auth.apply(change, timeMs: timeMs)
            return Outcome(revision: revision, result: .none)
        } catch {
            return failure(.auth(error))
        }
    }
}
