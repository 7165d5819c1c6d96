/// What `swiftwater` ends with; `lock` and `elect` end with what their command ended with.
public struct ExitStatus: RawRepresentable, Sendable, Comparable {
    public var rawValue: Int32
    public init(rawValue: Int32) { self.rawValue = rawValue }

    package static let done = ExitStatus(rawValue: 0)
    package static let noSuchKey = ExitStatus(rawValue: 1)
    package static let clusterError = ExitStatus(rawValue: 2)
    package static let noAnswer = ExitStatus(rawValue: 3)
    package static let usage = ExitStatus(rawValue: 64)
    /// `inspect`, `restore`: what was read is damaged, or newer than this program.
    package static let damaged = ExitStatus(rawValue: 65)
    /// Somebody else has it.
    package static let unavailable = ExitStatus(rawValue: 69)
    package static let diskError = ExitStatus(rawValue: 74)

    /// `simulate`: a seed fails.
    package static let seedFailed = ExitStatus.noSuchKey
    /// `endpoint health`, as in etcdctl.
    package static let unhealthyEndpoint = ExitStatus.noSuchKey

    public static func < (a: ExitStatus, b: ExitStatus) -> Bool { a.rawValue < b.rawValue }
}
