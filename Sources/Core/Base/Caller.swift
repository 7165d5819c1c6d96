/// Who made a request: a digest of the name in a certificate, or of a token. A write carries it into the log, so every member judges the
/// write alike, and no token is ever stored.
public struct Caller: Hashable, Comparable, Sendable {
    @usableFromInline var high: UInt64
    /// The lowest bit is `isStranger`.
    @usableFromInline var low: UInt64

    public static let size = 16

    @inlinable init(high: UInt64, low: UInt64) { (self.high, self.low) = (high, low) }

    /// Showed neither a certificate nor a token.
    @inlinable public static var anonymous: Caller { Caller(high: 0, low: 0) }
    /// A member of the cluster, which may do everything.
    @inlinable public static var member: Caller { Caller(high: 0, low: 2) }

    public init(name: Bytes) { self.init(digesting: name, as: "name:") }
    public init(token: Bytes) { self.init(digesting: token, as: "token:") }

    private init(digesting text: Bytes, as kind: Bytes) {
        var hash = SHA256()
        hash.add(kind)
        hash.add(text)
        self = hash.finish()[0..<Self.size].withUnsafeBytes { Caller(decoding: $0) }.credential
    }

    /// Anonymous, unless there are `size` bytes.
    public init(decoding bytes: UnsafeRawBufferPointer) {
        self = .anonymous
        guard bytes.count == Self.size else { return }
        high = UInt64(littleEndian: bytes.loadUnaligned(as: UInt64.self))
        low = UInt64(littleEndian: bytes.loadUnaligned(fromByteOffset: 8, as: UInt64.self))
    }

    /// Lends the encoding.
    public func withUnsafeBytes<Result>(_ body: (UnsafeRawBufferPointer) -> Result) -> Result {
        Swift.withUnsafeBytes(of: (high.littleEndian, low.littleEndian), body)
    }

    /// The caller came over TLS without a certificate: only a valid token lets it in, also while authentication is off.
    @inlinable public var isStranger: Bool { low & 1 == 1 }
    public var asStranger: Caller { Caller(high: high, low: low | 1) }
    /// The name or the token alone.
    public var credential: Caller { Caller(high: high, low: low & ~1) }

    @inlinable public static func == (a: Caller, b: Caller) -> Bool { a.high == b.high && a.low == b.low }
    @inlinable public static func < (a: Caller, b: Caller) -> Bool { (a.high, a.low) < (b.high, b.low) }
}
