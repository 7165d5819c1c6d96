// RFC 3986, section 2.1. Foundation codes only valid UTF-8, and keys are any bytes. Text that needs no coding is returned as it is.
extension Bytes {
    private static let percent = UInt8(ascii: "%")

    /// Writes the percent sign, and every byte that is not plain, as %XX.
    public func percentEncoded(keeping isPlain: (UInt8) -> Bool) -> Bytes {
        guard withUnsafeBytes({ $0.contains { $0 == Self.percent || !isPlain($0) } }) else { return self }
        let digits: Bytes = "0123456789ABCDEF"
        return Bytes(
            array.flatMap { $0 != Self.percent && isPlain($0) ? [$0] : [Self.percent, digits[Int($0 >> 4)], digits[Int($0 & 15)]] })
    }

    /// `+` is a plus. A percent sign without two hexadecimal digits stands for itself, and makes the text invalid.
    public var percentDecoded: (bytes: Bytes, isValid: Bool) {
        guard withUnsafeBytes({ $0.contains(Self.percent) }) else { return (self, true) }
        var decoded = ByteWriter(capacity: count)
        var isValid = true
        var offset = 0
        while offset < count {
            if self[offset] == Self.percent, let high = hexDigit(at: offset + 1), let low = hexDigit(at: offset + 2) {
                decoded.write(high << 4 | low)
                offset += 3
            } else {
                if self[offset] == Self.percent { isValid = false }
                decoded.write(self[offset])
                offset += 1
            }
        }
        return (decoded.finish(), isValid)
    }

    private func hexDigit(at offset: Int) -> UInt8? {
        guard offset < count else { return nil }
        let digit = self[offset] &- UInt8(ascii: "0")
        let letter = (self[offset] | 0x20) &- UInt8(ascii: "a")
        return digit < 10 ? digit : letter < 6 ? letter + 10 : nil
    }
}
