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

        fileprivate init(_ id: RequestID, of workers: Workers) { (self.id, self.workers) = (id, workers) }

        deinit { workers.engine.input.released.append(id) }

        func run<Made: Sendable>(_ work: @escaping @Sendable () -> Made, then: @escaping (Made) -> Void) {
            let isUnderWay = workers.loop.work(work) { made in withExtendedLifetime(self) { then(made) } }
            if !isUnderWay { then(work()) }
        }
    }

    private let loop: Loop
    private let engine: Engine
    private let requests: Requests

    init(_ loop: Loop, _ engine: Engine, _ requests: Requests) { (self.loop, self.engine, self.requests) = (loop, engine, requests) }

    func take(_ worker: Worker, for call: Call, then: @escaping (Slot) -> Void) {
        requests.submitAsMember(.slot(worker), for: call) { [self] in
            if let slot = call.value(of: slot(in: $0)), !call.isClosed { then(slot) }
        }
    }

    /// For work that outlives the call that asked for it.
    func take(_ worker: Worker, for flow: Flow, then: @escaping (Result<Slot, Failure>) -> Void) {
        requests.submitAsMember(.slot(worker), adjust: { $0.flow = flow }, then: { [self] in then(slot(in: $0)) })
    }

    private func slot(in answer: Answer) -> Result<Slot, Failure> {
        if case .failed(let failure) = answer.result { .failure(failure) } else { .success(Slot(answer.id, of: self)) }
    }
}

extension Call {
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
