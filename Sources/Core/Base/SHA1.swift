private import CSHA256

extension Bytes {
    /// The first eight bytes of the SHA-1 sum, big-endian. etcd derives ids this way; it is of no use for security.
    public var sha1Prefix: UInt64 {
        var (context, sum) = (SHA_CTX(), [UInt8](repeating: 0, count: 20))
        SHA1_Init(&context)
        _ = withUnsafeBytes { SHA1_Update(&context, $0.baseAddress, $0.count) }
        SHA1_Final(&sum, &context)
        return sum.prefix(8).reduce(0) { $0 << 8 | UInt64($1) }
    }
}
