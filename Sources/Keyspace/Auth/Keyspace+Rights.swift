public import Base

// The one place where callers are judged (docs/decisions/users.md): a write when its entry is applied, a read by the state that answers it.
extension Keyspace {
    public var auth: AuthTable { contents.auth }
    /// The same as of `auth`, without a copy of the table.
    public var isAuthOn: Bool { contents.auth.isOn }
    public var authGeneration: UInt64 { contents.auth.generation }

    /// How many permissions one request may look up: a few milliseconds. It decides what an entry does, so another value needs another
    /// feature level.
    public static let mostLookups = 20_000

    /// Nil when the caller has the right.
    public borrowing func refusal(of right: Right, to caller: Caller) -> AuthRefusal? {
        var lookups = Self.mostLookups
        return refusal(to: caller, lookups: &lookups) { $0(right) }
    }

    /// Nil when `isAllowed` holds. `lookups`: how many are left; below zero when they did not suffice.
    public borrowing func refusal(
        to caller: Caller, lookups: inout Int, unless isAllowed: (_ isGranted: (Right) -> Bool) -> Bool
    ) -> AuthRefusal? {
        contents.refusal(to: caller, lookups: &lookups, unless: isAllowed)
    }

    /// The outcome of an entry that is not applied because of its caller; nil when it is.
    public borrowing func refusal(
        of kind: Entry.Kind, _ data: Bytes, version: UInt64, session: UInt64, sequence: UInt64, to caller: Caller, lookups: inout Int
    ) -> Outcome? {
        // No client can propose these.
        guard contents.auth.isOn, kind != .noOperation, kind != .configuration, kind != .featureLevel else { return nil }
        if session != 0, refusal(of: .signedIn, to: caller) == nil {
            // Session ids can be guessed, and a repeat gets the first answer: so another user's session does not exist.
            guard contents.sessions.owner(of: session) == contents.auth.userID(of: caller) else {
                return contents.failure(.sessionExpired(session: session))
            }
            if kind == .command, contents.sessions.remembered(sequence, in: session) != nil { return nil }
        }
        return refusal(to: caller, lookups: &lookups) { kind.allRights(data, version: version, $0) }.map { contents.failure(.auth($0)) }
    }

    /// The same for the next entry. Its lookups count as work.
    mutating func judge(_ entry: Entry) -> Outcome? {
        var lookups = Self.mostLookups
        defer { contents.work += Self.mostLookups - lookups }
        return refusal(
            of: entry.kind, entry.data, version: entry.version, session: entry.sessionID, sequence: entry.sequence, to: entry.caller,
            lookups: &lookups)
    }

    /// Whether the caller's token should be renewed, now that it is in use.
    public borrowing func needsRenewal(_ caller: Caller) -> Bool {
        contents.auth.tokens[caller.credential].map { $0.usedAt + TokenTable.renewalMinutes <= contents.timeMs / 60_000 } ?? false
    }
}

extension KeyspaceContents {
    fileprivate func refusal(to caller: Caller, lookups: inout Int, unless isAllowed: (_ isGranted: (Right) -> Bool) -> Bool)
        -> AuthRefusal?
    {
        guard auth.isOn else { return caller.isStranger ? .stranger : nil }
        guard caller != .member else { return nil }
        guard let user = auth[caller] else { return caller.credential == .anonymous ? .anonymous : .unknownCaller }
        guard !user.isRoot else { return nil }
        var rights = UserRights(user, auth, budget: lookups)
        defer { lookups = min(lookups, rights.budget) }
        return isAllowed { rights.grant($0, in: self) } ? nil : rights.isExhausted ? .tooIntricate : .denied
    }

    mutating func apply(_ change: AuthChange) -> Outcome {
        // A change may go through all tokens, or all users.
        work += 1_000 + auth.tokens.tokens.count / 16 + auth.usersByID.count + (auth.tokens.isFull ? 25_000 : 0)
        do {
            try auth.apply(change, timeMs: timeMs, at: featureLevel)
            return Outcome(revision: revision, result: .none)
        } catch {
            return failure(.auth(error))
        }
    }
}
