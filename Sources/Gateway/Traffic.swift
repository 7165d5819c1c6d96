import Synchronization

/// What passes through the gateway: bounds it, and counts it.
final class Traffic: Sendable {
    struct Counted: Sendable {
        var inFlight = 0
        /// Requests that wait for a lock or an election, or for the check of a password, by what they wait for.
        var waiting: [String: Int] = [:]
        var bodyBytes = 0
        var answerBytes = 0
        /// By the first digit of the status.
        var byClass = [UInt64](repeating: 0, count: 6)
    }

    private let state = Mutex(Counted())
    private let limits: GatewayLimits

    init(_ limits: GatewayLimits) { self.limits = limits }

    var counted: Counted { state.withLock { $0 } }

    /// False when as many as may be are being answered already.
    func begin() -> Bool { take(1, \.inFlight, limits.requests) }

    func end() { state.withLock { $0.inFlight -= 1 } }

    /// A request that waits for long counts in `queues` of its own, each with its
    /// limit: those who wait for a lock must not keep out the request that frees it.
    func enter(_ queues: [String: Int]) -> Bool {
        state.withLock { state in
            guard queues.allSatisfy({ state.waiting[$0.key, default: 0] < $0.value }) else { return false }
            for name in queues.keys { state.waiting[name, default: 0] += 1 }
            return true
        }
    }

    func leave(_ queues: [String: Int]) {
        state.withLock { state in
            for name in queues.keys { state.waiting[name] = state.waiting[name].flatMap { $0 > 1 ? $0 - 1 : nil } }
        }
    }

    func count(_ status: Int) { state.withLock { $0.byClass[min(5, max(0, status / 100))] += 1 } }

    /// Room for so many more bytes of bodies; false when there is none.
    func hold(_ bytes: Int) -> Bool { take(bytes, \.bodyBytes, limits.bodyBytesHeld) }

    func release(_ bytes: Int) { state.withLock { $0.bodyBytes -= bytes } }

    /// Room for an answer that waits to be sent; nil when others take it all. A short answer always has room.
    func room(for bytes: Int) -> AnswerRoom? {
        let counted = bytes < limits.longAnswerBytes ? 0 : bytes
        return take(counted, \.answerBytes, limits.answerBytesHeld) ? AnswerRoom(self, counted) : nil
    }

    /// Counts what is wanted, if that leaves no more than there may be.
    private func take(_ wanted: Int, _ count: WritableKeyPath<Counted, Int>, _ most: Int) -> Bool {
        state.withLock { state in
            guard state[keyPath: count] + wanted <= most else { return false }
            state[keyPath: count] += wanted
            return true
        }
    }

    fileprivate func giveBack(_ bytes: Int) { state.withLock { $0.answerBytes -= bytes } }
}

/// The room that one answer takes. It is given back when nobody holds it any more, however the answer ended.
final class AnswerRoom: Sendable {
    private let traffic: Traffic
    private let bytes: Int

    fileprivate init(_ traffic: Traffic, _ bytes: Int) {
        self.traffic = traffic
        self.bytes = bytes
    }

    deinit { traffic.giveBack(bytes) }
}
