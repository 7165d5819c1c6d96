import Base
import EventLoop
import GRPC

/// Watches a resource as kube-apiserver's cache does: it resumes on another member after a failure, and lists again after a compaction.
@BenchActor
final class ResourceWatcher {
    private enum Ending {
        case lost(String)
        case compacted
        /// etcd omits a previous value that was compacted.
        case lacksPrevious(ChangesResponse.Event)
    }

    private let store: ResourceStore
    private let model: WatchModel
    private let patience: Interval
    private var channel: Int
    private var stream: ClientStream?
    private var isStopped = false

    /// Leaves a member that sends no due event for `patience`.
    init(_ store: ResourceStore, channel: Int, patience: Interval) {
        (self.store, self.channel, self.patience) = (store, channel, patience)
        model = store.model.addWatch(after: store.client.latest.revision, log: store.log)
    }

    func run() async throws {
        defer { isStopped = true }
        while !isStopped {
            let ending = await follow()
            if isStopped { return }
            switch ending {
            case .lost(let reason):
                store.log.record(error: "watch: \(reason)")
                channel += 1
                await BenchActor.sleep(until: Loop.now + .milliseconds(100))
                try await waitForCluster()
                store.log.checks.watchResumes += 1
            case .compacted:
                try await relist()
            case .lacksPrevious(let event):
                if try await store.client.isCompacted(event.object.revision - 1) { try await relist() } else { model.observe(event) }
            }
        }
    }

    /// Waits for the remaining events, and reports those that a working cluster does not deliver.
    func drain() async throws {
        var idleRounds = 0
        while model.isBehind, !isStopped, idleRounds < 6 {
            let position = model.position
            await BenchActor.sleep(until: Loop.now + patience) { isStopped || !model.isBehind }
            try await waitForCluster()
            idleRounds = model.position == position ? idleRounds + 1 : 0
        }
        if !isStopped { model.finish() }
    }

    func stop() {
        isStopped = true
        stream?.cancel()
    }

    /// Also renews an expired token.
    private func waitForCluster() async throws { _ = try await store.client.read(.get(store.factory.folder)) }

    /// Lists one namespace only: all of a large resource would swamp the run.
    private func relist() async throws {
        model.skip(through: try await store.relist(namespace: 0).revision)
        store.log.checks.relists += 1
    }

    private func follow() async -> Ending {
        let request = StorageRequest.watch(store.factory.folder, from: model.position + 1)
        var metadata = Metadata()
        metadata.add("hasleader", "true")
        let stream = store.client.channel(preferring: channel).stream(request.path, metadata: metadata)
        self.stream = stream
        var stalledAt: UInt64?
        let timer = Timer(BenchActor.loop) { [model] in
            if stalledAt == model.position { stream.cancel(with: Status(.deadlineExceeded, "events are overdue")) }
            stalledAt = model.isBehind ? model.position : nil
        }
        defer { timer.close() }
        timer.start(after: patience, repeating: patience)
        return await withUnsafeContinuation { continuation in
            var ending: Ending?
            stream.onMessage = { [unowned self] span in
                ending = ending ?? receive(Bytes(copying: span))
                if ending != nil { self.stream?.cancel() }
            }
            stream.onEnd = { status, _ in continuation.resume(returning: ending ?? .lost(status.description)) }
            stream.send(request.message)
        }
    }

    private func receive(_ message: Bytes) -> Ending? {
        guard let response = try? ChangesResponse(decoding: message) else { return .lost("malformed response") }
        for event in response.events {
            let needsPrevious = event.isDeletion || event.object.version > 1
            if needsPrevious, event.previous == nil, event.object.revision > model.position { return .lacksPrevious(event) }
            model.observe(event)
        }
        return response.isCompacted ? .compacted : response.isCancelled ? .lost(response.reason.description) : nil
    }
}
