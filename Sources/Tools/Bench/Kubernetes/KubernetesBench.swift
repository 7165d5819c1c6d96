import Base
import CLI
import Console
import EventLoop
import GRPC
import Glibc

/// `swiftwater bench --workload kubernetes`: preload, load, verify, clean up.
@BenchActor
final class KubernetesBench {
    private let settings: KubernetesSettings
    private let log = BenchLog(write: writeErrors)
    private let client: StorageClient
    private let pods: ResourceStore
    private let leases: ResourceStore
    private let events: EventStore
    private let load: KubernetesLoad
    private let compactor: HistoryCompactor
    private var report: KubernetesReport
    private var interruptedAt: Instant?

    init(_ settings: KubernetesSettings) {
        self.settings = settings
        client = StorageClient(settings, log: log)
        let root = settings.prefix + "registry/"
        let pod = ObjectFactory(folder: root + "pods/", name: "web-7c9f8d6b54", sizes: settings.podSizes, isEncrypted: settings.isEncrypted)
        let lease = ObjectFactory(folder: root + "leases/", name: "worker-node", sizes: 512...512, isEncrypted: settings.isEncrypted)
        let event = ObjectFactory(folder: root + "events/", name: "web-7c9f8d6b54.17f3a9", sizes: 512...1024)
        pods = ResourceStore(model: ResourceModel(pod, capacity: settings.pods), client: client, log: log)
        leases = ResourceStore(model: ResourceModel(lease, capacity: settings.nodes), client: client, log: log)
        events = EventStore(event, client: client, log: log)
        load = KubernetesLoad(settings, pods: pods, leases: leases, events: events, log: log)
        compactor = HistoryCompactor(settings, client: client, log: log)
        report = KubernetesReport(settings: settings, log: log)
    }

    func run(_ format: OutputFormat) async -> Printed {
        raiseOpenFileLimit()
        defer { client.close() }
        do { try await prepare() } catch { return Self.failure(error).printed }
        let interrupts = Interrupts([SIGINT, SIGTERM]) { _ in Task { await self.interrupt() } }
        defer { interrupts.end() }
        let quota = start { [self] in
            try await QuotaGuard(settings: settings.common).run(while: { compactor.interval == nil }, until: { load.isOver })
        }
        await start { [self] in
            try await preload()
            if report.failure == nil { try await loadAndVerify() }
        }.value
        await quota.value
        var isClean = false
        if !settings.keeps {
            await start { [self] in
                try await cleanUp()
                isClean = true
            }.value
        }
        if !isClean { log.note("the run's keys remain under \(Bytes(utf8: settings.prefix))") }
        writeErrors("phase: done\n")
        return report.printed(format)
    }

    private func prepare() async throws {
        try await client.connect()
        let prefix = Bytes(utf8: settings.prefix)
        guard try await client.read(.count(prefix)).count == 0 else {
            throw ToolError("the prefix \(prefix) already holds keys", hint: "choose another --prefix, or delete them")
        }
        try await compactor.prepare()
    }

    private func preload() async throws {
        let (began, total) = (Loop.now, settings.pods + settings.nodes)
        defer {
            report.preload = (objectCount, log.bytesPut, Self.seconds(since: began))
            log.bytesPut = 0
        }
        try await log.phase("preload") { [self] in
            "\(objectCount.grouped) of \(total.grouped) keys, \(ProgressBar.size(UInt64(log.bytesPut)))"
        } _: {
            for store in [leases, pods] { try await store.preload { [load] in load.isOver } }
        }
    }

    private func loadAndVerify() async throws {
        let watchers = (0..<settings.watchers).flatMap { channel in
            [pods, leases].map { ResourceWatcher($0, channel: channel, patience: max(settings.common.timeout, .seconds(5))) }
        }
        defer { for watcher in watchers { watcher.stop() } }
        for watcher in watchers { _ = start { try await watcher.run() } }
        try await measure()
        let began = Loop.now
        try await log.phase("verify") { [log] in
            "\(log.checks.keys.grouped) keys read back"
        } _: {
            try await events.readBack()
            try await BenchActor.forEach(below: watchers.count, width: watchers.count) { try await watchers[$0].drain() }
            for store in [leases, pods] { try await store.readBack() }
        }
        report.verifySeconds = Self.seconds(since: began)
    }

    private func measure() async throws {
        let monitors = settings.common.endpoints.map { MemberMonitor($0, settings: settings.common) }
        try await BenchActor.forEach(below: monitors.count, width: monitors.count) { await monitors[$0].sample() }
        let (term, ownTime) = (client.latest.term, threadTime())
        let isOver = { @BenchActor [load] in load.isOver }
        let background =
            monitors.map { monitor in start { await monitor.run(until: isOver) } }
            + [start { [compactor] in try await compactor.run(until: isOver) }]
        var last = (requests: 0, at: Loop.now)
        defer {
            (report.seconds, report.unsent, report.compactionInterval) = (load.seconds, load.unsent, compactor.interval)
            (report.members, report.termChanges) = (monitors.map(\.usage), client.latest.term - term)
            report.generatorSeconds = Double((threadTime() - ownTime).nanoseconds) / 1e9
        }
        try await log.phase("load") { [self] in
            let rate = Int(Double(log.requests - last.requests) / max(Self.seconds(since: last.at), 0.001))
            last = (log.requests, Loop.now)
            return "\(Int(load.seconds.rounded())) of \(Int(settings.common.seconds)) s, \(rate.grouped) ops/s"
        } _: {
            try await load.run()
            for task in background { await task.value }
            try await BenchActor.forEach(below: monitors.count, width: monitors.count) { await monitors[$0].sample() }
        }
    }

    /// Deletes by namespace, because one deletion of millions of keys would stall the store.
    private func cleanUp() async throws {
        var done = 0
        try await log.phase("cleanup") { [self] in
            "\(done.grouped) of \((pods.model.namespaces + leases.model.namespaces).grouped) namespaces"
        } _: {
            try await events.revokeLeases()
            for store in [leases, pods] {
                for namespace in 0..<store.model.namespaces {
                    try await client.send(.delete(store.factory.folder(ofNamespace: namespace)))
                    done += 1
                }
            }
            try await compactor.finish()
        }
    }

    /// A failure of `work` ends the load, and appears in the report.
    private func start(_ work: @escaping @BenchActor () async throws -> Void) -> Task<Void, Never> {
        Task {
            do { try await work() } catch {
                report.failure = report.failure ?? Self.failure(error)
                load.stop()
            }
        }
    }

    private func interrupt() {
        if let interruptedAt {
            // A wrapper such as timeout(1) signals both the process and its group.
            if Loop.now - interruptedAt > .milliseconds(200) { client.abort(ToolError("interrupted", code: .noAnswer)) }
            return
        }
        interruptedAt = Loop.now
        log.note("finishing the run; interrupt again to abort")
        load.stop()
    }

    private var objectCount: Int { pods.model.count + leases.model.count }

    private static func seconds(since start: Instant) -> Double { Double((Loop.now - start).nanoseconds) / 1e9 }

    private static func failure(_ error: any Error) -> ToolError {
        let hint = EtcdStatus.noSpace ~= error ? "lower --keys, --value-size or --compact-every, or raise the store's quota" : nil
        return error as? ToolError ?? ToolError("the cluster refused a request: \(error)", hint: hint)
    }
}

extension Int {
    /// 1,234,567
    var grouped: String { Console.grouped(UInt64(self)) }
}
