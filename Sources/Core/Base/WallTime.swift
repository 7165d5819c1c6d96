/// Times as people write them, and as milliseconds since 1970. Foundation accepts 31 February, and misprints milliseconds.
public enum WallTime {
    public enum Fault: Error, Equatable {
        case malformed
        /// It is well formed, but has no time zone.
        case ambiguous
    }

    private static let dayMs: UInt64 = 86_400_000

    /// RFC 3339 in UTC: 2026-12-24T18:30:00.250Z.
    public static func text(_ ms: UInt64) -> String {
        let ms = min(ms, UInt64(days(before: 10_000, 1)) * dayMs - 1)
        let (day, rest) = (Int(ms / dayMs), Int(ms % dayMs))
        var (year, month) = (1970 + day / 366, 1)
        while days(before: year + 1, 1) <= day { year += 1 }
        while month < 12, days(before: year, month + 1) <= day { month += 1 }
        func two(_ number: Int) -> Substring { "\(100 + number)".dropFirst() }
        return "\(year)-\(two(month))-\(two(day - days(before: year, month) + 1))T\(two(rest / 3_600_000)):\(two(rest / 60_000 % 60)):"
            + "\(two(rest / 1_000 % 60)).\("\(1_000 + rest % 1_000)".dropFirst())Z"
    }

    /// RFC 3339, also as `date -Ins` and `date --rfc-3339` write it. Seconds are optional, and digits beyond milliseconds are dropped.
    public static func parse(_ text: String) throws(Fault) -> UInt64 {
        var rest = Substring(text).utf8
        func number(_ digits: Int, _ range: ClosedRange<Int>) throws(Fault) -> Int {
            guard rest.count >= digits, rest.prefix(digits).allSatisfy({ 48...57 ~= $0 }) else { throw .malformed }
            let number = rest.prefix(digits).reduce(0) { 10 * $0 + Int($1) - 48 }
            rest = rest.dropFirst(digits)
            guard range ~= number else { throw .malformed }
            return number
        }
        func skip(_ choices: String) -> Bool {
            guard let first = rest.first, choices.utf8.contains(first) else { return false }
            rest = rest.dropFirst()
            return true
        }
        func number(after choices: String, _ range: ClosedRange<Int>) throws(Fault) -> Int {
            guard skip(choices) else { throw .malformed }
            return try number(2, range)
        }
        let (year, month) = (try number(4, 1970...9999), try number(after: "-", 1...12))
        let length = days(before: year + month / 12, month % 12 + 1) - days(before: year, month)
        let day = days(before: year, month) + (try number(after: "-", 1...length)) - 1
        guard !rest.isEmpty else { throw .ambiguous }
        var minutes = (24 * day + (try number(after: "Tt ", 0...23))) * 60 + (try number(after: ":", 0...59))
        var ms = skip(":") ? 1_000 * (try number(2, 0...60)) : 0
        if skip(".,") {
            var scale = 100
            repeat { (ms, scale) = (ms + scale * (try number(1, 0...9)), scale / 10) } while rest.first.map({ 48...57 ~= $0 }) == true
        }
        _ = skip(" ")
        guard !rest.isEmpty else { throw .ambiguous }
        if rest.elementsEqual("UTC".utf8) {
            rest = rest.dropFirst(3)
        } else if !skip("Zz") {
            let sign = rest.first == UInt8(ascii: "-") ? -1 : 1
            minutes -= sign * 60 * (try number(after: "+-", 0...23))
            if skip(":") || !rest.isEmpty { minutes -= sign * (try number(2, 0...59)) }
        }
        guard rest.isEmpty, minutes >= 0 else { throw .malformed }
        return UInt64(60_000 * minutes + ms)
    }

    /// From 1970 to the first day of that month.
    private static func days(before year: Int, _ month: Int) -> Int {
        let years = month > 2 ? year : year - 1
        let leapDays = years / 4 - years / 100 + years / 400 - 477
        return 365 * (year - 1970) + leapDays + [0, 31, 59, 90, 120, 151, 181, 212, 243, 273, 304, 334][month - 1]
    }
}
