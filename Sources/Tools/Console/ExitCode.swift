/// What `swiftwater` ends with; `lock` and `elect` end with what their command ended with.
public struct ExitCode: RawRepresentable, Sendable, Comparable {
    public var rawValue: Int32
    public init(rawValue: Int32) { self.rawValue = rawValue }

    package static let done = ExitCode(rawValue: 0)
    package static let noSuchKey = ExitCode(rawValue: 1)
    package static let clusterError = ExitCode(rawValue: 2)
    package static let noAnswer = ExitCode(rawValue: 3)
    package static let usage = ExitCode(rawValue: 64)
    /// `inspect`, `restore`: what was read is damaged, or newer than this program.
    package static let damaged = ExitCode(rawValue: 65)
    /// Somebody else has it.
    package static let unavailable = ExitCode(rawValue: 69)
    package static let diskError = ExitCode(rawValue: 74)

    /// `simulate`: a seed fails.
    package static let seedFailed = ExitCode.noSuchKey
    /// `endpoint health`, as in etcdctl.
    package static let unhealthyEndpoint = ExitCode.noSuchKey

    public static func < (a: ExitCode, b: ExitCode) -> Bool { a.rawValue < b.rawValue }
}
