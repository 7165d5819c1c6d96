#if NIO
import SwiftwaterProtobuf
import Synchronization

/// Numbers the writes of one session.
final class Session: Sendable {
    private struct Window {
        var next: UInt64 = 1
        /// Invariant: every lower sequence was answered or given up.
        var oldest: UInt64 = 1
        /// The sequences above `oldest` that have ended.
        var ended: Set<UInt64> = []
    }

    private let id: UInt64
    private let window = Mutex(Window())
    /// Limits `next - oldest`: the cluster remembers only the newest 256 sequences. It stays well below that, so that a burst
    /// waits here and not in the connection, where attempts time out.
    private let room = Permits(64)

    init(id: UInt64) { self.id = id }

    func begin(until deadline: Instant) async throws -> ProtoRequestId {
        try await room.acquire(until: deadline)
        return window.withLock { window in
            defer { window.next += 1 }
            return .with {
                $0.sessionID = id
                $0.sequence = window.next
                $0.lowestAwaited = window.oldest
            }
        }
    }

    func end(_ request: ProtoRequestId) {
        let freed = window.withLock { window in
            let before = window.oldest
            window.ended.insert(request.sequence)
            while window.ended.remove(window.oldest) != nil { window.oldest += 1 }
            return window.oldest - before
        }
        for _ in 0..<freed { room.release() }
    }
}
#endif
