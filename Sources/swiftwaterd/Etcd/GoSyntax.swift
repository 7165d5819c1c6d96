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

    /// A duration, such as 300ms, 1.5h or 2h45m.
    static func nanoseconds(_ text: String) -> Int? {
        let units: [Substring: Double] = ["ns": 1, "us": 1e3, "\u{b5}s": 1e3, "\u{3bc}s": 1e3, "ms": 1e6, "s": 1e9, "m": 60e9, "h": 3600e9]
        var (sign, rest) = splitSign(text)
        if rest == "0" { return 0 }
        var total = 0.0
        repeat {
            let number = rest.prefix { $0.isNumber || $0 == "." }
            let name = rest[number.endIndex...].prefix(while: \.isLetter)
            guard let count = Double(number), let unit = units[name] else { return nil }
            total += count * unit
            rest = rest[name.endIndex...]
        } while !rest.isEmpty
        return Int(exactly: total.rounded()).map { sign * $0 }
    }

    private static func splitSign(_ text: String) -> (Int, Substring) {
        (text.hasPrefix("-") ? -1 : 1, text.dropFirst(text.hasPrefix("-") || text.hasPrefix("+") ? 1 : 0))
    }
}
