import Base
import EventLoop
import GRPC

/// Compacts as kube-apiserver does: at each interval, up to the revision of the interval before. Compaction affects the whole store, so
/// by default it runs only while nobody else has data there.
@BenchActor
final class HistoryCompactor {
    private let settings: KubernetesSettings
    private let client: StorageClient
    private let log: BenchLog
    /// Nil while compaction is off.
    private(set) var interval: Interval?

    init(_ settings: KubernetesSettings, client: StorageClient, log: BenchLog) {
        (self.settings, self.client, self.log) = (settings, client, log)
    }

    /// Call it before the first write.
    func prepare() async throws {
        switch settings.compaction {
        case .never: break
        case .every(let chosen): interval = chosen
        case .ifAlone:
            interval = .milliseconds(min(max(settings.duration.milliseconds / 4, 1000), 10_000))
            guard try await mayCompact(), client.latest.revision > 1 else { return }
            if try await !client.isCompacted(client.latest.revision - 1) { turnOff("the store holds the history of other keys") }
        }
    }

    func run(until isOver: @BenchActor () -> Bool) async throws {
        while let interval {
            let revision = client.latest.revision
            await BenchActor.sleep(until: Loop.now + interval, or: isOver)
            guard !isOver(), try await mayCompact() else { return }
            let start = Loop.now
            try await compact(revision)
            log.record(.compact, since: start)
        }
    }

    /// Frees the space of the deleted keys, which also lets the next run compact.
    func finish() async throws {
        if try await mayCompact() { try await compact(client.latest.revision) }
    }

    private func compact(_ revision: UInt64) async throws {
        do { try await client.send(.compact(revision)) } catch EtcdStatus.compacted {}
    }

    private func mayCompact() async throws -> Bool {
        guard interval != nil, settings.compaction == .ifAlone else { return interval != nil }
        let prefix = Bytes(utf8: settings.prefix)
        do {
            let before = try await client.read(.count(from: [0], before: prefix)).count
            let after = try await client.read(.count(from: StorageRequest.end(of: prefix), before: [0])).count
            if before > 0 || after > 0 { turnOff("the store holds other keys") }
        } catch let status as Status where status.code == .permissionDenied {
            turnOff("the store may hold other users' keys")
        }
        return interval != nil
    }

    private func turnOff(_ reason: String) {
        interval = nil
        log.note(
            "not compacting, because \(reason). The run's history counts toward the store's quota and retention limits. "
                + "To discard the history of all keys, pass --compact-every 10s")
    }
}
