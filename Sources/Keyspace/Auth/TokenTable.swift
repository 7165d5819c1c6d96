import Base

/// The tokens of users who have signed in, by their digests. They end by the log's time, so no member's clock matters.
struct TokenTable: Equatable, Sendable {
    struct Token: Equatable {
        var digest: Caller
        var user: Caller
        /// The log's time when it was last renewed, in minutes: tokens end together, once a minute at most.
        var usedAt: UInt64
    }

    /// Invariant: digests ascend.
    private(set) var tokens: [Token]
    /// No token ends before the log's time is beyond this.
    private(set) var nextExpiryMs = UInt64.max

    /// One more takes the place of the token that was not used for longest.
    static let capacity = 1 << 16
    /// A token ends when nobody has used it for so long.
    static let idleMinutes: UInt64 = 12 * 60
    /// A token in use is renewed so often.
    static let renewalMinutes: UInt64 = 5

    init(_ tokens: [Token] = []) {
        self.tokens = tokens
        nextExpiryMs = tokens.lazy.map(\.expiryMs).min() ?? .max
    }

    subscript(digest: Caller) -> Token? { place(of: digest).map { tokens[$0] } }

    private func place(of digest: Caller) -> Int? {
        let place = tokens.partitionPoint { $0.digest >= digest }
        return place < tokens.count && tokens[place].digest == digest ? place : nil
    }

    mutating func add(_ digest: Caller, for user: Caller, timeMs: UInt64) {
        guard place(of: digest) == nil else { return }
        if tokens.count >= Self.capacity { makeRoom(for: user) }
        let token = Token(digest: digest, user: user, usedAt: timeMs / 60_000)
        tokens.insert(token, at: tokens.partitionPoint { $0.digest >= digest })
        nextExpiryMs = min(nextExpiryMs, token.expiryMs)
    }

    /// A user who signs in again and again loses its own tokens, not those of others.
    private mutating func makeRoom(for user: Caller) {
        let isGreedy = tokens.count { $0.user == user } > Self.capacity / 16
        let candidates = tokens.indices.filter { !isGreedy || tokens[$0].user == user }
        if let idlest = candidates.min(by: { tokens[$0].usedAt < tokens[$1].usedAt }) { tokens.remove(at: idlest) }
    }

    mutating func renew(_ digest: Caller, timeMs: UInt64) {
        if let place = place(of: digest) { tokens[place].usedAt = timeMs / 60_000 }
    }

    mutating func removeAll(where ends: (Token) -> Bool) { self = TokenTable(tokens.filter { !ends($0) }) }
}

extension TokenTable.Token {
    var expiryMs: UInt64 { (usedAt + TokenTable.idleMinutes) * 60_000 }
}
