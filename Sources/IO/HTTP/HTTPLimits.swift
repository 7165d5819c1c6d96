public import Base

/// Limits on one request or connection. Totals are the ledger's.
public struct HTTPLimits: Sendable {
    /// Bytes of a request's body. A value of 1.5 MiB fits however it is escaped.
    public var bodyBytes = 10 << 20
    /// From the end of the headers to the end of the body; then 408.
    public var bodyTimeout = Interval.seconds(30)
    /// From the end of a response to the end of the next request's headers.
    public var idleTimeout = Interval.seconds(60)
    /// Until the first bytes arrive over TLS.
    public var handshakeTimeout = Interval.seconds(10)
    /// How long a client may read nothing of a response, unless that is a watch.
    public var stallTimeout = Interval.seconds(20)

    /// Bytes of the request line. A key of 64 KiB fits, percent-encoded.
    static let lineBytes = 256 << 10
    /// Bytes of header fields, as over HTTP/2; more gets 431.
    static let fieldBytes = 16 << 10
    static let fieldCount = 100
    /// `String` compares a run of combining marks in quadratic time.
    static let fieldBytesBeyondASCII = 2 << 10
    /// Shorter bodies are never refused for lack of memory.
    static let shortBytes = 32 << 10
    /// So much of a refused body is still read: most clients look for the response only when they have sent everything.
    static let discardedBytes = 64 << 20
    /// Each chunk costs the same however small it is. A body of more chunks must average `chunkBytes`.
    static let chunkCount = 1_000
    static let chunkBytes = 64
    /// Pipelined bytes beyond which a connection is not read.
    static let backlogBytes = 64 << 10
    /// The kernel's send buffer, which the ledger cannot count.
    static let sendBufferBytes: Int32 = 128 << 10

    public init() {}

    var lateBody: String { "the request did not arrive within \(bodyTimeout.milliseconds / 1_000) seconds\n" }
}
