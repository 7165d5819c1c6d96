// Base 64 (RFC 4648, section 4). The core cannot use Foundation's, which also accepts text that is not canonical.

private let base64Alphabet = Array("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/".utf8)
/// The value of each character; 64 for one outside the alphabet.
private let base64Digits = (0...UInt8.max).map { UInt8(base64Alphabet.firstIndex(of: $0) ?? 64) }

public func base64(_ bytes: Bytes) -> String {
    var writer = ByteWriter(capacity: bytes.count / 3 * 4 + 4)
    writer.write(base64: bytes)
    return writer.withUnsafeBytes { String(decoding: $0, as: UTF8.self) }
}

extension ByteWriter {
    public mutating func write(base64 bytes: Bytes) {
        let count = (bytes.count + 2) / 3 * 4
        let target = reserve(count).assumingMemoryBound(to: UInt8.self)
        end += count
        base64Alphabet.withUnsafeBufferPointer { alphabet in
            bytes.withUnsafeBytes { source in
                @inline(__always) func put(_ group: Int, at place: Int) {
                    for digit in 0..<4 { target[4 &* place &+ digit] = alphabet[group &>> (18 &- 6 &* digit) & 63] }
                }
                let (whole, left) = source.count.quotientAndRemainder(dividingBy: 3)
                for place in 0..<whole {
                    put(Int(source[3 &* place]) << 16 | Int(source[3 &* place &+ 1]) << 8 | Int(source[3 &* place &+ 2]), at: place)
                }
                guard left > 0 else { return }
                put(Int(source[3 * whole]) << 16 | (left == 2 ? Int(source[3 * whole + 1]) << 8 : 0), at: whole)
                for place in count - 3 + left..<count { target[place] = UInt8(ascii: "=") }
            }
        }
    }
}

extension Bytes {
    /// Decodes padded base 64 without blanks. In canonical text, the bits before the padding are zero (section 3.5).
    public init?(base64 text: String, mustBeCanonical: Bool = true) {
        var text = text
        guard text.utf8.count % 4 == 0 else { return nil }
        var isValid = true
        self = text.withUTF8 { source in
            let padding = source.suffix(2).reversed().prefix { $0 == UInt8(ascii: "=") }.count
            return Bytes(capacity: source.count / 4 * 3) { target in
                let digits = base64Digits
                var (group, bits, count, seen) = (0, 0, 0, UInt8(0))
                for character in source.dropLast(padding) {
                    let digit = digits[Int(character)]
                    (group, bits, seen) = (group &<< 6 | Int(digit), bits &+ 6, seen | digit)
                    guard bits >= 8 else { continue }
                    bits &-= 8
                    target[count] = UInt8(truncatingIfNeeded: group &>> bits)
                    count &+= 1
                }
                isValid = seen < 64 && !(mustBeCanonical && group & (1 << bits - 1) != 0)
                return count
            }
        }
        guard isValid else { return nil }
    }
}
