#if NIO
import GRPCCore
import SwiftwaterProtobuf
import Synchronization

/// One request to one member.
///
/// A request outlives a caller that gives up, until the member answers or ``timeout`` has passed. So the client leaves a silent member
/// even if no call waits that long.
final class Attempt: Sendable {
    /// The end of an attempt that did not succeed.
    struct Failure: Error {
        let status: RPCError
        let wasSent: Bool
        /// A stream delivered messages before it broke.
        var madeProgress = false
        /// The caller was cancelled, or reached its deadline. That says nothing about the member.
        var wasAbandoned = false
        var tlsProblem: String?

        var code: SwiftwaterError.Code { .init(status.code) }
        var timedOut: Bool { status.code == .deadlineExceeded }
        var isNotApplied: Bool { !wasSent || trailer("swiftwater-not-applied") == "1" }
        var isSessionExpired: Bool { trailer("swiftwater-session-expired") == "1" }
        var isUnknownCall: Bool { status.code == .unimplemented }
        var message: String {
            if isUnknownCall { return "the member does not know this call; upgrade it to this library's version (\(status.message))" }
            return tlsProblem ?? status.cause.map { "\(status.message) (\($0))" } ?? status.message
        }
        var isRateLimited: Bool { reason == "rateLimited" }
        var isOverload: Bool { ["rateLimited", "tooManyWaiting", "atLimit", "tooManySignIns"].contains(reason) }
        /// One side rejected the other's certificate, or does not speak TLS. Only the TLS library's message shows its own findings.
        var isTLSRejection: Bool {
            tlsProblem != nil
                || !wasSent && message.contains(#/CERTIFICATE|ALERT_UNKNOWN_CA|WRONG_VERSION_NUMBER|failedToValidateHostname/#)
        }
        var error: SwiftwaterError {
            var error = SwiftwaterError(code, message, reason: reason.map(SwiftwaterError.Reason.init))
            error.status = status.code
            return error
        }

        private var reason: String? { trailer("swiftwater-reason") }

        private func trailer(_ name: String) -> String? { status.metadata[stringValues: name].first { _ in true } }
    }

    /// A member speaks on a watch, and to a lock's waiter, every ten seconds.
    private static let streamSilence = Duration.seconds(30)

    let start = Instant.now
    let connection: Connection
    let token: String?
    let trace: Metadata
    let timeout: Duration
    private let deadline: Instant
    private let transport: Transport
    private let place: Int
    private let state = Mutex((wasSent: false, isAbandoned: false, madeProgress: false))

    /// `place` is the member's position, and `deadline` that of the whole call.
    init(_ transport: Transport, place: Int, on connection: Connection, token: String?, timeout: Duration, deadline: Instant) {
        self.transport = transport
        self.place = place
        self.token = token
        self.timeout = timeout
        self.deadline = deadline
        self.connection = connection
        trace = transport.telemetry.traceContext
    }

    /// Another request on the same connection.
    convenience init(beside other: Attempt) {
        self.init(
            other.transport, place: other.place, on: other.connection, token: other.token, timeout: other.timeout, deadline: other.deadline)
    }

    var isAbandoned: Bool { state.withLock { $0.isAbandoned } }

    func metadata(adding trace: Metadata) -> Metadata {
        var metadata = trace
        if let token { metadata.addString("Bearer \(token)", forKey: "authorization") }
        return metadata
    }

    /// Returns false if the request must not be sent, because the caller has been told that it was not.
    func willSend() -> Bool {
        state.withLock { state in
            if !state.isAbandoned { state.wasSent = true }
            return !state.isAbandoned
        }
    }

    /// The member has returned the request without any effect.
    func wasReturned() { state.withLock { $0.wasSent = false } }

    func noteAnswer() { transport.telemetry.answered(transport.members[place]) }

    /// Passes a status to the caller. If the caller has gone, draws the conclusion that it would have drawn.
    func fail<Response>(_ promise: Promise<Response>, with status: RPCError) {
        let failure = failure(status)
        if !promise.fail(failure), failure.code == .unavailable { transport.leave(place, on: connection, after: failure) }
    }

    func unary<Request, Response>(_ method: RPC.Method<Request, Response>, _ request: Request, in lane: Lane.Kind) async throws -> Response
    {
        let call = Unary(method, request, self)
        connection.lanes[lane.rawValue].submit(call)
        return try await wait(for: call.response)
    }

    /// A call for which the member waits. It ends with its caller, so that the member does not act for a caller that has gone.
    func longPoll<Request, Response>(_ method: RPC.Method<Request, Response>, _ request: Request) async throws -> Response {
        let response = Promise<Response>()
        let call = connection.start(method, metadata: metadata(adding: trace), timeout: timeout, isLongPoll: true) { [self] in
            guard willSend() else { throw CancellationError() }
            return request
        } then: { [self] result in
            switch result {
            case .success(let answer):
                noteAnswer()
                response.succeed(answer)
            case .failure(let status):
                if !isAbandoned { fail(response, with: status) }
            }
        }
        do {
            return try await wait(for: response)
        } catch {
            call.cancel()
            await call.value
            throw error
        }
    }

    /// A stream has no deadline after its first message, but fails when the member is silent. `receive` runs on the library's thread,
    /// and its time does not count as silence.
    func stream<Request, Response>(
        _ method: RPC.Method<Request, Response>, _ request: Request, receive: @escaping @Sendable (Response) async throws -> Void
    ) async throws {
        let opened = Promise<Void>()
        let ended = Promise<Void>()
        let task = spawn {
            do {
                try await self.read(method, request, opened: opened, receive: receive)
                opened.succeed(())
                ended.succeed(())
            } catch {
                let isOpen = self.state.withLock { $0.madeProgress }
                if !isOpen, !(error is CancellationError) { self.fail(opened, with: RPCError(status: error)) }
                ended.fail(self.failure(RPCError(status: error)))
            }
        }
        try await wait(for: opened)
        try await withTaskCancellationHandler {
            try await ended.valueDespiteCancellation()
        } onCancel: {
            self.state.withLock { $0.isAbandoned = true }
            task.cancel()
        }
    }

    private func read<Request, Response>(
        _ method: RPC.Method<Request, Response>, _ request: Request, opened: Promise<Void>,
        receive: @escaping @Sendable (Response) async throws -> Void
    ) async throws {
        let silence = Watchdog(deadline: .now + timeout, error: RPCError.silence)
        let isUnwanted = Atomic(false)
        do {
            try await supervised(by: [silence.run]) { [self] in
                try await connection.exchange(method, metadata: metadata(adding: trace)) {
                    isUnwanted.store(!self.willSend(), ordering: .relaxed)
                    if isUnwanted.load(ordering: .relaxed) { throw CancellationError() }
                    return request
                } receive: { [self] response in
                    noteAnswer()
                    if !state.withLock({ exchange(&$0.madeProgress, with: true) }), !opened.succeed(()) { throw CancellationError() }
                    try silence.postpone(to: nil)
                    try await receive(response)
                    try silence.postpone(to: .now + Self.streamSilence)
                }
            }
        } catch  where isUnwanted.load(ordering: .relaxed) {
            throw CancellationError()
        }
    }

    private func wait<Response>(for promise: Promise<Response>) async throws -> Response {
        do {
            return try await promise.value(until: deadline)
        } catch  where !(error is Failure) {
            state.withLock { $0.isAbandoned = true }
            throw failure(error is DeadlinePassed ? .silence : RPCError(code: .cancelled, message: "the call was cancelled"))
        }
    }

    private func failure(_ status: RPCError) -> Failure {
        let state = state.withLock { $0 }
        return Failure(
            status: status, wasSent: state.wasSent, madeProgress: state.madeProgress, wasAbandoned: state.isAbandoned,
            tlsProblem: state.wasSent ? nil : connection.tlsFindings.problem.withLock { $0 })
    }
}
#endif
