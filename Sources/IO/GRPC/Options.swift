public import Admission
import Base
public import TLS

/// The limits of a server. Each says what happens at it.
public struct ServerOptions: Sendable {
    /// The limits that all connections share. Each server needs its own.
    public var ledger = Ledger()
    /// Threads for the sockets, TLS and HTTP/2 framing of clients. Handlers run on the server's loop regardless.
    public var ioThreads = 0
    /// Longest request message, in bytes, decompressed too; a method may have another limit. A longer one: RESOURCE_EXHAUSTED,
    /// and its bytes are not kept.
    public var maxMessageBytes = 4 << 20
    /// Longest header list, in bytes as RFC 9113, 6.5.2 counts them. A longer one: RESOURCE_EXHAUSTED for the
    /// call; sixteen times as much in one list closes the connection.
    public var maxHeaderListBytes = 16 << 10
    /// Calls at a time on one connection, announced to the client; more: REFUSED_STREAM. Long-lived calls raise it.
    public var maxConcurrentStreams = 4096
    /// How much a stream may send before its bytes were read. It starts with less: see `ServerCore.initialWindowBytes`.
    public var streamWindowBytes = 1 << 20
    /// How much a connection may send before its bytes were read.
    public var connectionWindowBytes = 4 << 20
    /// Bytes of unfinished or held-back request messages, and of the headers of open calls, for one connection; the call
    /// that asks for more: RESOURCE_EXHAUSTED.
    public var maxInboundBytesPerConnection = 128 << 20
    /// Go with that refusal: the handler has not seen the call's request.
    public var refusalTrailers = Metadata()
    /// How long a client may leave a message half sent, or read nothing of an answer. Longer ends the call: with
    /// DEADLINE_EXCEEDED, or with a reset (ENHANCE_YOUR_CALM), which a client sees that does not read. Connections are looked
    /// at every `keepaliveInterval`. A long-lived call may stay unread.
    public var stallTimeout = Interval.seconds(60)
    /// How long a client may take to say the HTTP/2 preface and its settings; longer closes the connection.
    public var handshakeTimeout = Interval.seconds(5)
    /// A connection that says nothing for so long is asked for a sign of life (PING).
    public var keepaliveInterval = Interval.seconds(20)
    /// How long the sign of life may take; longer closes the connection.
    public var keepaliveTimeout = Interval.seconds(10)
    /// The same for a connection with long-lived calls, while its host still acknowledges packets. etcd also waits two hours.
    public var suspensionTimeout = Interval.seconds(2 * 3_600)
    /// Told what happens to connections; called on the loop's thread.
    public var onEvent: (@Sendable (ConnectionEvent) -> Void)?
    /// Nil: there is no TLS, and whoever reaches the server may call everything.
    public var security: ServerSecurity?
    /// Who may call a method, where there is TLS.
    public var policy: @Sendable (MethodPath) -> MethodPolicy = { _ in MethodPolicy(.client) }

    public init() {}
}

/// The limits of a channel.
public struct ChannelOptions: Sendable {
    /// Longest answer, in bytes; a longer one ends the call with RESOURCE_EXHAUSTED.
    public var maxMessageBytes = 4 << 20
    /// Longest header list of an answer; a longer one ends the call with RESOURCE_EXHAUSTED.
    public var maxHeaderListBytes = 64 << 10
    /// Calls that wait for a connection; one more: UNAVAILABLE, never sent.
    public var maxQueuedCalls = 10_000
    /// Bytes of requests that the server has not read yet, calls in waiting included; the call that asks for
    /// more: RESOURCE_EXHAUSTED, never sent; a stream that does: RESOURCE_EXHAUSTED.
    public var maxOutboundBytes = 64 << 20
    /// Bytes of answers not yet whole, for one connection; the call that asks for more: RESOURCE_EXHAUSTED.
    public var maxInboundBytes = 64 << 20
    /// How much the server may send on a stream before it was read.
    public var streamWindowBytes = 1 << 20
    /// How much the server may send on the connection before it was read.
    public var connectionWindowBytes = 8 << 20
    /// How long connecting may take, the server's HTTP/2 settings included.
    public var connectTimeout = Interval.seconds(5)
    /// The first wait after a connection that failed; each failure makes it 1.6 times longer, with a fifth of
    /// jitter either way (https://github.com/grpc/grpc/blob/master/doc/connection-backoff.md).
    public var initialBackoff = Interval.milliseconds(50)
    public var maxBackoff = Interval.seconds(3)
    /// A server that says nothing for so long while calls are in flight is asked for a sign of life (PING).
    public var keepaliveInterval = Interval.seconds(10)
    /// How long the sign of life may take; longer closes the connection.
    public var keepaliveTimeout = Interval.seconds(5)
    /// Ask for a sign of life without calls in flight too.
    public var keepaliveWithoutCalls = false
    /// Whether calls wait out a failed connection's backoff (until their deadline), or fail at once: UNAVAILABLE,
    /// never sent.
    public var waitForReady = false
    /// Resets a connection when a call on it is given up and the server has acknowledged nothing for a while. Else what was sent may
    /// arrive much later, when its caller has long done something else.
    public var resetsSilentConnections = false
    /// Answers are read in every turn of the loop, however much other connections have brought.
    public var isReadFirst = false
    /// Connects again by itself when a connection is lost, rather than at the next call.
    public var staysConnected = false
    /// A Unix socket to connect to, instead of the host and port.
    public var socketPath: String?
    /// The one of the host's addresses to connect to. The server's certificate must still name the host.
    public var pinnedAddress: String?
    /// What new connections are made with; nil: without TLS.
    public var credentials: (@Sendable () throws -> Credentials)?
    /// Whose certificate the server must show, beside one for its host.
    public var server = TLSFilter.Server.any
    /// A server that does not speak TLS is tried without: for the time in which a cluster changes over.
    public var allowsPlain = false
    /// Connections without TLS carry checksums, if the server can.
    public var offersChecksums = false
    /// Sent with every call, as `authorization: Bearer TOKEN`.
    public var token: String?
    /// The `user-agent` header.
    public var userAgent = "swiftwater"
    /// Seeds the jitter; channels with the same seed would knock at the same time.
    public var seed: UInt64 = 1
    /// Told what happens to connections; called on the loop's thread.
    public var onEvent: (@Sendable (ConnectionEvent) -> Void)?

    public init() {}
}

/// Something a log should say about a connection.
public struct ConnectionEvent: Sendable, CustomStringConvertible {
    public enum Kind: Sendable, Equatable {
        case opened
        /// Closed in the ordinary way: by the peer between calls, or because we were told to.
        case closed(String)
        /// Closed because of what the peer did, or failed to do: the reason is one for people.
        case dropped(String)
        /// Not let in: the system is out of descriptors or memory.
        case refused(String)
        /// A channel could not connect.
        case connectFailed(String)

        static let handedOver = closed("not HTTP/2: handed to another protocol handler")
    }

    public let peer: String
    public let kind: Kind
    /// Set when an accepted connection ended before its handshakes were done.
    public var unfinishedAt: ListenerRole?

    public init(peer: String, kind: Kind) {
        self.peer = peer
        self.kind = kind
    }

    /// Bytes changed on their way.
    public var isCorruption: Bool { kind == .dropped(LinkChecks.corruption) }

    public var description: String {
        switch kind {
        case .opened: "connection with \(peer) opened"
        case .closed(let reason): "connection with \(peer) closed: \(reason)"
        case .dropped(let reason): "connection with \(peer) dropped: \(reason)"
        case .refused(let reason): "connection from \(peer) refused: \(reason)"
        case .connectFailed(let reason): "could not connect to \(peer): \(reason)"
        }
    }
}
