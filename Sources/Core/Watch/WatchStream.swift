@_spi(Sabotage) public import Base
public import Keyspace

/// The watches that share one stream to a client. It decides which news is sent, and pauses a watch whose news finds no room. Nothing is
/// kept for a paused watch: it reads on from the history.
public struct WatchStream: Sendable {
    /// What the transport is to do about one piece of news.
    public enum Step {
        case nothing
        /// Pass this input to the store, and call `resume` once there is room.
        case pause(WatchInput)
        /// Send the changes of the news.
        case changes
        case large(RevisionReader)
        /// Send the revision of the news, for this watch or for all watches of the stream.
        case progress, commonProgress
        case end(WatchNews.Ending)
    }

    private struct Pause: Sendable, Identifiable {
        let id: WatchID
    }

    /// Resuming more at once would only pause most of them again.
    private static let mostResumed = 256

    private var paused = Line<Pause>()
    /// The revision that the answer to the open progress request must reach.
    private var owedRevision: UInt64?
    /// The watch that carries the store's answer. Nil if the store must be asked again, because the watches have changed.
    private var carrier: WatchID?
    /// A progress request has arrived, and the transport still reads the revision for `askProgress`.
    public var isReadingRevision = false
    /// The common progress reports that were sent, and the revision of the last. Each speaks for all watches that had begun by then.
    private var reports: (count: Int, revision: UInt64) = (0, 0)
    /// How many watches wait for each `WatchFeed.awaitedRevision`.
    private var earlyStarts: [UInt64: Int] = [:]
    /// The newest revision that a watch without a `start` has been told that it follows.
    private var newestPresent: UInt64 = 0
    @_spi(Sabotage) public var sabotage: Sabotage?

    public init() {}

    public var hasPaused: Bool { !paused.isEmpty }
    /// Whether the transport must call `repeatQuestion`.
    public var mustRepeatQuestion: Bool { owedRevision != nil && carrier == nil }
    private var owesProgress: Bool { isReadingRevision || owedRevision != nil }

    /// `present`: the store's revision when the client asked.
    public mutating func begin(_ feed: inout WatchFeed, _ request: WatchRequest, present: UInt64, _ options: WatchOptions) -> WatchInput {
        carrier = nil
        newestPresent = max(newestPresent, present)
        feed.resumesAt = feed.start == 0 ? present : feed.start
        feed.earlierReports = reports.count
        // A client resumes after the reported revision, so an earlier request may be answered with the revision before the start.
        let awaited = owesProgress && feed.start > 0 ? feed.start - 1 : feed.start
        feed.awaitedRevision = awaited > present ? awaited : nil
        if awaited > present { earlyStarts[awaited, default: 0] += 1 }
        return .begin(feed.id, request, from: feed.start == 0 ? present + 1 : feed.start, options)
    }

    public mutating func cancel(_ feed: WatchFeed) {
        _ = paused.remove(feed.id)
        if carrier == feed.id { carrier = nil }
        if let awaited = feed.awaitedRevision, let count = earlyStarts[awaited] { earlyStarts[awaited] = count > 1 ? count - 1 : nil }
    }

    /// `hasRoom`: whether the transport can take the changes of this news. `isWritable`: whether it can take a small message.
    public mutating func hear(
        _ news: WatchNews, for feed: inout WatchFeed, hasRoom: @autoclosure () -> Bool, isWritable: @autoclosure () -> Bool
    ) -> Step {
        // More news of the turn in which it was paused.
        guard paused.isEmpty || !paused.contains(feed.id) else { return .nothing }
        if let ending = news.ending {
            if case .compacted = ending { feed.isCompacted = true }
            return .end(ending)
        }
        if news.isCommon {
            // The store found every watch synced before these began or paused.
            guard paused.isEmpty && carrier != nil || sabotage == .progressPassesPaused else { return .nothing }
            owedRevision = nil
            reports = (reports.count + 1, news.revision)
            return .commonProgress
        }
        if let last = news.large?.revision ?? news.changes.last?.revision {
            guard feed.isWithinRevision || hasRoom() else {
                feed.sentThrough = nil
                paused.append(Pause(id: feed.id))
                carrier = nil
                return .pause(.pause(feed.id, from: sabotage == .resumeSkipsChanges ? last : news.changes.first?.revision ?? last))
            }
            feed.sentThrough = news.revision
            feed.resumesAt = last + 1
            feed.isWithinRevision = last > news.revision
            return news.large.map(Step.large) ?? .changes
        }
        feed.sentThrough = news.revision
        if news.revision + 1 >= feed.resumesAt { feed.isWithinRevision = false }
        guard news.isPeriodic || feed.takesAllProgress, news.revision >= feed.start, isWritable() else { return .nothing }
        feed.resumesAt = news.revision + 1
        return .progress
    }

    /// The progress to send before the stream ends, if it takes the client further. `known`: see `WatchSet.progress(of:)`.
    public func lastProgress(of feed: WatchFeed, known: UInt64?) -> UInt64? {
        guard let sentThrough = feed.sentThrough, !feed.isCompacted else { return nil }
        let revision = known ?? sentThrough
        let reported = reports.count > feed.earlierReports ? reports.revision : 0
        return revision >= max(feed.resumesAt, reported) ? revision : nil
    }

    /// The inputs that let the watches go on that were paused first. Call it again while `hasPaused`.
    public mutating func resume() -> [WatchInput] {
        var inputs: [WatchInput] = []
        while inputs.count < Self.mostResumed, let pause = paused.popFirst() { inputs.append(.resume(pause.id)) }
        if !inputs.isEmpty, paused.isEmpty { paused = Line() }
        return inputs
    }

    /// The client asks how far all its watches are. `carrier` is any of them. etcd does not answer while one has yet to start: the
    /// answer would speak for that watch too.
    public mutating func askProgress(through carrier: WatchID, present: UInt64) -> WatchInput? {
        let revision = max(present, newestPresent, owedRevision ?? 0)
        if !earlyStarts.isEmpty {
            guard earlyStarts.keys.allSatisfy({ $0 <= revision }) else { return nil }
            earlyStarts = [:]
        }
        self.carrier = carrier
        owedRevision = revision
        return .progress(of: carrier, through: revision)
    }

    /// Asks the store again, so that its answer also covers the watches that have begun or paused since.
    public mutating func repeatQuestion(through carrier: WatchID) -> WatchInput? {
        guard let revision = owedRevision.take() else { return nil }
        return askProgress(through: carrier, present: revision)
    }

    /// Whether an open progress request must be answered before a watch from `start` begins. No report can speak for a watch that starts
    /// after the next revision, or before `earliest`, the first revision in the history.
    public func mustAnswer(before start: UInt64, present: UInt64, earliest: UInt64) -> Bool {
        guard owesProgress, start > 0 else { return false }
        return start > present + 1 || max(start, 2) < earliest
    }
}
