public import Base
import CCrypt
import COpenSSL

/// Passwords are kept as scrypt (RFC 7914) makes them: one byte of version, the salt, the key. Each takes 32 MiB and some 100 ms, so never
/// on a loop. Hashes that come from etcd are bcrypt's, in the text form of crypt(5).
public enum Password {
    /// How new passwords are hashed.
    public enum Scheme: String, CaseIterable, Sendable { case scrypt, bcrypt }

    /// N = 2^15, r = 8, p = 1.
    private static let version: Bytes = [1]
    private static let saltBytes = 16

    /// bcrypt cannot tell long passwords apart, and libcrypt stops at a zero byte. Such passwords always get scrypt.
    public static func hash(_ password: Bytes, as scheme: Scheme = .scrypt) throws(TLSFailure) -> Bytes {
        let made = scheme == .bcrypt && password.count <= 72 ? bcrypt(password, like: bcryptSetting()) : Bytes()
        return made.isEmpty ? try hash(password, salt: secretBytes(saltBytes)) : made
    }

    /// Without a hash it takes as long as the `usual` scheme, so the time does not tell which users exist.
    public static func matches(_ password: Bytes, _ known: Bytes, usual: Scheme = .scrypt) throws(TLSFailure) -> Bool {
        guard known.count > saltBytes else {
            _ = usual == .bcrypt ? bcrypt(password, like: bcryptSetting()) : try hash(password)
            return false
        }
        let made = bcryptCost(of: known) != nil ? bcrypt(password, like: known) : try hash(password, salt: known[1..<1 + saltBytes])
        return made.count == known.count && CRYPTO_memcmp(made.array, known.array, made.count) == 0
    }

    /// The memory that `hash` takes, or `matches` for a `known` hash.
    public static func scratchBytes(for password: Bytes, known: Bytes = Bytes(), _ scheme: Scheme) -> Int {
        let usesBcrypt = known.isEmpty ? scheme == .bcrypt && password.count <= 72 : bcryptCost(of: known) != nil
        return usesBcrypt ? 0 : 32 << 20
    }

    /// Nil when `hash` is not a bcrypt hash, such as `$2a$10$…`.
    public static func bcryptCost(of hash: Bytes) -> Int? {
        guard hash.count == 60, hash.hasPrefix("$2a$") || hash.hasPrefix("$2b$") || hash.hasPrefix("$2y$") else { return nil }
        return Int(String(decoding: hash[4..<6].array, as: UTF8.self))
    }

    /// etcd's default cost, and a new salt.
    private static func bcryptSetting() -> Bytes {
        let salt = secretBytes(saltBytes).array.map { CChar(truncatingIfNeeded: $0) }
        var setting = [CChar](repeating: 0, count: 64)
        _ = crypt_gensalt_rn("$2a$", 10, salt, Int32(salt.count), &setting, Int32(setting.count))
        return Bytes(setting.prefix { $0 != 0 }.map { UInt8(truncatingIfNeeded: $0) })
    }

    /// Hashes with the salt and cost of `known`. Empty on failure.
    private static func bcrypt(_ password: Bytes, like known: Bytes) -> Bytes {
        // bcrypt reads 72 bytes. libcrypt would also stop at a zero byte, and so accept anything after it.
        let phrase = password.array.prefix(72)
        guard !phrase.contains(0) else { return Bytes() }
        // Go's `$2a$` is libcrypt's `$2b$`: libcrypt's own `$2a$` differs for some passwords with the byte 0xff.
        let setting = "$2b" + String(decoding: known.array.dropFirst(3), as: UTF8.self)
        var scratch = [UInt8](repeating: 0, count: cryptDataBytes)
        return scratch.withUnsafeMutableBytes { scratch in
            let made = crypt_rn(phrase.map { CChar(truncatingIfNeeded: $0) } + [0], setting, scratch.baseAddress, Int32(scratch.count))
            return made.map { Bytes(known[0..<3].array + String(cString: $0).utf8.dropFirst(3)) } ?? Bytes()
        }
    }

    /// `sizeof(struct crypt_data)`, whose arrays are too long for Swift to import.
    private static let cryptDataBytes = 32 << 10

    private static func hash(_ password: Bytes, salt: Bytes) throws(TLSFailure) -> Bytes {
        var key = [UInt8](repeating: 0, count: 32)
        let text = password.array.map { CChar(truncatingIfNeeded: $0) }
        let result = EVP_PBE_scrypt(text, text.count, salt.array, salt.count, 1 << 15, 8, 1, 64 << 20, &key, key.count)
        guard result == 1 else {
            throw TLSFailure("\(TLSFailure.withheld("scrypt")). Start the members with --password-hash bcrypt, and set the password again")
        }
        return Bytes(version.array + salt.array + key)
    }
}

/// From the system's generator, which nobody can predict.
public func secretBytes(_ count: Int) -> Bytes { Bytes((0..<count).map { _ in UInt8.random(in: .min ... .max) }) }
