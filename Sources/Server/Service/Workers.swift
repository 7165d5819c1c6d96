import Admission
import Base
import EventLoop
import Keyspace
import Node
import Replica

/// Runs work that is too long for the loop on libuv's pool, in the order that the scheduler decides.
final class Workers {
    /// Held until it is released.
    final class Slot {
        private let id: RequestID
        private let workers: Workers
        fileprivate var reservation: ScratchQueue.Ticket?

        fileprivate init(_ id: RequestID, of workers: Workers) { (self.id, self.workers) = (id, workers) }

        deinit {
            workers.engine.input.released.append(id)
            if let reservation { workers.scratch?.end(reservation) }
        }

        func run<Made: Sendable>(_ work: @escaping @Sendable () -> Made, then: @escaping (Made) -> Void) {
            let isUnderWay = workers.loop.work(work) { made in withExtendedLifetime(self) { then(made) } }
            if !isUnderWay { then(work()) }
        }
    }

    /// Set when the member starts to serve.
    var scratch: ScratchQueue?
    private let loop: Loop
    private let engine: Engine
    private let requests: Requests

    init(_ loop: Loop, _ engine: Engine, _ requests: Requests) { (self.loop, self.engine, self.requests) = (loop, engine, requests) }

    func take(_ worker: Worker, for call: Call, then: @escaping (Slot) -> Void) {
        requests.submitAsMember(.slot(worker), for: call) { [self] in
            if let slot = call.value(of: slot(in: $0)), !call.isClosed { then(slot) }
        }
    }

    /// For work that outlives the call that asked for it. The slot comes with a reservation of `scratchBytes`.
    func take(_ worker: Worker, for flow: Flow, scratchBytes: Int = 0, then: @escaping (Result<Slot, Failure>) -> Void) {
        func reserve(_ answer: Answer) {
            let result = slot(in: answer)
            guard scratchBytes > 0, let scratch, case .success(let slot) = result else { return then(result) }
            // The loop goes on receiving requests while the work runs.
            let bytes = scratchBytes + scratchBytes / 3
            let ticket = scratch.reserve(bytes, for: flow, at: loop.now) { then($0 ? result : .failure(.tooManyWaiting)) }
            slot.reservation = ticket
            if ticket.isGranted { then(result) }
        }
        requests.submitAsMember(.slot(worker), adjust: { $0.flow = flow }, then: reserve)
    }

    private func slot(in answer: Answer) -> Result<Slot, Failure> {
        if case .failed(let failure) = answer.result { .failure(failure) } else { .success(Slot(answer.id, of: self)) }
    }
}

extension Call {
    /// Runs `then` once there is memory to decode and commit a request of this length. The call holds that memory until it ends.
    public func reserveScratch(forRequestOf length: Int, then: @escaping () -> Void) {
        guard let scratch = store.workers.scratch else { return then() }
        let ticket = scratch.reserve(ScratchQueue.bytes(forRequestOf: length), for: flow, at: store.loop.now) { [self] isGranted in
            if isGranted { then() } else { fail(store.ledger.refusal(.scratch)) }
        }
        whenEnded { scratch.end(ticket) }
        if ticket.isGranted { then() }
    }

    /// Decodes or encodes something large, off the loop. `hasWritten`: a refusal must not say that nothing was applied.
    public func work<Made: Sendable>(hasWritten: Bool = false, _ work: @escaping @Sendable () -> Made, then: @escaping (Made) -> Void) {
        func run(_ slot: Workers.Slot) { if !isClosed { slot.run(work) { [self] in if !isClosed { then($0) } } } }
        guard hasWritten else { return store.workers.take(.codec, for: self, then: run) }
        store.workers.take(.codec, for: flow) { [self] result in
            value(of: result.mapError { _ in Failure(.unknown, "the write was applied, but this member is too busy to send its result") })
                .map(run)
        }
    }
}
