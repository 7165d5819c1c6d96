private import CSHA256

/// Incremental SHA-256 (FIPS 180-4), computed by libcrypto. A copy continues independently of the original.
public struct SHA256: Sendable {
    /// Bytes of a sum.
    public static let size = 32

    private var context = SHA256_CTX()

    public init() { SHA256_Init(&context) }

    public mutating func add(_ bytes: Bytes) {
        _ = bytes.withUnsafeBytes { SHA256_Update(&context, $0.baseAddress, $0.count) }
    }

    /// The sum of all that was added.
    public consuming func finish() -> Bytes {
        var sum = [UInt8](repeating: 0, count: Self.size)
        SHA256_Final(&sum, &context)
        return Bytes(sum)
    }
}
