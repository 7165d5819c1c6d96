import Base
import EventLoop

/// Chooses the operations of the timed phase, and paces them.
@BenchActor
final class KubernetesLoad {
    private let settings: KubernetesSettings
    private let pods: ResourceStore
    private let leases: ResourceStore
    private let events: EventStore
    private let log: BenchLog
    private var random: SplitMix64
    private var scheduled = 0
    private var started = 0
    private var deletedPods: [Int] = []
    private var end = Instant.never

    private static let operationsPerList = 2000
    /// The load waits while a watcher lags by this many events, which bounds the model.
    private static let maxWatchBacklog = 100_000
    /// libuv's timers fire up to this late. That delay is not the store's.
    private static let timerSlack = Interval.milliseconds(2)

    init(_ settings: KubernetesSettings, pods: ResourceStore, leases: ResourceStore, events: EventStore, log: BenchLog) {
        (self.settings, self.pods, self.leases, self.events, self.log) = (settings, pods, leases, events, log)
        random = SplitMix64(seed: settings.common.seed)
    }

    var isOver: Bool { Loop.now >= end }
    var seconds: Double { Double((min(end, Loop.now) - log.loadStart).nanoseconds) / 1e9 }
    /// Operations that were due at the fixed rate, but never started.
    var unsent: Int { settings.rate.map { max(0, Int($0 * seconds) - started) } ?? 0 }

    func stop() { end = min(end, Loop.now) }

    func run() async throws {
        log.loadStart = Loop.now
        end = min(end, log.loadStart + settings.duration)
        try await BenchActor.forEach(below: settings.workers, width: settings.workers) { [self] _ in
            defer { stop() }
            while let start = await nextStart() { try await operate(since: start) }
        }
    }

    /// The instant from which the next operation's latency counts; nil at the end of the load.
    private func nextStart() async -> Instant? {
        if isWatchLagging { await BenchActor.sleep(until: end) { isOver || !isWatchLagging } }
        let now = Loop.now
        guard now < end else { return nil }
        guard let rate = settings.rate else { return now }
        let due = log.loadStart + Interval(nanoseconds: UInt64(Double(scheduled) / rate * 1e9))
        scheduled += 1
        guard due > now else { return due }
        await BenchActor.sleep(until: min(due, end)) { isOver }
        return due < end ? min(Loop.now, due + Self.timerSlack) : nil
    }

    private var isWatchLagging: Bool {
        func lags(_ store: ResourceStore) -> Bool { store.model.watches.contains { $0.backlog > Self.maxWatchBacklog } }
        return lags(pods) || lags(leases)
    }

    private func operate(since start: Instant) async throws {
        started += 1
        // The offsets give a short run a list and a count too. A count's cost grows with the pods, so its frequency shrinks.
        if started % Self.operationsPerList == 100 {
            _ = try await pods.list(namespace: Int(random.next(below: UInt64(pods.model.namespaces))), since: start)
        } else if started % max(Self.operationsPerList, settings.pods / 5) == 200 {
            try await pods.count(since: start)
        } else {
            log.record(try await operateOnObject(), since: start)
        }
    }

    /// Falls back to an event when it finds no idle object.
    private func operateOnObject() async throws -> BenchLog.Kind {
        let percentile = random.next(below: 100)
        let store = percentile < 35 ? leases : pods
        guard percentile < 90, let number = store.model.idleObject(&random) else {
            try await events.create()
            return .event
        }
        switch percentile {
        case 70..<85:
            try await pods.get(number)
            return .get
        case 85:
            try await pods.conflict(number)
            return .conflict
        case 86... where deletedPods.count > min(settings.pods / 100, 10):
            try await pods.write(deletedPods.removeFirst())
            return .podCreate
        case 86... where !pods.model.states[number].mustStay && pods.model.count > settings.pods / 2 + 1:
            try await pods.write(number, isDeletion: true)
            if !pods.model.states[number].exists { deletedPods.append(number) }
            return .podDelete
        default:
            try await store.write(number)
            return percentile < 35 ? .leaseUpdate : .podUpdate
        }
    }
}
