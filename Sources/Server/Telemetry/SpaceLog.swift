import Base
import EventLoop
import Health
import Keyspace
import Logging
import Node
import Platform
import Replica

/// Logs the quota in force, the writes that it refuses, and what the member does when memory is short.
struct SpaceLog {
    private static let pause = Interval.seconds(60)

    private let log: Logger
    private var quota: Int?
    private var refusals: (count: UInt64, due: Instant) = (0, .zero)
    private var memory: (status: MemoryStatus, due: Instant) = (MemoryStatus(), .zero)

    init(_ log: Logger) { self.log = log }

    /// Called once a second.
    mutating func review(_ store: Store) {
        let (space, budget, now) = (store.space, store.options.memory.bytes, store.loop.now)
        // Until the cluster has a quota, this member's own stands in.
        let current = space.quotaBytes > 0 ? space.quotaBytes : store.options.ownQuota
        if current != quota {
            if space.quotaBytes > 0, current < quota ?? 0 || space.isFull { noteCause(store) }
            quota = current
            let what = space.quotaBytes > 0 ? "the store's quota is" : "this member's quota for the store is"
            log.notice("\(what) \(Self.size(current))", metadata: ["quota_bytes": "\(current)", "memory_bytes": "\(budget)"])
        }
        let refused = store.requests.refusals[.noSpace, default: 0]
        if refused > refusals.count, now >= refusals.due {
            let fact = "refusing writes at the store's quota of \(Self.size(current))"
            let causes = store.engine.node.quotaLimits(at: current).advice.joined(separator: " ")
            log.warning(
                "\(fact): delete keys, or raise --memory or --quota on every member\(causes.isEmpty ? "" : ". \(causes)")",
                metadata: ["store_bytes": "\(space.usedBytes)", "quota_bytes": "\(current)", "refused": "\(refused - refusals.count)"])
            refusals = (refused, now + Self.pause)
        }
        store.requests.throttle.unlogged.write(to: log, at: now)
        if now >= memory.due { note(store.engine.node.replica.memoryStatus, budget: budget, now: now) }
    }

    private func noteCause(_ store: Store) {
        let (space, names) = (store.space, store.engine.node.voters(limitedTo: store.space.quotaBytes))
        var text =
            "the quota is held down to \(Self.size(space.quotaBytes)) by the memory limit or --quota of "
            + (names.isEmpty ? "another voter" : names.joined(separator: ", "))
        if space.isFull {
            text +=
                ". The store has \(Self.size(space.usedBytes)) and cannot grow: delete keys, or give every member more than "
                + "\(Self.size(MemoryBudget(forQuota: space.usedBytes).bytes)) of memory"
        }
        log.warning("\(text)")
    }

    private mutating func note(_ status: MemoryStatus, budget: Int, now: Instant) {
        let taken = zip(status.steps, memory.status.steps).filter { $0.count > $1.count }.map { ($0.name, $0.count - $1.count) }
        guard !taken.isEmpty else { return }
        var fields: Logger.Metadata = ["memory_bytes": "\(budget)"]
        for (name, count) in taken { fields[name] = "\(count)" }
        log.warning("memory was short, and these steps were taken to free some: raise --memory if this recurs", metadata: fields)
        memory = (status, now + Self.pause)
    }

    private static func size(_ bytes: Int) -> String { bytes < 1 << 20 ? "\(bytes) bytes" : "\(bytes >> 20) MiB" }
}
