/// Counts the permissions that are looked up for one request.
public struct Lookups {
    private var left = Self.most
    private let limit: Int
    /// In the unit of `Keyspace.work`.
    public private(set) var work = 0

    /// `limit`: the work for which the caller has time.
    public init(upTo limit: Int = .max) { self.limit = limit }

    /// The limit was reached, so a refusal says nothing about the request.
    public var isOverLimit: Bool { work > limit }
    var isExhausted: Bool { left < 0 || isOverLimit }

    mutating func allow(_ count: Int) { left += count }

    mutating func spend(_ count: Int) {
        left -= count
        work += count
    }
}
