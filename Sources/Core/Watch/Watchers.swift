import Admission
@_spi(Sabotage) import Base
import Keyspace

/// Finds the news of a member's watchers. The work follows changes and deliveries: an idle watcher is not visited.
///
/// Synced watchers form one group that follows the current revision. An unsynced watcher catches up from the history, so nothing is
/// buffered for it (`Watchers+Unsynced.swift`). See docs/internals/decisions/watches.md.
struct Watchers: Sendable {
    let limits: WatchLimits
    var table = WatcherTable()
    var synced = WatcherGroup()
    /// Watchers that were synced from their start, and wait for their first report.
    var unreported = WatchQueue()

    /// Unsynced watchers, in the order of their clients' turns.
    var queue = WatchQueue()
    var passes = HistoryPasses()
    var readers = RevisionReaders()
    var large: LargeRevisions

    var reports = ProgressSchedule()
    /// Ends the watches of a member that has no leader.
    var dismissal = WatcherSweep()
    var dismissesAll = false

    /// Invariant: nothing is added while it has news, so every watcher hears its news in order.
    var outbox = WatchOutbox()
    /// The store's revision at the last turn.
    private var applied: UInt64 = 0
    /// From the history so far. Tests bound it.
    var changesRead = 0

    init(_ limits: WatchLimits) {
        self.limits = limits
        large = LargeRevisions(limits)
    }

    /// Whether another turn would have work at once.
    var hasMore: Bool {
        let isCatchingUp = !queue.isEmpty || passes.hasRunning
        let hasChores = dismissal.isRunning || large.isReleasing || !unreported.isEmpty
        return !outbox.isEmpty || synced.isBehind(applied) || isCatchingUp || hasChores
    }

    @inline(__always) var deadline: Instant { min(passes.deadline, reports.deadline, dismissal.deadline) }

    func progress(of id: WatchID) -> UInt64? {
        outbox.isEmpty && table.contains(id) && table[id].place == .synced ? synced.progress(of: table[id]) : nil
    }

    // MARK: Inputs

    mutating func take(_ input: WatchInput, now: Instant) {
        switch input {
        case .begin(let id, let request, let from, var options):
            end(id)
            if limits.sabotage == .watchersNotByClient { options.client = .member }
            // A store begins at revision 1, which has no changes.
            let first = max(from, 2) + (limits.sabotage == .watchMissesFirst ? 1 : 0)
            table.insert(Watcher(id, request, after: first - 1, options))
            if let interval = options.progressInterval { reports.add(id, every: interval, now: now) }
            admit(id)
        case .busy(let id): hold(id, .busy)
        case .ready(let id): release(id, .busy)
        case .pause(let id, let from): rewind(id, to: from)
        case .resume(let id): release(id, .paused)
        case .end(let id): end(id)
        case .progress(let id, let revision): ask(forProgressOf: id, through: revision)
        }
    }

    mutating func hold(_ id: WatchID, _ reason: Watcher.Holds) {
        guard table.contains(id) else { return }
        table[id].holds.insert(reason)
        guard table[id].place != .ended else { return }
        let repeatsRevision = limits.sabotage == .watchToldTwice && table[id].place == .synced
        detach(id)
        if repeatsRevision { table[id].revision = max(table[id].revision, 2) - 1 }
    }

    mutating func release(_ id: WatchID, _ reason: Watcher.Holds) {
        guard table.contains(id), table[id].holds.remove(reason) != nil, table[id].holds.isEmpty, table[id].place == .held else { return }
        if limits.sabotage == .busyWatcherSkips { table[id].revision = max(table[id].revision, synced.cursor.revision) }
        enqueue(id)
    }

    /// The transport has dropped the watcher's news from `revision` on, including an ending.
    private mutating func rewind(_ id: WatchID, to revision: UInt64) {
        guard table.contains(id) else { return }
        finish(id)
        outbox.forget(id)
        table.move(id, to: .held)
        table[id].holds.remove(.forbidden)
        table[id].holds.insert(.paused)
        table[id].revision = revision - 1
    }

    private mutating func end(_ id: WatchID) {
        guard table.contains(id) else { return }
        finish(id)
        outbox.forget(id)
        reports.remove(id)
        unreported.remove(id)
        table.remove(id)
    }

    // MARK: Places

    /// A new watcher at the current revision is synced at once. In the queue, the next write would leave it behind and cost it a pass.
    private mutating func admit(_ id: WatchID) {
        guard table[id].revision == applied, synced.cursor.revision == applied else { return enqueue(id) }
        table.move(id, to: .synced)
        synced.add(id, &table)
        unreported.append(id, of: table[id].client)
    }

    mutating func enqueue(_ id: WatchID) {
        table.move(id, to: .queued)
        queue.append(id, of: table[id].client)
    }

    /// Takes a watcher out of its group or the queue. Its own `revision` is current afterwards.
    mutating func detach(_ id: WatchID) {
        switch table[id].place {
        case .synced: synced.remove(id, &table)
        case .pass(let number): passes.remove(id, from: number, &table)
        case .queued: queue.remove(id)
        case .held, .ended: break
        }
        table.move(id, to: .held)
    }

    /// Nothing more is found for this watcher.
    mutating func finish(_ id: WatchID) {
        detach(id)
        _ = readers.take(of: id)
        table.move(id, to: .ended)
    }

    // MARK: A turn

    /// Hands out news, as far as a turn has time for it.
    mutating func tell(_ keyspace: borrowing Keyspace, now: Instant, into news: inout [WatchNews]) {
        if outbox.isEmpty || limits.sabotage != .watchWakeUpLost { applied = keyspace.revision }
        large.forget(before: keyspace.earliestChange)
        readers.dropOutgrown(keyspace, now: now)
        let hasClients = table.count > 0 || table.questions.readyCount > 0
        guard hasClients || hasMore || now >= deadline else { return }
        if outbox.isEmpty {
            var found: [WatchNews] = []
            let step = synced.advance(through: keyspace.revision, in: keyspace, &table, &large, limits, now: now, into: &found)
            settle(step)
            catchUp(keyspace, now: now, into: &found)
            if now >= reports.deadline { reportProgress(now: now, into: &found) }
            dismiss(now: now, into: &found)
            if !found.isEmpty { outbox.add(found) }
        }
        if !outbox.isEmpty { outbox.send(most: limits.messagesPerTurn, into: &news) }
        if outbox.isEmpty { answerQuestions(into: &news) }
    }

    mutating func settle(_ step: WatcherGroup.Step) {
        changesRead += step.changes
        for (id, reader) in step.readers {
            readers.keep(reader, for: id)
            enqueue(id)
        }
    }
}
