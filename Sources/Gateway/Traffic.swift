import Server
import Synchronization

/// What passes through the gateway: bounds it, and counts it.
final class Traffic: Sendable {
    /// Answers, by the first digit of their status.
    private let answers = Mutex([UInt64](repeating: 0, count: 6))
    private let shares = Shares()
    private let limits: GatewayLimits

    init(_ limits: GatewayLimits) { self.limits = limits }

    var answersByClass: [UInt64] { answers.withLock { $0 } }
    var requestsInFlight: Int { shares.count(limits.requests.name) }
    var unsentBytes: Int { shares.count(limits.answerBytesHeld.name) }

    func count(_ status: Int) { answers.withLock { $0[min(5, max(0, status / 100))] += 1 } }

    /// Nil when the share is full, or the host's part of it.
    func take(_ amount: Int = 1, of share: GatewayLimits.Share, for host: Substring) -> Shares.Place? {
        shares.take(amount, of: [share.name: share.all, "\(share.name) of \(host)": share.ofHost])
    }

    /// Room for an answer that waits to be sent; nil when others take it all. A short answer always has room.
    func room(for bytes: Int, to host: Substring) -> Shares.Place? {
        bytes < limits.longAnswerBytes ? shares.take(0, of: [:]) : take(bytes, of: limits.answerBytesHeld, for: host)
    }
}
