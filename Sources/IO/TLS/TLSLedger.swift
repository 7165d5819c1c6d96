public import EventLoop

/// What the connections of one loop and of its I/O threads share about their peers. From any thread.
public final class TLSLedger: @unchecked Sendable {
    /// Guards all other fields.
    private let lock = Lock()
    /// Certificates that open nothing any more, by `Certificate.id`. Clients and peers may have different lists.
    private var revoked: [CredentialFiles: Set<String>] = [:]
    private var failureCounts: [String: UInt64] = [:]
    /// The authorities above each issuer that has been seen, by the hash of its name: a resumed session shows no chain.
    private var authorities: [CredentialFiles: [UInt: [Certificate]]] = [:]
    private var otherLoops: [Loop] = []

    /// Connections that TLS has refused or ended, by one of a few reasons.
    public var failures: [String: UInt64] { lock.locked { failureCounts } }

    /// One loop's share of `HandshakeLimits.halfSent`.
    var mostHalfSent: Int { HandshakeLimits.halfSent / max(1, lock.locked { otherLoops.count }) }

    func countFailure(_ reason: String) { lock.locked { failureCounts[reason, default: 0] += 1 } }

    func revokes(anyOf chain: [String], in files: CredentialFiles) -> Bool {
        lock.locked { revoked[files]?.isDisjoint(with: chain) == false }
    }

    subscript(authoritiesAbove issuer: UInt, in files: CredentialFiles) -> [Certificate] {
        get { lock.locked { authorities[files]?[issuer] ?? [] } }
        set { lock.locked { authorities[files, default: [:]][issuer] = newValue } }
    }

    /// Replaces the list of revoked certificates, and closes the connections that were made with one of them. On the loop's thread.
    public static func revoke(by store: CredentialStore, on loop: Loop) {
        let (ledger, ids) = (shared(on: loop), store.revoked)
        let (before, others) = ledger.lock.locked { (ledger.revoked.updateValue(ids, forKey: store.files), ledger.otherLoops) }
        guard ids != before ?? [] else { return }
        closeRevoked(on: loop)
        for other in others { other.perform { closeRevoked(on: other) } }
    }

    private static func closeRevoked(on loop: Loop) { loop.closeConnections { ($0 as? TLSFilter)?.revocation() } }

    /// Makes this the ledger of `loop` too, until that loop stops. On its thread, before it has a connection.
    public func share(with loop: Loop) {
        loop.residents[ObjectIdentifier(Self.self)] = self
        lock.locked { otherLoops.append(loop) }
        loop.onStop { [self] in lock.locked { otherLoops.removeAll { $0 === loop } } }
    }

    /// On the loop's thread.
    public static func shared(on loop: Loop) -> TLSLedger {
        let name = ObjectIdentifier(Self.self)
        if let known = loop.residents[name] as? TLSLedger { return known }
        let new = TLSLedger()
        loop.residents[name] = new
        return new
    }
}
