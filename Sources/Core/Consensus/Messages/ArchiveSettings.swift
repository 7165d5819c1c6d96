public import Base

/// How a member archives while it leads: see `ArchiveSettings` in raft.proto.
public struct ArchiveSettings: Equatable, Sendable {
    /// Empty without `--archive`.
    public var url = ""
    /// Empty without a key.
    public var keyID = ""
    public var retentionMs: UInt64 = 0
    public var intervalMs: UInt64 = 0
    public var restores = false
    /// See `Archiver.firstUpload`.
    public var firstUpload: Index = 0
    /// The longest retention that the voters have announced to this member, or 0 if it has not heard from all of them.
    public var longestRetentionMs: UInt64 = 0

    public init() {}
}
