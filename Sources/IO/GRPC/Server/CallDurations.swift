public import Base
public import EventLoop

/// How long the calls of one method took, by how they ended.
public struct CallDurations: Sendable {
    private var byCode = [Durations](repeating: Durations(), count: StatusCode.allCases.count)

    /// The endings of methods and routes that last as long as their clients like, or as another client or member takes.
    private static let openEnded = [
        "/Watch", "KeepAlive", "/Lock", "/Campaign", "/Observe", "/Backup", "/Snapshot", "/RequestLog", "/AddServer",
        "/ServerReflectionInfo", "/lock", "/campaign", "/observe", "/add-server",
    ]

    /// Whether the durations of this method or route say nothing of the member's speed. They would spoil every percentile.
    public static func isOpenEnded(_ method: String) -> Bool { openEnded.contains(where: method.hasSuffix) }

    public init() {}

    public mutating func note(_ code: StatusCode, _ time: Interval) { byCode[Int(code.rawValue)].note(time) }

    public mutating func add(_ other: CallDurations) { for code in byCode.indices { byCode[code].add(other.byCode[code]) } }

    public subscript(code: StatusCode) -> Durations { byCode[Int(code.rawValue)] }

    public var total: Durations { byCode.reduce(into: Durations()) { $0.add($1) } }

    /// The codes that have occurred.
    public var seen: [(code: StatusCode, durations: Durations)] { zip(StatusCode.allCases, byCode).filter { !$1.isEmpty } }
}
