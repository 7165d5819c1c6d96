import Base

/// What some requests have cost.
public struct LoadCounts: Equatable, Sendable {
    public enum Column: Int, CaseIterable, Sendable {
        case requests, bytesIn, bytesOut, keysExamined, failedComparisons, watchBytes, leasesGranted, microseconds, refused

        /// As in cluster.proto.
        public var name: String {
            [
                "requests", "bytes_in", "bytes_out", "keys_examined", "failed_comparisons", "watch_bytes", "leases_granted", "time_us",
                "refused",
            ][
                rawValue]
        }
    }

    /// All columns but the last.
    public var values = SIMD8<UInt64>()
    public var refused: UInt64 = 0

    @inlinable public init() {}

    @inlinable public subscript(column: Column) -> UInt64 {
        get { if case .refused = column { refused } else { values[column.rawValue] } }
        set { if case .refused = column { refused = newValue } else { values[column.rawValue] = newValue } }
    }

    @inlinable public static func += (sum: inout LoadCounts, other: LoadCounts) {
        sum.values &+= other.values
        sum.refused &+= other.refused
    }

    /// Its largest share of any column. So a client that leads in one column outranks many that are average in all.
    /// A column counts as at least a tenth of all bytes or requests: the only lease among thousands of requests is no load.
    public func weight(in total: LoadCounts) -> Double {
        let bytes = total[.bytesIn] &+ total[.bytesOut] &+ total[.watchBytes]
        return Column.allCases.reduce(0) { weight, column in
            let isBytes = column == .bytesIn || column == .bytesOut || column == .watchBytes
            return max(weight, Double(self[column]) / Double(max(1, total[column], (isBytes ? bytes : total[.requests]) / 10)))
        }
    }
}

/// The load of some period on one member, or on several.
public struct LoadReport: Equatable, Sendable {
    public enum Dimension: String, CaseIterable, Sendable { case client, prefix, method }

    public struct Row: Equatable, Sendable {
        public var name: Bytes
        public var counts: LoadCounts

        public init(name: Bytes, counts: LoadCounts) { (self.name, self.counts) = (name, counts) }
    }

    /// How far back a member remembers.
    public static let longest = Interval.seconds(900)

    public var duration = Interval.zero
    public var total = LoadCounts()
    /// The heaviest only, so they may add up to less than `total`.
    public var rows: [Dimension: [Row]] = [:]

    public init() {}

    /// Adds rows of the same name, and keeps the `limit` heaviest, in that order.
    public init(adding reports: some Collection<LoadReport>, duration: Interval, limit: Int = .max) {
        self.duration = duration
        for report in reports { total += report.total }
        for dimension in Dimension.allCases {
            var sums: [Bytes: LoadCounts] = [:]
            for report in reports { for row in report.rows[dimension] ?? [] { sums[row.name, default: LoadCounts()] += row.counts } }
            let weighed = sums.map { [total] in (weight: $1.weight(in: total), row: Row(name: $0, counts: $1)) }
            rows[dimension] = weighed.sorted { ($1.weight, $0.row.name) < ($0.weight, $1.row.name) }.prefix(limit).map(\.row)
        }
    }
}
