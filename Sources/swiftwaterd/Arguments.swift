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

/// Readers of sizes and durations, for an option's `transform`. Unlike `ExpressibleByArgument`, that can say why it refuses a value.
enum Quantity {
    static let durations = Interval.milliseconds(1)...Interval.days(100 * 365)

    static func size(_ text: String) throws -> Int { try Sizes.parse(text, atLeast: 1) }
    static func duration(_ text: String) throws -> Interval { try Interval(parsing: text, in: durations, bareSeconds: false) }
    static func timeToLive(_ text: String) throws -> Interval { try Interval(parsing: text, in: durations, bareSeconds: true) }
}
