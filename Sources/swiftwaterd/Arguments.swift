import ArgumentParser
import Base
import Logging
import Server
import TLS

extension HostPort: ExpressibleByArgument {
    public init?(argument: String) { self.init(argument.bareAddress) }
}

extension Logger.Level: @retroactive ExpressibleByArgument {}

extension LogStyle: ExpressibleByArgument {}

extension Password.Scheme: ExpressibleByArgument {}

extension TraceEndpoint: ExpressibleByArgument {
    public init?(argument: String) { self.init(argument) }
}

/// NAME=HOST:PORT,NAME=HOST:PORT,…
struct MemberList: ExpressibleByArgument {
    var members: [NamedAddress]

    init?(argument: String) {
        members = []
        for part in argument.split(separator: ",", omittingEmptySubsequences: false) {
            guard let member = NamedAddress(String(part.drop(while: \.isWhitespace))) else { return nil }
            members.append(member)
        }
    }
}

/// A number of bytes: 1048576, 1024KiB, 1.5GiB, 512Mi, 2GB.
struct ByteSize: ExpressibleByArgument, CustomStringConvertible {
    var bytes: Int

    init(bytes: Int) { self.bytes = bytes }

    init?(argument: String) {
        let number = argument.prefix { $0.isASCII && $0.isNumber || $0 == "." }
        guard let count = Double(number), let unit = Self.unit(argument.dropFirst(number.count).drop { $0 == " " }.lowercased()),
            let bytes = Int(exactly: unit == 1 ? count : (count * unit).rounded()), bytes > 0
        else { return nil }
        self.bytes = bytes
    }

    /// As in Kubernetes: G and GB are decimal, Gi and GiB binary.
    private static func unit(_ name: String) -> Double? {
        let units: [String: Double] = [
            "": 1, "k": 1e3, "m": 1e6, "g": 1e9, "t": 1e12, "ki": 0x1p10, "mi": 0x1p20, "gi": 0x1p30, "ti": 0x1p40,
        ]
        return units[name.hasSuffix("b") ? String(name.dropLast()) : name]
    }

    var description: String {
        bytes % (1 << 20) == 0 ? "\(bytes >> 20)MiB" : bytes % 1024 == 0 ? "\(bytes >> 10)KiB" : "\(bytes)"
    }
}

/// A length of time: 200ms, 2s.
struct Duration: ExpressibleByArgument, CustomStringConvertible {
    var interval: Interval

    init(interval: Interval) { self.interval = interval }

    init?(argument: String) {
        let digits = argument.prefix(while: \.isNumber)
        guard let unit = Self.units.first(where: { $0.name == argument.dropFirst(digits.count) }), let count = UInt64(digits),
            1...Self.longest.milliseconds / unit.ms ~= count
        else { return nil }
        interval = .milliseconds(count * unit.ms)
    }

    static let longest = Interval.seconds(100 * 365 * 86_400)

    private static let units: [(name: String, ms: UInt64)] = [("ms", 1), ("s", 1_000), ("m", 60_000), ("h", 3_600_000), ("d", 86_400_000)]

    var description: String {
        let ms = interval.milliseconds
        let unit = ms > 3_600_000 ? Self.units.last { ms.isMultiple(of: $0.ms) } : nil
        return "\(ms / (unit?.ms ?? 1))\(unit?.name ?? "ms")"
    }
}
