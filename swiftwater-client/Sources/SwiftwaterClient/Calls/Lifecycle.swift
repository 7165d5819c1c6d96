#if NIO
import Synchronization

/// Whether a client runs, and the work that it finishes before it stops.
final class Lifecycle: Sendable {
    private enum Phase { case new, running, stopping, stopped }

    /// Services start concurrently, so a call may come a moment before `run()`.
    private static let startTimeout = Duration.seconds(1)
    private static let writeTimeout = Duration.seconds(2)
    private static let leaseTimeout = Duration.seconds(5)

    let pendingWrites = Atomic(0)
    private let state = Mutex<(phase: Phase, leases: [ObjectIdentifier: KeptLease])>((.new, [:]))

    var hasStopped: Bool { state.withLock { $0.phase == .stopped } }

    func start() throws {
        try state.withLock { state in
            guard state.phase == .new else { throw SwiftwaterError(.failedPrecondition, "run() was called twice") }
            state.phase = .running
        }
    }

    /// Throws unless a call may be sent.
    func check() throws {
        try Block.checkCancellation()
        if hasStopped { throw SwiftwaterError.stopped }
    }

    var isNew: Bool { state.withLock { $0.phase == .new } }

    func waitForStart() async throws {
        let deadline = Instant.now + Self.startTimeout
        while isNew {
            guard .now < deadline else {
                var error = SwiftwaterError(.unavailable, "the client is not running: call run(), or use withClient")
                error.isPermanent = true
                throw error
            }
            // Unlike `pause`, this lets a task that is about to call `run()` have the thread first.
            try await Task.sleep(for: .milliseconds(2))
        }
    }

    func add(_ lease: KeptLease) throws {
        try state.withLock { state in
            guard state.phase == .new || state.phase == .running else { throw SwiftwaterError.stopped }
            state.leases[ObjectIdentifier(lease)] = lease
        }
    }

    func remove(_ lease: KeptLease) { state.withLock { $0.leases[ObjectIdentifier(lease)] = nil } }

    /// Interrupts the holders of leases, and waits for their revocations and for pending writes.
    func stop() async {
        let began = Instant.now
        let leases = state.withLock { state in
            state.phase = .stopping
            return Array(state.leases.values)
        }
        for lease in leases { lease.interrupt(with: .stopped) }
        while true {
            let awaitsWrites = pendingWrites.load(ordering: .relaxed) > 0 && .now < began + Self.writeTimeout
            let awaitsLeases = state.withLock { !$0.leases.isEmpty } && .now < began + Self.leaseTimeout
            guard awaitsWrites || awaitsLeases else { break }
            try? await pause(until: .now + .milliseconds(4))
        }
        state.withLock { $0.phase = .stopped }
    }
}
#endif
