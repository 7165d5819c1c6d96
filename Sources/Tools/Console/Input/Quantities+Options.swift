import Base

extension Interval {
    /// The value of an option. Ages set `bareSeconds` to false.
    package init(
        _ text: String, of option: String, from least: Interval = Interval(nanoseconds: 1), to most: Interval = .days(1),
        bareSeconds: Bool = true
    ) throws(UsageError) {
        do { self = try Interval(parsing: text, in: least...most, bareSeconds: bareSeconds) } catch {
            throw UsageError("invalid duration '\(text)' for \(option): \(error)")
        }
    }
}

extension Sizes {
    package static func parse(_ text: String, of option: String) throws(UsageError) -> Int {
        do { return try parse(text) } catch { throw UsageError("invalid size '\(text)' for \(option): \(error)") }
    }
}
