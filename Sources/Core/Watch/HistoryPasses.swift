import Admission
import Base
import Keyspace

/// One trip of a group through the history, which ends when the group has caught up with the synced watchers.
struct HistoryPass: Sendable {
    var group = WatcherGroup()
    /// Whose turns it takes. Nil: it is shared by everybody.
    let client: Flow?
    /// The looks that it has spent without a delivery to show for them.
    var misses = 0
    /// Set once it has caught up: the watchers that have yet to move to the synced group.
    var leaving: [WatchID]?
}

/// Decides which unsynced watchers of ranges share a pass, and when each pass runs.
///
/// Watchers share a lane with others that are about as far behind, so one near the current revision never waits for a long pass. A lane
/// runs one pass at a time. Watchers that it has already gone past gather for the next.
struct HistoryPasses: Sendable {
    private struct Lane: Sendable {
        var running: UInt64?
        var next: UInt64?
        var restsUntil = Instant.zero
    }

    /// etcd's Go client resumes its watches one after another. A lane rests for about ten times as long as its last pass searched in
    /// vain, so that such watchers gather.
    private static let missesPerMillisecond = 1_000
    private static let longestRest = Interval.milliseconds(100)

    private var passes = Slots<HistoryPass>()
    private var lanes: [Lane] = []
    private var turns = FairQueue<UInt64>()

    var hasRunning: Bool { !turns.isEmpty }
    /// When the next pass may start.
    var deadline: Instant { lanes.reduce(.never) { $1.running == nil && $1.next != nil ? min($0, $1.restsUntil) : $0 } }

    func progress(of watcher: borrowing Watcher, in number: UInt64) -> UInt64 {
        passes[number]?.group.progress(of: watcher) ?? watcher.revision
    }

    mutating func add(_ id: WatchID, _ table: inout WatcherTable, _ keyspace: borrowing Keyspace) {
        let revision = table[id].revision
        // Each lane's passes are up to eight times as long as those of the one before.
        let lane = (Int.bitWidth - keyspace.historyChunks(after: revision).leadingZeroBitCount) / 3
        while lanes.count <= lane { lanes.append(Lane()) }
        if let running = lanes[lane].running, passes[running]?.group.cursor.revision ?? .max <= revision {
            return add(id, to: running, &table)
        }
        let next = lanes[lane].next ?? passes.add(HistoryPass(client: nil))
        lanes[lane].next = next
        add(id, to: next, &table)
    }

    mutating func remove(_ id: WatchID, from number: UInt64, _ table: inout WatcherTable) {
        _ = passes.update(number) { $0.group.remove(id, &table) }
    }

    /// The pass whose turn it is. The caller hands it back with `endTurn`.
    mutating func beginTurn(now: Instant) -> UInt64? {
        for lane in lanes.indices where lanes[lane].running == nil && now >= lanes[lane].restsUntil {
            guard let next = lanes[lane].next.take() else { continue }
            lanes[lane].running = next
            turns.append(next, for: .member)
        }
        return turns.popFirst()
    }

    mutating func update<Result>(_ number: UInt64, _ change: (inout HistoryPass) -> Result) -> Result? { passes.update(number, change) }

    mutating func endTurn(of number: UInt64, now: Instant) {
        guard let pass = passes[number] else { return }
        if pass.group.isEmpty || pass.leaving != nil, let lane = lanes.firstIndex(where: { $0.running == number }) {
            lanes[lane].running = nil
            lanes[lane].restsUntil = now + min(.milliseconds(UInt64(pass.misses / Self.missesPerMillisecond)), Self.longestRest)
        }
        if pass.group.isEmpty { _ = passes.take(number) } else { turns.append(number, for: pass.client ?? .member) }
    }

    /// Moves dense audiences out of a shared pass, into one pass for each tenant. They gain little from sharing the search, and their
    /// deliveries would hold up everybody else.
    mutating func separate(_ audiences: [[WatchID]], from shared: UInt64, _ table: inout WatcherTable) {
        var byTenant: [UInt64: UInt64] = [:]
        for audience in audiences {
            let ids = audience.filter { table[$0].place == .pass(shared) }
            guard let client = ids.first.map({ table[$0].client }) else { continue }
            let own = byTenant[client.tenant] ?? passes.add(HistoryPass(client: client))
            if byTenant.updateValue(own, forKey: client.tenant) == nil { turns.append(own, for: client) }
            for id in ids {
                remove(id, from: shared, &table)
                add(id, to: own, &table)
            }
        }
    }

    private mutating func add(_ id: WatchID, to number: UInt64, _ table: inout WatcherTable) {
        table.move(id, to: .pass(number))
        _ = passes.update(number) { $0.group.add(id, &table) }
    }
}
