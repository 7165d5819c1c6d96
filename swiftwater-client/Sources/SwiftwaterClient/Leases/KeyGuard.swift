#if NIO
import SwiftwaterProtobuf
import Synchronization

/// Watches the key of a lock or a registration, and reports its deletion as the loss of its lease.
final class KeyGuard: Sendable {
    /// A lock that is held for a moment needs no watch: its release checks the key.
    private static let delay = Duration.milliseconds(75)

    private let state = Mutex<(alarm: Alarm?, task: Task<Void, Never>?, isStopped: Bool)>((nil, nil, false))

    /// The key existed at `revision`.
    init(_ key: Key, at revision: Revision, in cluster: ClusterID, under kept: KeptLease) {
        let alarm = Alarm(at: .now + Self.delay) {
            self.state.withLock { state in
                guard !state.isStopped else { return }
                state.task = spawn { await Self.watch(key, from: WatchPosition(after: revision, in: cluster), under: kept) }
            }
        }
        state.withLock { $0.alarm = alarm }
    }

    func stop() {
        let (alarm, task, _) = state.withLock { exchange(&$0, with: (nil, nil, true)) }
        alarm?.cancel()
        task?.cancel()
    }

    static func loss(of key: Key) -> SwiftwaterError { SwiftwaterError(.lost, "the key \(key) was deleted") }

    private static func watch(_ key: Key, from start: WatchPosition, under kept: KeptLease) async {
        let transport = kept.transport
        var position: WatchPosition? = start
        do {
            // The lease decides how long an outage may last.
            try await persisting(through: [.unavailable, .resourceExhausted, .unauthenticated, .outOfRange]) {
                // After compaction, only the key itself shows whether it is still there.
                let next = if let known = position.take() { known } else { try await confirm(key, under: kept) }
                try await transport.watch(.key(key), from: next) { changes, _ in
                    if changes.contains(where: { $0.type == .delete }) { kept.interrupt(with: loss(of: key)) }
                }
            }
        } catch let error as SwiftwaterError where error.code != .stopped {
            kept.interrupt(with: error.code == .lost ? error : SwiftwaterError(.lost, "cannot watch the key \(key) (\(error))"))
        } catch {
            // The holder has ended, or the client has stopped.
        }
    }

    private static func confirm(_ key: Key, under kept: KeptLease) async throws -> WatchPosition {
        let exists = Atomic(false)
        let request = ProtoRangeRequest(.key(key)) { $0.keysOnly = true }
        let read = try await kept.transport.scan(request, kept.transport.retry(within: kept.transport.options.timeout)) { page in
            if page.first?.lease == kept.lease.id { exists.store(true, ordering: .relaxed) }
        }
        guard exists.load(ordering: .relaxed) else { throw loss(of: key) }
        return WatchPosition(after: read.revision, in: read.cluster)
    }
}
#endif
