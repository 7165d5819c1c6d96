/// Adds up the HTTP/2 bytes of any number of connections, without TLS overhead. Confined to their loop.
public final class ByteMeter {
    public internal(set) var sent = 0
    public internal(set) var received = 0

    public init() {}
}

extension ServerCall {
    /// Counts all further traffic of this call's connection.
    public func meterConnection(with meter: ByteMeter?) {
        guard let session, session.meter !== meter else { return }
        session.meter = meter
        session.relay?.send(.meter)
    }
}
