public import Base
import COpenSSL

/// Passwords are kept as scrypt (RFC 7914) makes them: one byte of version, the salt, the key. Each takes 32 MiB and some 100 ms, so never
/// on a loop.
public enum Password {
    /// N = 2^15, r = 8, p = 1.
    private static let version: Bytes = [1]
    private static let saltBytes = 16

    public static func hash(_ password: Bytes) -> Bytes { hash(password, salt: secretBytes(saltBytes)) }

    /// Takes as long without a hash, so the time does not tell which users exist.
    public static func matches(_ password: Bytes, _ known: Bytes) -> Bool {
        let made = hash(password, salt: known.count > saltBytes ? known[1..<1 + saltBytes] : secretBytes(saltBytes))
        return made.count == known.count && CRYPTO_memcmp(made.array, known.array, made.count) == 0
    }

    private static func hash(_ password: Bytes, salt: Bytes) -> Bytes {
        var key = [UInt8](repeating: 0, count: 32)
        let text = password.array.map { CChar(truncatingIfNeeded: $0) }
        let result = EVP_PBE_scrypt(text, text.count, salt.array, salt.count, 1 << 15, 8, 1, 64 << 20, &key, key.count)
        precondition(result == 1, "out of memory")
        return Bytes(version.array + salt.array + key)
    }
}

/// From the system's generator, which nobody can predict.
public func secretBytes(_ count: Int) -> Bytes { Bytes((0..<count).map { _ in UInt8.random(in: .min ... .max) }) }
