#if NIO
import GRPCCore
import NIOCore
import SwiftwaterProtobuf
import Synchronization

/// The unary calls of one kind on one connection. A burst waits here, where its attempts do not time out, and calls that overlap share
/// a message (KV.Gather in kv.proto).
final class Lane: Sendable {
    /// A response waits for its slowest call, so only calls that wait for the same thing share a lane.
    enum Kind: Int, CaseIterable {
        case read, leaseRead, localRead, write
        /// Sent at once and alone: renewals, releases, and the calls that others wait for.
        case urgent

        init(_ consistency: ProtoConsistency) {
            switch consistency {
            case .local: self = .localRead
            case .lease: self = .leaseRead
            default: self = .read
            }
        }
    }

    private struct State {
        var waiting = CircularBuffer<Queued>()
        var streams = 0
        var calls = 0
        var isFlushDue = false
        /// Limits the calls in flight. It shrinks when responses come late, as in a process that is short of processor time: otherwise
        /// the client's own backlog would pass for a silent member.
        var window = Lane.windows.lowerBound
        var fastest: Duration?

        var hasRoom: Bool { calls < window && streams < min(window / 4, Lane.streamLimit) }

        mutating func adapt(to flight: Flight) {
            let elapsed = Instant.now - flight.start
            let base = min(fastest ?? elapsed, elapsed)
            fastest = base
            let wanted = elapsed - base < flight.timeout / 16 ? window + flight.calls : window / 2
            window = min(max(wanted, Lane.windows.lowerBound), Lane.windows.upperBound)
        }
    }

    /// One stream.
    private struct Flight {
        let start = Instant.now
        let calls: Int
        let timeout: Duration

        init(_ batch: [any UnaryCall]) {
            calls = batch.count
            timeout = batch[0].attempt.timeout
        }
    }

    private struct Queued {
        let call: any UnaryCall
        let mayGather: Bool
    }

    /// With larger batches, the client and the member would take turns instead of working at the same time.
    private static let batchCalls = 32
    private static let batchBytes = 32 << 10
    private static let windows = 64...512
    /// A stream costs the client as much as many gathered calls.
    private static let streamLimit = 32

    private let kind: Kind
    private let state = Mutex(State())

    init(_ kind: Kind) { self.kind = kind }

    func submit(_ call: any UnaryCall) {
        guard kind != .urgent else { return LibraryThread.shared.loop.execute { call.sendAlone { _ in } } }
        let isOffered = !call.attempt.connection.state.refusesGather.load(ordering: .relaxed)
        enqueue(Queued(call: call, mayGather: isOffered && call.gathered != nil && call.size < Self.batchBytes))
    }

    private func enqueue(_ queued: Queued) {
        let delay: TimeAmount? = state.withLock { state in
            state.waiting.append(queued)
            guard !exchange(&state.isFlushDue, with: true) else { return state.waiting.count == Self.batchCalls ? .zero : nil }
            // The more calls are in flight, the more will follow this one. A lone call does not wait.
            return .microseconds(Int64(min(state.calls, 64) * 4))
        }
        guard let delay else { return }
        let loop = LibraryThread.shared.loop
        if delay == .zero { loop.execute { self.flush() } } else { loop.scheduleTask(in: delay) { self.flush() } }
    }

    private func flush() {
        while let batch = state.withLock({ Self.takeBatch(&$0) }) {
            let flight = Flight(batch)
            if batch.count == 1 { batch[0].sendAlone { self.finish(flight, status: $0) } } else { gather(batch, flight) }
        }
    }

    private static func takeBatch(_ state: inout State) -> [any UnaryCall]? {
        var batch: [any UnaryCall] = []
        var size = 0
        while state.hasRoom, batch.count < batchCalls, let next = state.waiting.first {
            if let first = batch.first?.attempt {
                let hasRoute = first.token == next.call.attempt.token && first.timeout == next.call.attempt.timeout
                guard next.mayGather, hasRoute, size + next.call.size <= batchBytes else { break }
            }
            state.waiting.removeFirst()
            if next.call.attempt.isAbandoned { continue }
            batch.append(next.call)
            size += next.call.size
            if !next.mayGather { break }
        }
        guard !batch.isEmpty else {
            state.isFlushDue = false
            return nil
        }
        state.streams += 1
        state.calls += batch.count
        return batch
    }

    /// The calls that wait behind a silent or broken stream move on to another member at once.
    private func finish(_ flight: Flight, status: RPCError?) {
        let hasFailed = status.map { SwiftwaterError.Code($0.code) == .unavailable } ?? false
        let (stranded, mustFlush): ([Queued], Bool) = state.withLock { state in
            state.streams -= 1
            state.calls -= flight.calls
            if status == nil { state.adapt(to: flight) }
            guard !hasFailed else { return (Array(exchange(&state.waiting, with: CircularBuffer())), false) }
            return ([], !state.isFlushDue && !state.waiting.isEmpty)
        }
        if let status { for queued in stranded { queued.call.fail(with: status) } }
        if mustFlush { flush() }
    }

    private func gather(_ batch: [any UnaryCall], _ flight: Flight) {
        let first = batch[0].attempt
        // Nil until there is a connection.
        let sent = Mutex<[any UnaryCall]?>(nil)
        first.connection.start(RPC.gather, metadata: first.metadata(adding: [:]), timeout: first.timeout) {
            let calls = batch.filter { $0.attempt.willSend() }
            sent.withLock { $0 = calls }
            var request = ProtoGatherRequest()
            request.calls = calls.map { call in
                var part = ProtoGatheredCall()
                part.request = call.gathered
                if !call.attempt.trace.isEmpty {
                    part.traceparent = call.attempt.trace[stringValues: "traceparent"].first { _ in true } ?? ""
                }
                return part
            }
            return request
        } then: { [self] result in
            let calls = sent.withLock { $0 } ?? batch
            switch result {
            case .success(let response) where response.results.count == calls.count:
                finish(flight, status: nil)
                first.noteAnswer()
                for (call, result) in zip(calls, response.results) { deliver(result, to: call) }
            case .success:
                finish(flight, status: nil)
                for call in calls { call.fail(with: RPCError(code: .unknown, message: "the member did not answer every gathered call")) }
            case .failure(let status):
                finish(flight, status: status)
                fail(calls, with: status)
            }
        }
    }

    private func deliver(_ result: ProtoGatheredResult, to call: any UnaryCall) {
        switch result.response {
        case nil: sendAgainAlone(call)
        case .error(let error): call.fail(with: RPCError(error))
        default: call.succeed(with: result)
        }
    }

    private func fail(_ calls: [any UnaryCall], with status: RPCError) {
        let isNotOffered = [.unimplemented, .permissionDenied].contains(status.code)
        // No call has run, and each needs a refusal of its own.
        let isRefused = isNotOffered || [.unauthenticated, .invalidArgument].contains(status.code)
        for call in calls {
            if isNotOffered { call.attempt.connection.state.refusesGather.store(true, ordering: .relaxed) }
            if isRefused { sendAgainAlone(call) } else { call.fail(with: status) }
        }
    }

    private func sendAgainAlone(_ call: any UnaryCall) {
        call.attempt.wasReturned()
        enqueue(Queued(call: call, mayGather: false))
    }
}

extension RPCError {
    fileprivate init(_ error: ProtoCallError) {
        var trailers = Metadata()
        for trailer in error.trailers { trailers.addString(trailer.value, forKey: trailer.name) }
        let code = Status.Code(rawValue: Int(error.code)).flatMap(Code.init) ?? .unknown
        self.init(code: code, message: error.message, metadata: trailers)
    }
}
#endif
