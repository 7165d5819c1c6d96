public import Base

/// A client's connection, as `ConnectionTable` sees it.
public protocol Occupant: AnyObject {
    /// Read only when the table looks for a connection to evict.
    var activity: Seat.Activity { get }

    /// Closes the connection, which leaves its seat once it is closed. May be called from within `Seat.hold`, of any connection.
    /// `isUrgent`: close at once. Otherwise the connection may take a second to say goodbye.
    func evict(because reason: String, isUrgent: Bool)
}

/// One connection's entry in the `ConnectionTable`, with the bytes that it holds.
public final class Seat {
    public enum Activity: Sendable {
        /// No request is being served, or the client does not read its responses.
        case idle
        /// It has only streams that the client can reopen at no loss, such as keep-alives.
        case listening
        case busy
    }

    @usableFromInline struct Held {
        @usableFromInline var bytes = 0
        /// When `bytes` was last no more than `Seat.fewBytes`.
        @usableFromInline var since = Instant.zero
    }

    /// The headers of some open streams.
    @inlinable static var fewBytes: Int { 8 << 10 }

    public let flow: Flow
    /// When the client last sent anything.
    public var heardAt: Instant
    /// When the client last took any bytes of a response.
    public var readAt = Instant.zero
    /// The client speaks TLS and has shown neither a certificate nor a token.
    public var isStranger = false
    /// Set it to hand the connection over to another protocol. Nil once the seat is left.
    public var occupant: (any Occupant)?
    /// The member at the other end; see `claim(asPeer:)`.
    public internal(set) var peer: UInt64?

    @usableFromInline enum State { case regular, spare, evicted, left }
    @usableFromInline var state: State
    @usableFromInline let table: ConnectionTable
    @usableFromInline var inbound = Held()
    @usableFromInline var outbound = Held()
    /// The position in the table.
    var index = 0

    init(_ flow: Flow, _ state: State, in table: ConnectionTable, at now: Instant) {
        (self.flow, self.state, self.table, heardAt) = (flow, state, table, now)
    }

    @inlinable public var inboundBytes: Int { inbound.bytes }
    @inlinable public var outboundBytes: Int { outbound.bytes }

    /// Counts more bytes of requests, or fewer when negative. Beyond the limit, connections are evicted, possibly this one.
    @inlinable
    public func hold(inbound more: Int, at now: Instant) {
        guard more != 0, state != .left else { return }
        if inbound.bytes <= Self.fewBytes { inbound.since = now }
        inbound.bytes += more
        table.add(.inbound, more, at: now)
    }

    /// The same for bytes of responses.
    @inlinable
    public func hold(outbound more: Int, at now: Instant) {
        guard more != 0, state != .left else { return }
        if outbound.bytes <= Self.fewBytes { outbound.since = now }
        outbound.bytes += more
        table.add(.outbound, more, at: now)
    }

    /// False while the connection is beyond the limit. It then serves only probes and peers; refuse other requests as retryable.
    @inlinable
    public func servesClients(at now: Instant) -> Bool { state != .spare || table.promote(self, at: now) }

    /// Marks the connection as another member's, which never gives way. False when that member has enough such connections.
    public func claim(asPeer id: UInt64) -> Bool { table.claim(self, asPeer: id) }

    /// The connection is closed. Releases all bytes that it holds; later calls do nothing.
    public func leave() { table.remove(self) }

    func held(_ account: Ledger.Account) -> Held { account == .inbound ? inbound : outbound }
}
