import Base
import Logging

/// Counts the refusals by each quota and rate limit. A rule's first is logged at once, and later ones once in ten seconds.
struct RefusalTally {
    private static let pause = Interval.seconds(10)
    private static let mostRules = 16

    private var rules: [String: (count: Int, due: Instant)] = [:]

    mutating func note(_ rule: String) {
        rules[rules.count < Self.mostRules || rules[rule] != nil ? rule : "other rules", default: (0, .zero)].count += 1
    }

    /// Called once a second.
    mutating func write(to log: Logger, at now: Instant) {
        for (rule, tally) in rules where now >= tally.due {
            rules[rule] = tally.count > 0 ? (0, now + Self.pause) : nil
            if tally.count > 0 { log.warning("refused requests at a limit", metadata: ["rule": "\(rule)", "refused": "\(tally.count)"]) }
        }
    }
}
