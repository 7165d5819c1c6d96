@_spi(Sabotage) public import Base
public import Keyspace

/// The watches that share one stream to a client. It decides which news is sent, and pauses a watch whose news finds no room. Nothing is
/// kept for a paused watch: it reads on from the history.
public struct WatchStream: Sendable {
    /// What the transport is to do about one piece of news.
    public enum Step {
        case nothing
        /// Pass this input to the store.
        case tell(WatchInput)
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
        let resumption: WatchInput
    }

    private var paused = Line<Pause>()
    /// A watch has begun since the client last asked for the common progress: the question does not know of it.
    private var isGrowing = false
    /// The common progress reports that were sent, and the revision of the last. Each speaks for all watches that had begun by then.
    private var reports: (count: Int, revision: UInt64) = (0, 0)
    @_spi(Sabotage) public var sabotage: Sabotage?

    public init() {}

    public var hasPaused: Bool { !paused.isEmpty }

    /// `present`: the store's revision when the client asked. It matters only to a feed without a `start`.
    public mutating func begin(_ feed: inout WatchFeed, present: UInt64, now: Instant) -> WatchInput {
        (isGrowing, feed.sentAt, feed.resumesAt) = (true, now, feed.start == 0 ? present : feed.start)
        feed.earlierReports = reports.count
        return feed.begin(from: feed.start == 0 ? present + 1 : feed.start)
    }

    public mutating func cancel(_ id: WatchID) { _ = paused.remove(id) }

    /// `hasRoom`: whether the transport can take the changes of this news. `isWritable`: whether it can take a small message.
    public mutating func hear(
        _ news: WatchNews, for feed: inout WatchFeed, now: Instant, hasRoom: @autoclosure () -> Bool, isWritable: @autoclosure () -> Bool,
        lagsByDisk: @autoclosure () -> Bool
    ) -> Step {
        // More news of the turn in which it was paused.
        guard paused.isEmpty || !paused.contains(feed.id) else { return .nothing }
        if let ending = news.ending {
            if case .compacted = ending { feed.isCompacted = true }
            guard feed.survives(news, lagsByDisk: lagsByDisk()) else { return .end(ending) }
            (isGrowing, feed.sentThrough) = (true, nil)
            return .tell(feed.begin(from: news.revision + 1))
        }
        if news.isCommon {
            // As from etcd, the client gets no answer while one of its watches is behind.
            guard paused.isEmpty && !isGrowing || sabotage == .progressPassesPaused else { return .nothing }
            reports = (reports.count + 1, news.revision)
            return .commonProgress
        }
        if let last = news.large?.revision ?? news.changes.last?.revision {
            guard feed.isWithinRevision || hasRoom() else {
                return pause(&feed, at: sabotage == .resumeSkipsChanges ? last : news.changes.first?.revision ?? last)
            }
            (feed.sentThrough, feed.sentAt, feed.resumesAt, feed.isWithinRevision) = (news.revision, now, last + 1, last > news.revision)
            return news.large.map(Step.large) ?? .changes
        }
        feed.sentThrough = news.revision
        guard feed.isProgressDue(at: now), news.revision >= feed.start, isWritable() else { return .nothing }
        (feed.sentAt, feed.resumesAt) = (now, news.revision + 1)
        return .progress
    }

    /// The progress to send before the stream ends, if it takes the client further. `known`: see `WatchSet.progress(of:)`.
    public func lastProgress(of feed: WatchFeed, known: UInt64?) -> UInt64? {
        guard let sentThrough = feed.sentThrough, !feed.isCompacted else { return nil }
        let revision = known ?? sentThrough
        let reported = reports.count > feed.earlierReports ? reports.revision : 0
        return revision >= max(feed.resumesAt, reported) ? revision : nil
    }

    private mutating func pause(_ feed: inout WatchFeed, at revision: UInt64) -> Step {
        feed.sentThrough = nil
        paused.append(Pause(id: feed.id, resumption: feed.begin(from: revision)))
        return .pause(.end(feed.id))
    }

    /// The inputs that let the paused watches go on, in the order of their pauses.
    public mutating func resume() -> [WatchInput] {
        if hasPaused { isGrowing = true }
        return exchange(&paused, with: Line()).all.map(\.resumption)
    }

    /// The client asks how far all its watches are. etcd does not answer while one is compacted or has yet to start: the answer would
    /// speak for that watch too.
    public mutating func askProgress(of feeds: some Collection<WatchFeed>, present: UInt64) -> WatchInput? {
        guard !feeds.contains(where: { $0.start > present || $0.isCompacted }) else { return nil }
        isGrowing = false
        return .progress(of: feeds.map(\.id))
    }
}
