import Base

/// Numbers of bytes as people write them: `1GiB`, `512MiB`, `65536`.
package enum Sizes {
    private static let units: [(suffix: String, shift: UInt64)] = [("TiB", 40), ("GiB", 30), ("MiB", 20), ("KiB", 10), ("", 0)]

    /// Nil for anything else: a fraction, another unit, 2^64 bytes or more.
    package static func parse(_ text: String) -> UInt64? {
        let digits = text.prefix { $0.isASCII && $0.isNumber }
        guard let unit = units.first(where: { $0.suffix.lowercased() == text.dropFirst(digits.count).lowercased() }),
            let number = UInt64(digits)
        else { return nil }
        let (bytes, overflows) = number.multipliedReportingOverflow(by: 1 << unit.shift)
        return overflows ? nil : bytes
    }

    /// All of it, as one would type it.
    package static func short(_ bytes: UInt64) -> String {
        let unit = units.first { bytes > 0 && bytes % (1 << $0.shift) == 0 } ?? ("", 0)
        return "\(bytes >> unit.shift)\(unit.suffix)"
    }
}
