#if NIO
import NIOCore
import SwiftwaterProtobuf
import Synchronization

/// The jobs of one worker, as they pass from its Takes through its handlers to its Finishes.
///
/// The waits ignore cancellation, because every claim has to pass through to the end. ``abort(with:)`` hastens that.
final class Claims: Sendable {
    typealias Ended = (claim: Claim, result: ProtoJobResult)

    private struct State {
        /// A repeated Take may return more jobs than there are free slots.
        var backlog = CircularBuffer<Claim>()
        var running: [ObjectIdentifier: Claim] = [:]
        var ended: [Ended] = []
        var isStopping = false
        var mayAddMore = true
        var failure: (any Error)?
        /// The grant or Take that is under way.
        var call: Task<Void, Never>?
        var waiters = Waiters()

        var held: Int { backlog.count + running.count }

        func mayTake(under kept: KeptLease?) -> Bool { !isStopping && kept?.isLost != true }
    }

    private let slots: Int
    private let state = Mutex(State())

    init(slots: Int) { self.slots = slots }

    var isStopping: Bool { state.withLock { $0.isStopping } }
    var isIdle: Bool { state.withLock { $0.held == 0 } }
    var isAborted: Bool { state.withLock { $0.failure != nil } }

    /// Throws the error that has ended the worker.
    func check() throws { if let failure = state.withLock({ $0.failure }) { throw failure } }

    /// Ends the Takes, and lets the handlers go on.
    func stop() {
        let call = update { state in
            state.isStopping = true
            return state.call
        }
        call?.cancel()
    }

    /// Also cancels the handlers.
    func abort(with error: any Error) {
        let running = state.withLock { state in
            state.failure = state.failure ?? error
            return state.running.values
        }
        stop()
        for claim in running { claim.interrupt(with: error) }
    }

    /// Cancels the work under a lease when that is lost, and all work when the client stops.
    func supervise(_ kept: KeptLease) {
        kept.onInterruption { [self] error in
            guard error.code == .lost else { return abort(with: error) }
            let (running, call) = update { ($0.running.values, $0.call) }
            call?.cancel()
            for claim in running where claim.kept === kept { claim.interrupt(with: error) }
        }
    }

    /// Makes a call that a stop or a lost lease cancels.
    func interruptibly<Success: Sendable>(
        under kept: KeptLease?, _ call: @escaping @Sendable () async throws -> Success
    ) async throws -> Success {
        let result = Promise<Success>()
        try state.withLock { state in
            guard state.mayTake(under: kept) else { throw CancellationError() }
            state.call = spawn { result.resolve(await outcome(of: call)) }
        }
        return try await result.valueDespiteCancellation()
    }

    /// Returns 0 once the worker stops or the lease is lost.
    func freeSlots(under kept: KeptLease?) async -> Int {
        await wait { state in
            guard state.mayTake(under: kept) else { return 0 }
            return state.held < slots ? slots - state.held : nil
        }
    }

    func add(_ claims: [Claim]) { update { $0.backlog.append(contentsOf: claims) } }

    func finishAdding() { update { $0.mayAddMore = false } }

    /// Waits for a job and a slot. Returns nil after the last job.
    func nextToRun() async -> Claim? {
        await wait { state -> Claim?? in
            guard !state.backlog.isEmpty else { return state.mayAddMore ? .none : .some(nil) }
            guard state.running.count < slots else { return .none }
            let claim = state.backlog.removeFirst()
            state.running[ObjectIdentifier(claim)] = claim
            return claim
        }
    }

    func end(_ claim: Claim, error: String?) {
        let result = claim.isCommitted ? nil : claim.result(error: error)
        update { state in
            state.running[ObjectIdentifier(claim)] = nil
            if let result { state.ended.append((claim, result)) }
        }
    }

    /// Waits for the jobs of the next Finish. Returns none after the last job.
    func nextToFinish() async -> [Ended] {
        await wait { state in
            guard !state.ended.isEmpty else { return state.mayAddMore || state.held > 0 ? nil : [] }
            let batch = Array(state.ended.prefix(QueueCalls.mostClaims))
            state.ended.removeFirst(batch.count)
            return batch
        }
    }

    @discardableResult
    private func update<Success: Sendable>(_ change: (inout State) -> Success) -> Success {
        let (result, waiters) = state.withLock { (change(&$0), $0.waiters.takeAll()) }
        waiters.wake()
        return result
    }

    private func wait<Success: Sendable>(for ready: (inout State) -> Success?) async -> Success {
        while true {
            let (result, change): (Success?, Promise<Void>?) = state.withLock { state in
                guard let result = ready(&state) else { return (nil, state.waiters.add()) }
                return (result, nil)
            }
            if let result { return result }
            try? await change?.valueDespiteCancellation()
        }
    }
}
#endif
