import Base

/// Values as Go's `flag` package reads them.
enum GoSyntax {
    static func bool(_ text: String) -> Bool? {
        if ["1", "t", "T", "true", "True", "TRUE"].contains(text) { return true }
        return ["0", "f", "F", "false", "False", "FALSE"].contains(text) ? false : nil
    }

    /// Decimal, or with the prefix 0x, 0b, 0o or 0. Underscores may separate digits. Unsigned values above `Int.max` saturate.
    static func integer(_ text: String) -> Int? {
        let (sign, number) = splitSign(text.lowercased())
        let radix = ["0x": 16, "0b": 2, "0o": 8][String(number.prefix(2))]
        let digits = number.dropFirst(radix == nil ? 0 : 2).filter { $0 != "_" }
        guard !number.split(separator: "_", omittingEmptySubsequences: false).contains(""), digits.allSatisfy(\.isHexDigit),
            let magnitude = UInt64(digits, radix: radix ?? (number.hasPrefix("0") ? 8 : 10))
        else { return nil }
        return sign * Int(clamping: magnitude)
    }

    /// A duration, such as 300ms, 1.5h or 2h45m. Go allows a sign, but neither days nor capitals.
    static func nanoseconds(_ text: String) -> Int? {
        let (sign, rest) = splitSign(text)
        guard !rest.contains(where: { $0 == "d" || $0.isUppercase }) else { return nil }
        let interval = try? Interval(parsing: String(rest), in: .zero...Interval(nanoseconds: UInt64(Int.max)), bareSeconds: false)
        return interval.map { sign * Int($0.nanoseconds) }
    }

    private static func splitSign(_ text: String) -> (Int, Substring) {
        (text.hasPrefix("-") ? -1 : 1, text.dropFirst(text.hasPrefix("-") || text.hasPrefix("+") ? 1 : 0))
    }
}
