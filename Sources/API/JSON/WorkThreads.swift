import Base
import EventLoop
import FoundationEssentials
import Keyspace
import NIOPosix
import Server
import Synchronization

/// Threads on which requests are read and answers written. JSON of some megabytes takes seconds of a processor, and Swift's own
/// threads are as few as there are processors: on those, probes would wait for it.
///
/// Each class of sizes has its own threads, so a job waits only for jobs of about its own size. Within a class, hosts take turns.
final class WorkThreads: Sendable {
    /// Whom the current task works for.
    struct Client: Sendable {
        var host: Substring = ""
        /// A host's streams take their turns apart from its requests: one change may bring hundreds of events.
        var isStream = false
        /// Whether nobody would read an answer.
        var isGone: @Sendable () -> Bool = { false }
    }

    private struct Lane: Hashable {
        var host: Substring
        var isStream: Bool
    }

    @TaskLocal private static var current: Executor?

    private static let short = WorkThreads(threads: 2)
    private static let medium = WorkThreads.inBackground()
    private static let long = WorkThreads.inBackground()
    private static let longest = WorkThreads.inBackground()

    /// The weight of the results that wait to be encoded, and its limit. A result beyond it gets 429.
    private static let waiting = Shares()
    static let mostWaiting = Atomic(GatewayLimits().resultWeightHeld)
    private static let shortWeight = 32 << 10

    private let pool: NIOThreadPool
    private let jobs = Mutex(RoundRobin<Lane, (job: UnownedJob, executor: Executor)>())

    private init(threads: Int) {
        pool = NIOThreadPool(numberOfThreads: threads)
        pool.start()
    }

    /// One thread that yields the processor to the member's loop: heartbeats matter more than a long answer.
    private static func inBackground() -> WorkThreads {
        let threads = WorkThreads(threads: 1)
        threads.pool.submit { _ in ThreadUrgency.background.adopt() }
        return threads
    }

    /// Runs `body` on the threads that suit its weight: bytes of JSON, or as many as take the same time (`Value.weight`). Nil when it had
    /// to wait among long jobs and its client has gone meanwhile. The client is the current one, unless another is given.
    static func run<Made: Sendable>(weight: Int, for client: Client? = nil, _ body: () async throws -> Made) async rethrows -> Made? {
        let threads =
            switch weight {
            case ..<shortWeight: short
            case ..<(256 << 10): medium
            case ..<(2 << 20): long
            default: longest
            }
        if client == nil, current?.threads === threads { return try await body() }
        let executor = Executor(threads, client ?? current?.client ?? Client())
        return try await $current.withValue(executor) {
            try await withTaskExecutorPreference(executor) { threads !== short && executor.isAbandoned ? nil : try await body() }
        }
    }

    /// Counts a result until it is encoded: it may be the last holder of its values. Nil when too much waits. Short ones always have room.
    static func room(for weight: Int) -> Shares.Place? {
        guard weight >= shortWeight else { return waiting.take(0, of: [:]) }
        let most = mostWaiting.load(ordering: .relaxed)
        return waiting.take(weight, of: ["all": most, "host \(current?.client.host ?? "")": most / 3 * 2])
    }

    /// Parses a body on the threads that suit it. Only the parsing runs there: each step of a request would wait for a long job again.
    static func read<Parsed: Sendable>(_ body: Data, _ parse: () throws -> Parsed) async throws -> Parsed {
        guard let parsed = try await run(weight: body.count, parse) else { throw BadRequest.clientHasGone }
        return parsed
    }

    private final class Executor: TaskExecutor {
        let threads: WorkThreads
        let client: Client
        private let wasGone = Atomic(false)

        init(_ threads: WorkThreads, _ client: Client) { (self.threads, self.client) = (threads, client) }

        var lane: Lane { Lane(host: client.host, isStream: client.isStream) }

        /// Stays true once the client was seen to be gone.
        var isAbandoned: Bool { wasGone.logicalOr(client.isGone(), ordering: .relaxed).newValue }

        func enqueue(_ job: consuming ExecutorJob) {
            if threads === long || threads === longest { threads.dismissAbandoned(of: lane) }
            threads.submit(UnownedJob(job), of: self)
        }
    }

    private func submit(_ job: UnownedJob, of executor: Executor) {
        jobs.withLock { $0.append((job, executor), to: executor.lane) }
        pool.submit { [self] _ in
            guard let (job, executor) = jobs.withLock({ $0.popFirst() }) else { return }
            withExtendedLifetime(executor) { job.runSynchronously(on: executor.asUnownedTaskExecutor()) }
        }
    }

    /// Lets abandoned jobs end on the short threads. Here they would hold their request places until the running job is done, and a
    /// page can abort hundreds of requests in that time.
    private func dismissAbandoned(of lane: Lane) {
        for (job, executor) in jobs.withLock({ $0.remove(from: lane, where: \.executor.isAbandoned) }) {
            Self.short.submit(job, of: executor)
        }
    }
}

extension WorkThreads {
    /// The weight of one string in an array, and of one object with a few members, beside their bytes.
    static let stringWeight = 16
    static let objectWeight = 128
}

extension Value {
    /// The time that it takes to encode, in bytes of plain text that take as long.
    var weight: Int { if case .list(let items) = self { size + items.count * WorkThreads.stringWeight } else { size } }
}

extension OperationResult {
    var weight: Int {
        switch self {
        case .pong, .set, .length, .appended, .range, .rangeDeleted, .put: WorkThreads.objectWeight
        case .value(let value, _, _, _, _), .deleted(let value): WorkThreads.objectWeight + (value?.weight ?? 0)
        case .keys(let keys): keys.reduce(0) { $0 + $1.count + WorkThreads.stringWeight }
        case .transaction(let results, _): results.reduce(0) { $0 + $1.weight }
        }
    }
}
