#if NIO
import Synchronization

/// A value that one task fetches while the others wait: a session, a token, or a transaction's revision.
final class Cached<Content: Sendable>: Sendable {
    private let content = Mutex<Content?>(nil)
    private let turn = Permits(1)

    func value(until deadline: Instant, fetch: () async throws -> Content) async throws -> Content {
        if let known = content.withLock({ $0 }) { return known }
        try await turn.acquire(until: deadline)
        defer { turn.release() }
        if let known = content.withLock({ $0 }) { return known }
        let fresh = try await fetch()
        content.withLock { $0 = fresh }
        return fresh
    }

    /// Takes a test because another task may have replaced the stale value already.
    func discard(if isStale: (Content) -> Bool) {
        content.withLock { if let known = $0, isStale(known) { $0 = nil } }
    }
}
#endif
