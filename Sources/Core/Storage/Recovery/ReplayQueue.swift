@_spi(Sabotage) import Base
import DequeModule
import LogFormat

/// Builds the store while recovery checks the log, so that a start reads the log once. It has no say in recovery's
/// decisions, and its work is void if recovery fails.
public protocol LogReplayer: AnyObject {
    /// Called before any entry.
    func begin(after snapshot: SnapshotHeader?, in directory: some DirectoryImage)
    /// Committed entries after the snapshot, ascending. They never include `Recovered.tail`, and may end well before it.
    func replay(_ entries: [Entry])
}

/// Holds scanned entries until a commit hint covers them. Until then, a later frame may supersede them.
struct ReplayQueue {
    private var replayer: (any LogReplayer)?
    private let limits: StorageLimits
    private var entries = Deque<Entry>()
    private var bytes = 0

    /// More than a leader leaves uncommitted. Beyond it, as in a log without hints, the running member replays the rest.
    private static let maxBytes = 96 << 20

    init(for replayer: (any LogReplayer)?, limits: StorageLimits) { (self.replayer, self.limits) = (replayer, limits) }

    /// An entry keeps the padding of its frame in memory, too.
    private static func weight(of entry: Entry) -> Int { entry.packed.count + Format.sectorBytes }

    mutating func append(_ entry: Entry) {
        guard replayer != nil else { return }
        entries.append(entry)
        bytes += Self.weight(of: entry)
    }

    mutating func truncate(from index: Index) {
        while let last = entries.last, last.index >= index { bytes -= Self.weight(of: entries.removeLast()) }
    }

    mutating func release(through committed: Index) {
        let ready = Array(entries.prefix { $0.index <= committed || limits.sabotage == .uncommittedReplayed })
        entries.removeFirst(ready.count)
        for entry in ready { bytes -= Self.weight(of: entry) }
        if !ready.isEmpty { replayer?.replay(ready) }
        if bytes > Self.maxBytes { self = ReplayQueue(for: nil, limits: limits) }
    }
}
