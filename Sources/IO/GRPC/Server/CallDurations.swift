public import Base
public import EventLoop

/// How long the calls of one method took, by how they ended.
public struct CallDurations: Sendable {
    private var byCode = [Durations](repeating: Durations(), count: StatusCode.allCases.count)

    public init() {}

    public mutating func note(_ code: StatusCode, _ time: Interval) { byCode[Int(code.rawValue)].note(time) }

    public mutating func add(_ other: CallDurations) { for code in byCode.indices { byCode[code].add(other.byCode[code]) } }

    public subscript(code: StatusCode) -> Durations { byCode[Int(code.rawValue)] }

    public var total: Durations { byCode.reduce(into: Durations()) { $0.add($1) } }

    /// The codes that have occurred.
    public var seen: [(code: StatusCode, durations: Durations)] { zip(StatusCode.allCases, byCode).filter { !$1.isEmpty } }
}
