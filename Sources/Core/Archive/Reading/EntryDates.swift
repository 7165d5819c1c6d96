import Base

/// Reads from consecutive segments when their entries were committed.
struct EntryDates {
    /// The entries that share a stamp.
    struct Group {
        /// Never empty.
        let entries: ArraySlice<Entry>
        /// They were committed by this time.
        let wallMs: UInt64
        /// The first write among them was not committed before this time. Nil: they were committed at `wallMs`.
        let earliestMs: UInt64?
        /// They follow the period, so `wallMs` is by another clock. `earliestMs` is by the period's.
        var isAfterPeriod = false

        var last: Entry { entries[entries.endIndex - 1] }
        var firstWrite: Entry? { entries.first(where: \.isWrite) }
    }

    /// The log's time advances by at most this much from one entry to the next (`LogClock`).
    static let longestStepMs: UInt64 = 60_000
    /// In a segment that does not mark its late stamps, a stamp is late if it trails the log's time by more than this.
    private static let slackMs: Int64 = 1_000

    /// The last entry read. Its revision is not maintained.
    private var previous: ArchivePoint
    /// Wall time minus log time. The log's clock stops at times but never runs ahead, so this bounds every later entry's time from below.
    private var offsetMs: Int64
    /// The log's clock may have stopped since `offsetMs` was measured.
    private var hasStopped = false

    /// If set, times are given by the clock of this period.
    private let period: ClockPeriod?
    private var hasLeftPeriod = false

    init(after base: ArchivePoint, in period: ClockPeriod? = nil) {
        self.period = period
        previous = base
        offsetMs = base.wallMs.minus(base.logMs)
        if let period, base.index < period.firstDated || !period.dates(base.index, wallMs: base.wallMs) { forgetOffset() }
    }

    /// Until the next stamp that is on time, the log's time proves nothing.
    private mutating func forgetOffset() {
        offsetMs = .min / 2
        hasStopped = true
    }

    /// Skips the entries that earlier segments held.
    mutating func groups(of segment: Segment, _ object: ArchiveObject) throws(ArchiveError) -> [Group] {
        guard object.after <= previous.index, segment.continues(previous) else { throw .foreign(object, after: previous) }
        var (rest, groups) = (segment.entries.drop { $0.index <= previous.index }, [Group]())
        let marksLateStamps = segment.stamps.last?.earliestMs != nil
        for stamp in segment.stamps + [Segment.Stamp(index: object.end.index, wallMs: object.end.wallMs)] {
            let entries = rest.prefix { $0.index <= stamp.index }
            guard let first = entries.first, let last = entries.last else { continue }
            rest = rest.dropFirst(entries.count)
            let isLate = marksLateStamps ? stamp.earliestMs ?? .max < stamp.wallMs : seemsLate(stamp, first, last, in: object)
            hasStopped = hasStopped || !ranWithoutStop(to: last)
            groups.append(group(of: entries, stamp, isLate: isLate))
            previous = ArchivePoint(last, wallMs: stamp.wallMs, revision: 0)
        }
        return groups
    }

    private mutating func group(of entries: ArraySlice<Entry>, _ stamp: Segment.Stamp, isLate: Bool) -> Group {
        let first = entries[entries.startIndex]
        let last = entries[entries.endIndex - 1]
        let loggedMs = (entries.first(where: \.isWrite) ?? last).timeMs.shifted(by: offsetMs)
        if let period {
            let isDated = period.dates(last.index, wallMs: stamp.wallMs)
            if last.index < period.firstDated || last.index <= period.first.index && !isDated {
                forgetOffset()
                return Group(entries: entries, wallMs: period.first.wallMs, earliestMs: nil)
            }
            hasLeftPeriod = hasLeftPeriod || !isDated
            if hasLeftPeriod {
                let followsStep = period.endsWithStep && first.index > period.last.index && first.term == period.last.term
                let earliestMs = max(loggedMs, followsStep && !isLate ? period.last.wallMs : 0)
                return Group(entries: entries, wallMs: stamp.wallMs, earliestMs: earliestMs, isAfterPeriod: true)
            }
        }
        if isLate { return Group(entries: entries, wallMs: stamp.wallMs, earliestMs: max(stamp.earliestMs ?? 0, loggedMs)) }
        // The smallest offset includes the least commit latency.
        offsetMs = min(hasStopped ? .max : offsetMs, stamp.wallMs.minus(last.timeMs))
        hasStopped = false
        return Group(entries: entries, wallMs: stamp.wallMs, earliestMs: nil)
    }

    private func ranWithoutStop(to entry: Entry) -> Bool {
        entry.term == previous.term && entry.timeMs &- previous.logMs < Self.longestStepMs
    }

    /// A later leader archived the entries, or the log's time shows that they are older than their stamp.
    private func seemsLate(_ stamp: Segment.Stamp, _ first: Entry, _ last: Entry, in object: ArchiveObject) -> Bool {
        let delayMs = (stamp.wallMs &- previous.wallMs).minus(first.timeMs &- previous.logMs)
        return first.term < object.end.term || last.timeMs.minus(first.timeMs) > Self.slackMs
            || ranWithoutStop(to: first) && delayMs > Self.slackMs
    }
}

extension Entry {
    /// It may change keys, leases or users.
    fileprivate var isWrite: Bool {
        ![.noOperation, .configuration, .openSession, .closeSession, .featureLevel, .compaction, .historyLimits, .settings].contains(kind)
    }
}
