public import EventLoop

/// What all connections of one loop share about their peers. Confined to the loop.
public final class TLSLedger {
    /// Certificates that open nothing any more, by `Certificate.id`. Clients and peers may have different lists.
    private(set) var revoked: [CredentialFiles: Set<String>] = [:]
    /// Connections that TLS has refused or ended, by one of a few reasons.
    public internal(set) var failures: [String: UInt64] = [:]

    /// The authorities above each issuer that has been seen, by the hash of its name: a resumed session shows no chain.
    var authorities: [CredentialFiles: [UInt: [Certificate]]] = [:]

    /// Replaces the list of revoked certificates, and closes the connections that were made with one of them.
    public static func revoke(by store: CredentialStore, on loop: Loop) {
        let (ledger, ids) = (shared(on: loop), store.revoked)
        guard ids != ledger.revoked[store.files] ?? [] else { return }
        ledger.revoked[store.files] = ids
        loop.closeConnections { ($0 as? TLSFilter)?.revocation() }
    }

    public static func shared(on loop: Loop) -> TLSLedger {
        let name = ObjectIdentifier(Self.self)
        if let known = loop.residents[name] as? TLSLedger { return known }
        let new = TLSLedger()
        loop.residents[name] = new
        return new
    }
}
