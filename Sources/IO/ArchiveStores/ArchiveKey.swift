public import Archive
public import Base
import Files
import TLS

/// The key of `--archive-key-file`. Each object is encrypted under a key of its own, derived from this one.
public struct ArchiveKey: ArchiveCipher, Equatable {
    private let sealing: Sealing
    public let keyID: String

    public init(file path: String) throws(ArchiveError) {
        let content: [UInt8]
        do { content = try File.contents(at: path) } catch {
            let problem = error.isMissing ? "does not exist" : "cannot be read: \(error)"
            throw ArchiveError(.usage, "--archive-key-file \(path) \(problem)", namesFlag: true)
        }
        guard let key = try ArchiveKey(Bytes(content)) else {
            throw ArchiveError(
                .usage,
                "--archive-key-file \(path) must hold 32 bytes: raw, or as UTF-8 text in 64 hexadecimal digits or base64. "
                    + "Create one with: openssl rand -hex 32", namesFlag: true)
        }
        self = key
    }

    init?(_ content: Bytes) throws(ArchiveError) {
        let key: Bytes
        let text = String(decoding: (try? TextDecoder.decode(content.array)) ?? [], as: UTF8.self).filter { !$0.isWhitespace }
        let digits = text.utf8.compactMap { Character(Unicode.Scalar($0)).hexDigitValue }.map { UInt8($0) }
        if digits.count == text.utf8.count, digits.count == 2 * Sealing.keyBytes {
            let bytes: [UInt8] = stride(from: 0, to: digits.count, by: 2).map { (at: Int) in digits[at] << 4 | digits[at + 1] }
            key = Bytes(bytes)
        } else if let decoded = Bytes(base64: text), decoded.count == Sealing.keyBytes {
            key = decoded
        } else if content.count == Sealing.keyBytes {
            key = content
        } else {
            return nil
        }
        do {
            sealing = try Sealing(key: key)
            keyID = try Sealing.hmac("key id", key: key)[0..<4].hex
        } catch {
            throw ArchiveError(.usage, "--archive-key-file cannot be used: \(error)", namesFlag: true)
        }
    }

    public func salt(count: Int) -> Bytes { secretBytes(count) }

    public func seal(_ plain: Bytes, context: Bytes, number: UInt64, head: Bytes) -> Bytes {
        sealing.seal(plain, context: context, number: number, associated: head)
    }

    public func open(_ sealed: Bytes, context: Bytes, number: UInt64, head: Bytes) -> Bytes? {
        sealing.open(sealed, context: context, number: number, associated: head)
    }
}

extension Bytes {
    var hex: String { array.map { String(0x100 + Int($0), radix: 16).dropFirst() }.joined() }
}
