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

    func isBusy(_ host: Substring) -> Bool { shares.count(limits.requests.part(of: host)) > limits.requestsOfBusyHost }

    func count(_ status: Int) { answers.withLock { $0[min(5, max(0, status / 100))] += 1 } }

    /// Nil when the host's part of the share is full. A host leaves a fifth of what the others have left, so two cannot take it all either.
    func take(_ amount: Int = 1, of share: GatewayLimits.Share, for host: Substring) -> Shares.Place? {
        let part = share.part(of: host)
        let left = share.all - (shares.count(share.name) - shares.count(part))
        return shares.take(amount, of: [share.name: share.all, part: min(share.ofHost, left - left / 5)])
    }

    /// Room for an answer that waits to be sent; nil when others take it all. A short answer always has room.
    func room(for bytes: Int, to host: Substring) -> Shares.Place? {
        bytes < limits.longAnswerBytes ? shares.take(0, of: [:]) : take(bytes, of: limits.answerBytesHeld, for: host)
    }
}
