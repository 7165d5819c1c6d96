import Admission
import Base
import EventLoop
import Keyspace
import Node
import Replica
import Watch
import Wire

/// Receives the news of one watch.
public protocol WatchListener: AnyObject {
    func hear(_ news: SharedNews)
    /// The watch cannot go on at this member.
    func end(_ failure: Failure)
}

/// News that is encoded once for each format, however many watchers hear it.
public final class SharedNews {
    public enum Format { case native, etcd, json }

    public let news: WatchNews
    public let changeBytes: Int
    private var encodings: [(format: Format, parts: [Bytes])] = []

    init(_ news: WatchNews) {
        self.news = news
        changeBytes = news.changeBytes
    }

    public func encoded(as format: Format, by encode: (WatchNews) -> [Bytes]) -> [Bytes] {
        if let known = encodings.first(where: { $0.format == format }) { return known.parts }
        let parts = encode(news)
        encodings.append((format, parts))
        return parts
    }
}

/// Carries the replica's news to the watchers of every API, and keeps their places in the ledger.
public final class Watches {
    private struct Watch {
        let listener: any WatchListener
        let call: Call
        let prefix: Prefix
        let keyBytes: Int
    }

    /// Consecutive watches mostly count under the same prefix, and then share this.
    private final class Prefix {
        let name: LoadName
        init(_ name: LoadName) { self.name = name }
    }

    /// Shorter keys are not counted, so long ones cannot keep them out.
    private static let longKeys = 512
    /// What a full store needs beside its keys while they are overwritten, with the code that this runs.
    private static let roomForWrites = 26 << 20
    /// The most that a watch with short keys takes.
    private static let bytesPerWatch = 1 << 10

    private let engine: Engine
    private let ledger: Ledger
    private let load: LoadMeter
    private var watches = Slots<Watch>()
    private var lastPrefix = Prefix(LoadName())
    /// Since the last `endAll`, which a stopping member calls in every turn.
    private var hasNewWatches = false
    /// An upper bound on the memory of all watches so far, including those that have ended.
    private(set) var allocatedBytes = 0
    /// Bytes that listeners have copied for single watchers in this turn.
    public var bytesCopied = 0
    /// Listeners count the events that they send.
    public var sentEvents = 0
    /// Runs before all watches are ended, for an API whose streams carry many.
    public var onEndAll: () -> Void = {}

    init(_ engine: Engine, _ ledger: Ledger, _ load: LoadMeter) {
        self.engine = engine
        self.ledger = ledger
        self.load = load
    }

    /// Takes a place, which `remove` gives back. The listener hears nothing until its watch begins.
    public func add(_ listener: any WatchListener, to keys: KeyRange, for call: Call) throws(Failure) -> WatchID {
        let name = LoadPrefix.name(of: keys)
        if name.id != lastPrefix.name.id { lastPrefix = Prefix(name) }
        let (flow, prefix) = (call.flow, lastPrefix)
        call.record.isUntimed = true
        if call.record.isStream { load.count(1, as: .requests, for: call.record, under: name) }
        let bounds = keys.bounds
        let size = bounds.start.count + (bounds.end?.count ?? 0)
        guard !isOutOfMemory else { throw refuseForMemory() }
        guard ledger.take(.watchers, for: flow) else { throw ledger.refusal(.watchers) }
        guard size < Self.longKeys || ledger.take(.watchedBytes, size, for: flow) else {
            ledger.release(.watchers, for: flow)
            throw ledger.refusal(.watchedBytes)
        }
        hasNewWatches = true
        allocatedBytes += Self.bytesPerWatch + size
        return WatchID(watches.add(Watch(listener: listener, call: call, prefix: prefix, keyBytes: size < Self.longKeys ? 0 : size)))
    }

    /// The least limit on watches does not fit beside a small member's full store. Up to their usual share, they are never refused here.
    private var isOutOfMemory: Bool {
        let (used, budget) = (engine.node.replica.memoryStatus.bytesInUse, engine.node.replica.limits.memoryBytes)
        let roomForSignIns = engine.node.replica.isAuthOn ? MemoryUse.largestScratch : 0
        return watches.count >= budget / Ledger.memoryPerWatch && used >= budget - max(Self.roomForWrites + roomForSignIns, budget / 16)
    }

    private func refuseForMemory() -> Failure {
        ledger.countRefusal(.watchers)
        let message = "this member has no memory for more than \(watches.count) watchers; use another member, or raise --memory"
        return Failure(.resourceExhausted, message, reason: .atLimit)
    }

    public func remove(_ id: WatchID) {
        guard let watch = watches.take(id.rawValue) else { return }
        ledger.release(.watchers, for: watch.call.flow)
        if watch.keyBytes > 0 { ledger.release(.watchedBytes, watch.keyBytes, for: watch.call.flow) }
        tell(.end(id))
    }

    /// Begins or pauses a watch, or asks for progress.
    public func tell(_ input: WatchInput) {
        if case .begin(let id, _, _, _) = input {
            guard let watch = watches[id.rawValue] else { return }
            guard engine.node.replica.featureLevel >= .history else { return watch.listener.end(.pastUnknown) }
        }
        engine.input.turn.watches.append(input)
    }

    /// The revision through which the watcher has all its changes, if it is up to date.
    public func progress(of id: WatchID) -> UInt64? { engine.node.replica.progress(of: id) }

    public func hasOutgrown(_ reader: RevisionReader) -> Bool { engine.node.replica.hasOutgrown(reader) }

    /// For the parts of a large revision, which a stream reads itself.
    public func noteSent(events: Int, bytes: Int, on call: Call) {
        sentEvents += events
        load.count(bytes, as: .watchBytes, for: call.record)
    }

    func deliver(_ news: [WatchNews]) {
        bytesCopied = 0
        let span = news.span
        for place in span.indices {
            let shared = SharedNews(span[place])
            let bytes = shared.changeBytes
            for id in shared.news.watchers {
                guard let watch = watches[id.rawValue] else { continue }
                if bytes > 0 { load.count(bytes, as: .watchBytes, for: watch.call.record, under: watch.prefix.name) }
                watch.listener.hear(shared)
            }
        }
    }

    func endAll(_ failure: Failure) {
        onEndAll()
        guard exchange(&hasNewWatches, with: false) else { return }
        for number in watches.numbers(where: { _ in true }) { watches[number]?.listener.end(failure) }
    }
}

extension Failure {
    public static let pastUnknown = Failure(
        .unavailable, "watches are unavailable: a member runs an older version (upgrade all members), or this one is still catching up")
}
