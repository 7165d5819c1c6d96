// The syntax of sizes and durations in both programs. Foundation parses neither, and this module is pure.

/// Why a text is not a size or a duration, with the remedy.
public enum QuantityError: Error, Equatable, CustomStringConvertible {
    case notASize
    case notADuration
    case noUnit
    case months
    case fraction(of: String)
    case outOfRange(least: String, most: String)

    public var description: String {
        switch self {
        case .notASize: "write a number of bytes, or a number and a unit, such as 512MiB or 1.5GB"
        case .notADuration: "write a number and a unit (ms, s, m, h or d), such as 500ms or 1h30m"
        case .noUnit: "a bare number could mean seconds or, as in etcd's flags, milliseconds or hours: add ms, s, m, h or d"
        case .months: "M could mean months or minutes: write m for minutes, or d for days"
        case .fraction(let unit): "it must be a whole number of \(unit)"
        case .outOfRange(let least, let most): "it must be from \(least) to \(most)"
        }
    }
}

/// Numbers of bytes: 65536, 512MiB, 1.5Gi, 2GB. As in Kubernetes, G is decimal and Gi binary.
public enum Sizes {
    private static let binary: [Unit] = [("Ti", 1 << 40), ("Gi", 1 << 30), ("Mi", 1 << 20), ("Ki", 1 << 10)]
    private static let decimal: [Unit] = [("T", 1_000_000_000_000), ("G", 1_000_000_000), ("M", 1_000_000), ("K", 1_000), ("", 1)]

    public static func parse(_ text: String, atLeast least: Int = 0) throws(QuantityError) -> Int {
        let digits = text.prefix(while: \.isOfNumber)
        let name = text[digits.endIndex...].drop { $0 == " " }.lowercased()
        let unit = (binary + decimal).first { [$0.name.lowercased(), $0.name.lowercased() + "b"].contains(name) }
        guard let unit, let number = Numeral(digits) else { throw .notASize }
        guard let bytes = number.times(unit.scale) else { throw .fraction(of: "bytes") }
        guard bytes >= least, bytes <= Int.max else { throw .outOfRange(least: "\(least)", most: "\(Int.max) bytes") }
        return Int(bytes)
    }

    /// Exact, in the largest binary unit that divides it.
    public static func short(_ bytes: UInt64) -> String {
        binary.first { bytes > 0 && bytes % $0.scale == 0 }.map { "\(bytes / $0.scale)\($0.name)B" } ?? "\(bytes)"
    }
}

extension Interval {
    private static let units: [Unit] = [
        ("d", 86_400_000_000_000), ("h", 3_600_000_000_000), ("m", 60_000_000_000), ("s", 1_000_000_000), ("ms", 1_000_000),
        ("us", 1_000), ("\u{b5}s", 1_000), ("\u{3bc}s", 1_000), ("ns", 1),
    ]

    public static func days(_ n: UInt64) -> Interval { Interval(n, times: units[0].scale) }

    /// Reads 500ms, 1.5h or 1h30m. Zero needs no unit; other numbers do unless `bareSeconds` is set.
    public init(parsing text: String, in range: ClosedRange<Interval>, bareSeconds: Bool) throws(QuantityError) {
        let isBare = text.allSatisfy(\.isOfNumber)
        var rest = (isBare ? text + "s" : text)[...]
        self = .zero
        while !rest.isEmpty {
            let digits = rest.prefix(while: \.isOfNumber)
            let name = rest[digits.endIndex...].prefix { !$0.isOfNumber }
            guard name != "M" else { throw .months }
            guard let number = Numeral(digits), let unit = Self.units.first(where: { $0.name == name.lowercased() }) else {
                throw .notADuration
            }
            guard let part = number.times(unit.scale) else { throw .fraction(of: "nanoseconds") }
            self = self + Interval(nanoseconds: part)
            rest = rest[name.endIndex...]
        }
        guard !isBare || bareSeconds || self == .zero else { throw .noUnit }
        guard range.contains(self) else { throw .outOfRange(least: range.lowerBound.text, most: range.upperBound.text) }
    }

    /// Exact, in the largest unit that divides it: 10m, 90s, 1500ms.
    public var text: String {
        Self.units.first { nanoseconds > 0 && nanoseconds % $0.scale == 0 }.map { "\(nanoseconds / $0.scale)\($0.name)" } ?? "0s"
    }
}

private typealias Unit = (name: String, scale: UInt64)

/// Decimal digits with at most one point. A `Double` would round large sizes.
private struct Numeral {
    private let whole: UInt64
    private let fraction: [UInt64]

    init?(_ text: Substring) {
        let parts = text.split(separator: ".", omittingEmptySubsequences: false)
        guard parts.count <= 2, text.contains(where: \.isNumber) else { return nil }
        whole = UInt64("0" + parts[0]) ?? .max
        fraction = parts.dropFirst().flatMap(\.utf8).map { UInt64($0 - UInt8(ascii: "0")) }
    }

    /// Rounds to the nearest integer, and saturates. Nil for a fraction of the smallest unit, such as 1.5 bytes or 0.0001 KiB.
    func times(_ scale: UInt64) -> UInt64? {
        let halves = fraction.reversed().reduce(0) { carry, digit in (digit * 2 * scale + carry) / 10 }
        let isBelowUnit = scale == 1 || (whole == 0 && halves < 2)
        guard !isBelowUnit || fraction.allSatisfy({ $0 == 0 }) else { return nil }
        let (product, overflow) = whole.multipliedReportingOverflow(by: scale)
        return overflow ? .max : saturatingSum(product, (halves + 1) / 2)
    }
}

extension Character {
    fileprivate var isOfNumber: Bool { self == "." || (isASCII && isNumber) }
}
