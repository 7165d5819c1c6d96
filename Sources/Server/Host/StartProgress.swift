import Health
import Logging
import Synchronization

/// What a starting member is doing, for its log, its probes and its service manager. Any thread may use it.
public final class StartProgress: Sendable {
    public struct Phase: Sendable, Equatable, CustomStringConvertible {
        /// Completes "this member is …".
        public let name: String
        /// It depends on other members, and may last for ever.
        public var isWaiting = false
        /// Nil if the work is not measured.
        public var bytes: Int?
        var total: Int?
        /// See `Start.obstacle`.
        public internal(set) var obstacle: String?
        public internal(set) var isHeld = false
        var found = Diagnosis()

        /// For probes and refused calls.
        public var reason: String { reason(obstacle) }

        /// `reason` as fields.
        public var diagnosis: Diagnosis {
            var diagnosis = found
            if diagnosis.cause == .none { diagnosis.cause = .starting }
            diagnosis.explanation = reason(found.explanation.isEmpty ? nil : found.explanation)
            return diagnosis
        }

        private func reason(_ obstacle: String?) -> String {
            (isHeld ? [obstacle] : ["this member is \(name)", obstacle]).compactMap(\.self).joined(separator: ": ")
        }

        public var description: String { bytes.map { ProgressLog.text(name, bytes: $0, of: total) } ?? name }
    }

    private let current = Mutex(Phase(name: "starting"))
    private let lines: Mutex<ProgressLog>

    package init(log: Logger) { lines = Mutex(ProgressLog(log)) }

    public var phase: Phase { current.withLock { $0 } }

    package func enter(_ name: String, bytes: Int? = nil, of total: Int? = nil) {
        current.withLock { $0 = Phase(name: name, bytes: bytes, total: total) }
    }

    package func wait(for what: String) {
        let next = Phase(name: "waiting for \(what)", isWaiting: true)
        current.withLock { if $0.name != next.name { $0 = next } }
    }

    /// It holds until the phase changes. `detail`: what a repair is waiting for.
    package func explain(_ diagnosis: Diagnosis, detail: String?, isHeld: Bool) {
        let obstacles = [detail, diagnosis.obstacle].compactMap(\.self)
        current.withLock {
            $0.obstacle = obstacles.isEmpty ? nil : obstacles.joined(separator: ": ")
            $0.found = diagnosis
            $0.found.explanation = [detail ?? "", diagnosis.explanation].filter { !$0.isEmpty }.joined(separator: ": ")
            $0.isHeld = isHeld
        }
    }

    /// For a timer, so that a stalled start is logged too. A wait logs its own reasons.
    public func logIfDue() {
        let phase = phase
        if !phase.isWaiting { lines.withLock { $0.note(phase.description) } }
    }
}
