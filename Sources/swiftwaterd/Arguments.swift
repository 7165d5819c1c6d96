import ArgumentParser
import Base
import Logging
import Server

extension HostPort: ExpressibleByArgument {
    public init?(argument: String) { self.init(argument) }
}

extension Logger.Level: @retroactive ExpressibleByArgument {}

extension LogStyle: ExpressibleByArgument {}

extension TraceEndpoint: ExpressibleByArgument {
    public init?(argument: String) { self.init(argument) }
}

/// NAME=HOST:PORT,NAME=HOST:PORT,…
struct MemberList: ExpressibleByArgument {
    var members: [NamedAddress]

    init?(argument: String) {
        members = []
        for part in argument.split(separator: ",", omittingEmptySubsequences: false) {
            guard let member = NamedAddress(String(part)) else { return nil }
            members.append(member)
        }
    }
}

/// A number of bytes: 1048576, 1024KiB, 1MiB.
struct ByteSize: ExpressibleByArgument, CustomStringConvertible {
    var bytes: Int

    init(bytes: Int) { self.bytes = bytes }

    init?(argument: String) {
        for (suffix, unit) in [("KiB", 1 << 10), ("MiB", 1 << 20), ("", 1)] where argument.hasSuffix(suffix) {
            guard let count = Int(argument.dropLast(suffix.count)), count > 0, count <= Int.max / unit else { return nil }
            bytes = count * unit
            return
        }
        return nil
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
            1...unit.most ~= count
        else { return nil }
        interval = .milliseconds(count * unit.ms)
    }

    private static let units: [(name: String, ms: UInt64, most: UInt64)] = [
        ("ms", 1, 3_600_000), ("s", 1_000, 3_600), ("m", 60_000, 1_440), ("h", 3_600_000, 8_784), ("d", 86_400_000, 366),
    ]

    var description: String {
        let ms = interval.milliseconds
        let unit = ms > 3_600_000 ? Self.units.last { ms.isMultiple(of: $0.ms) } : nil
        return "\(ms / (unit?.ms ?? 1))\(unit?.name ?? "ms")"
    }
}
