@_spi(Sabotage) public import Base

public struct ArchiveLimits: Sendable {
    /// Every point of this period stays restorable.
    public var retention = Interval.seconds(7 * 86_400)
    /// Between two segments, unless the first was full.
    public var shipPause = Interval.seconds(1)
    /// Between two looks of a member that does not lead.
    public var lookPause = Interval.seconds(10)
    public var segmentBytes = 4 << 20
    /// A new base is due when replaying the segments after the last one costs this much, and twice as much as loading the store.
    public var replayCost = 256 << 20
    /// A failed attempt is repeated after this time, which doubles up to `longestBackoff`.
    public var firstBackoff = Interval.milliseconds(250)
    public var longestBackoff = Interval.seconds(8)
    @_spi(Sabotage) public var sabotage: Sabotage?

    public init() {}

    /// A base that has entries after it is followed by another at this age, so that retention can remove it in time.
    var baseAge: Interval { min(retention, .seconds(86_400)) }
    var prunePause: Interval { min(Interval(nanoseconds: retention.nanoseconds / 4), .seconds(600)) }

    /// In bytes of a base that take as long to restore: each request and each entry has its price.
    func cost(of segment: ArchiveObject) -> Int { segment.bytes + replayCost / 4_096 + 128 * segment.after.distance(to: segment.end.index) }

    func backoff(afterFailures count: Int) -> Interval {
        min(Interval(nanoseconds: firstBackoff.nanoseconds << UInt64(min(count - 1, 16))), longestBackoff)
    }
}
