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
        /// When the last successful write began.
        var lastUse = Instant.now
    }

    /// The cluster ends a session after 30 minutes without a write. If the first attempt in an expired session got no response, the
    /// write's outcome would be unknown.
    private static let longestIdleTime = Duration.seconds(20 * 60)

    private let id: UInt64
    private let window = Mutex(Window())
    /// Limits `next - oldest`: the cluster remembers only the newest 256 sequences.
    private let room = Permits(128)

    init(id: UInt64) { self.id = id }

    func mayHaveExpired(at now: Instant) -> Bool { window.withLock { $0.lastUse } + Self.longestIdleTime < now }

    func noteUse(at instant: Instant) { window.withLock { $0.lastUse = instant } }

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
            if request.sequence == window.oldest { window.oldest += 1 } else { window.ended.insert(request.sequence) }
            while window.ended.remove(window.oldest) != nil { window.oldest += 1 }
            return window.oldest - before
        }
        for _ in 0..<freed { room.release() }
    }
}
#endif
