@_spi(Sabotage) public import Base

public struct ArchiveLimits: Sendable {
    /// Every point of this period stays restorable.
    public var retention = Interval.seconds(7 * 86_400)
    /// Between two segments, unless the first was full.
    public var shipPause = Interval.seconds(1)
    public var segmentBytes = 4 << 20
    /// A new base is due when replaying the segments after the last one costs this much, and twice as much as loading the store.
    public var replayCost = 256 << 20
    /// A failed attempt is repeated after this time, which doubles up to `longestBackoff`.
    public var firstBackoff = Interval.milliseconds(250)
    public var longestBackoff = Interval.seconds(8)
    /// A job of the log lane that runs longer is reported as a failure.
    let patience = Interval.seconds(15)
    /// A leader compares at most so many objects with its log. Only uploads that overlap make more than one necessary.
    let comparedTips = 8
    @_spi(Sabotage) public var sabotage: Sabotage?

    public init() {}

    /// Between two listings of the archive's end.
    var lookPause: Interval { max(shipPause, min(Interval(nanoseconds: 10 * shipPause.nanoseconds), .seconds(10))) }
    /// Between two idle marks. Retention counts idle time by them, so a short one needs them more often.
    var markPause: Interval { min(lookPause * 3, max(shipPause, retention / 4)) }
    var silenceMs: UInt64 { 6 * lookPause.milliseconds }

    /// A base that has entries after it is followed by another at this age, so that retention can remove it in time.
    var baseAge: Interval { min(retention, .seconds(86_400)) }
    var prunePause: Interval { min(Interval(nanoseconds: retention.nanoseconds / 4), .seconds(600)) }

    /// In bytes of a base that take as long to restore: each request and each entry has its price.
    func cost(of segment: ArchiveObject) -> Int { segment.bytes + replayCost / 4_096 + 128 * segment.after.distance(to: segment.end.index) }

    func backoff(afterFailures count: Int) -> Interval {
        min(Interval(nanoseconds: firstBackoff.nanoseconds << UInt64(min(count - 1, 16))), longestBackoff)
    }
}
