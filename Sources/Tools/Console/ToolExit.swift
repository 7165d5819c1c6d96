/// What `swiftwater` ends with; `lock` and `elect` end with what their command ended with.
public struct ToolExit: RawRepresentable, Sendable, Comparable {
    public var rawValue: Int32
    public init(rawValue: Int32) { self.rawValue = rawValue }

    package static let done = ToolExit(rawValue: 0)
    package static let noSuchKey = ToolExit(rawValue: 1)
    package static let clusterError = ToolExit(rawValue: 2)
    package static let noAnswer = ToolExit(rawValue: 3)
    package static let usage = ToolExit(rawValue: 64)
    /// `inspect`, `restore`: what was read is damaged, or newer than this program.
    package static let damaged = ToolExit(rawValue: 65)
    /// Somebody else has it.
    package static let unavailable = ToolExit(rawValue: 69)
    package static let diskError = ToolExit(rawValue: 74)

    /// `simulate`: a seed fails.
    package static let seedFailed = ToolExit.noSuchKey
    /// `endpoint health`, as in etcdctl.
    package static let unhealthyEndpoint = ToolExit.noSuchKey

    public static func < (a: ToolExit, b: ToolExit) -> Bool { a.rawValue < b.rawValue }
}
