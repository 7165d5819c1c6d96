import Base

/// The tokens of users who have signed in, by their digests. They end by the log's time, so no member's clock matters.
struct TokenTable: Equatable, Sendable {
    struct Token: Equatable {
        var digest: Caller
        var user: Caller
        /// The log's time when it was last renewed, rounded by `stamp`.
        var usedAt: UInt64
        /// Nil: `idleMinutes`.
        var lifetime: TokenLifetime?
    }

    /// Invariant: digests ascend.
    private(set) var tokens: [Token]
    /// No token ends before the log's time is beyond this.
    private(set) var nextExpiryMs = UInt64.max

    /// One more takes the place of the token that was not used for longest.
    static let capacity = 1 << 16
    private static let fairShare = capacity / 16
    /// A token ends when nobody has used it for so long.
    static let idleMinutes: UInt64 = 12 * 60
    /// A token in use is renewed so often.
    static let renewalMinutes: UInt64 = 5
    static let longestRenewalDelayMs: UInt64 = 60_000

    init(_ tokens: [Token] = []) {
        self.tokens = tokens
        nextExpiryMs = tokens.lazy.map(\.expiryMs).min() ?? .max
    }

    subscript(digest: Caller) -> Token? { place(of: digest).map { tokens[$0] } }

    private func place(of digest: Caller) -> Int? {
        let place = tokens.partitionPoint { $0.digest >= digest }
        return place < tokens.count && tokens[place].digest == digest ? place : nil
    }

    mutating func add(_ digest: Caller, for user: Caller, lifetime: TokenLifetime?, timeMs: UInt64) {
        guard place(of: digest) == nil else { return }
        if isFull { makeRoom(for: user) }
        let token = Token(digest: digest, user: user, usedAt: Self.stamp(timeMs, lifetime), lifetime: lifetime)
        tokens.insert(token, at: tokens.partitionPoint { $0.digest >= digest })
        nextExpiryMs = min(nextExpiryMs, token.expiryMs)
    }

    var isFull: Bool { tokens.count >= Self.capacity }

    /// A user who signs in again and again loses its idlest tokens, whoever signs in next. Many go at once, as this takes milliseconds.
    mutating func trimGreediestUser() {
        var counts: [Caller: Int] = [:]
        let greedy = tokens.filter { token in
            counts[token.user, default: 0] += 1
            return counts[token.user] == Self.fairShare + 1
        }
        guard let user = greedy.map(\.user).max(by: { counts[$0, default: 0] < counts[$1, default: 0] }) else { return }
        let own = tokens.filter { $0.user == user }.sorted { ($0.usedAt, $0.digest) < ($1.usedAt, $1.digest) }
        let kept = own[Self.fairShare / 4]
        removeAll { $0.user == user && ($0.usedAt, $0.digest) < (kept.usedAt, kept.digest) }
    }

    /// Ends the idlest token: of this user, if it has more than its share.
    private mutating func makeRoom(for user: Caller) {
        let isGreedy = tokens.count { $0.user == user } > Self.fairShare
        let candidates = tokens.indices.filter { !isGreedy || tokens[$0].user == user }
        if let idlest = candidates.min(by: { tokens[$0].usedAt < tokens[$1].usedAt }) { tokens.remove(at: idlest) }
    }

    mutating func renew(_ digest: Caller, timeMs: UInt64) {
        guard let place = place(of: digest), tokens[place].lifetime?.isFixed != true else { return }
        tokens[place].usedAt = Self.stamp(timeMs, tokens[place].lifetime)
    }

    /// Expiry scans the table, so tokens expire together: once a minute by default, otherwise once a second.
    private static func stamp(_ timeMs: UInt64, _ lifetime: TokenLifetime?) -> UInt64 {
        lifetime == nil ? timeMs / 60_000 * 60_000 : (min(timeMs, 1 << 54) + 999) / 1_000 * 1_000
    }

    mutating func removeAll(where ends: (Token) -> Bool) { self = TokenTable(tokens.filter { !ends($0) }) }
}

extension TokenTable.Token {
    var expiryMs: UInt64 { usedAt + (lifetime?.totalMs ?? TokenTable.idleMinutes * 60_000) }

    /// How soon a use at the log's time `timeMs` must be reported; nil when it need not be.
    func renewalDelayMs(at timeMs: UInt64) -> UInt64? {
        if let lifetime { return lifetime.isFixed ? nil : lifetime.renewalDelayMs }
        return usedAt + TokenTable.renewalMinutes * 60_000 <= timeMs ? TokenTable.longestRenewalDelayMs : nil
    }
}
