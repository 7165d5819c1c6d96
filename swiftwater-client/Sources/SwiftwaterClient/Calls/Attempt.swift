#if NIO
import GRPCCore
import GRPCProtobuf
import Synchronization

/// One request to one member.
final class Attempt: Sendable {
    /// The end of an attempt that did not succeed.
    struct Failure: Error {
        let status: RPCError
        let wasSent: Bool
        /// A stream delivered messages before it broke.
        let madeProgress: Bool

        var code: SwiftwaterError.Code { .init(status.code) }
        var timedOut: Bool { status.code == .deadlineExceeded }
        var isNotApplied: Bool { !wasSent || hasTrailer("swiftwater-not-applied") }
        var isSessionExpired: Bool { hasTrailer("swiftwater-session-expired") }
        var isUnknownCall: Bool { status.code == .unimplemented }
        var reason: String {
            if isUnknownCall { return "the member does not know this call; upgrade it to this library's version (\(status.message))" }
            return status.cause.map { "\(status.message) (\($0))" } ?? status.message
        }
        var isRateLimited: Bool { hasReason("rateLimited") }
        var isOverload: Bool { ["rateLimited", "tooManyWaiting", "atLimit", "tooManySignIns"].contains(where: hasReason) }
        /// One side rejected the other's certificate, or the member does not speak TLS. Only the TLS library's message shows that.
        var isTLSRejection: Bool {
            !wasSent && reason.contains(#/CERTIFICATE|ALERT_UNKNOWN_CA|WRONG_VERSION_NUMBER|failedToValidateHostname/#)
        }

        private func hasTrailer(_ name: String) -> Bool { status.metadata[stringValues: name].contains("1") }
        private func hasReason(_ name: String) -> Bool { status.metadata[stringValues: "swiftwater-reason"].contains(name) }
    }

    /// Above the largest answer, 16 MiB: refusing an answer would hide that a write was applied.
    private static let messageLimit = 32 << 20
    /// A member speaks on a watch, and to a lock's waiter, every ten seconds.
    private static let streamSilence = Duration.seconds(30)

    let start = Instant.now
    let connection: Connection
    private let member: Member
    private let metadata: Metadata
    private let timeout: Duration
    private let telemetry: Telemetry
    private let wasSent = Atomic(false)
    private let madeProgress = Atomic(false)

    init(_ member: Member, token: String?, timeout: Duration, telemetry: Telemetry) {
        var metadata = telemetry.traceContext
        if let token { metadata.addString("Bearer \(token)", forKey: "authorization") }
        self.metadata = metadata
        self.member = member
        connection = member.connection
        self.timeout = timeout
        self.telemetry = telemetry
    }

    func unary<Request, Response>(_ method: RPC.Method<Request, Response>, _ request: Request) async throws -> Response {
        let answer = Mutex<Response?>(nil)
        connection.state.unaryCalls.add(1, ordering: .relaxed)
        defer { connection.state.unaryCalls.subtract(1, ordering: .relaxed) }
        do {
            try await exchange(method, request, timeout: timeout) { response in answer.withLock { $0 = response } }
            guard let answer = answer.withLock({ $0 }) else { throw RPCError(code: .unknown, message: "the call ended without an answer") }
            return answer
        } catch {
            throw failure(error)
        }
    }

    /// A stream has no deadline, but fails when the member is silent. Time spent in `receive` does not count as silence.
    func stream<Request, Response>(
        _ method: RPC.Method<Request, Response>, _ request: Request, receive: @escaping @Sendable (Response) async throws -> Void
    ) async throws {
        let silence = Watchdog(deadline: start + timeout, error: RPCError(code: .deadlineExceeded, message: "the member is silent"))
        do {
            try await supervised(by: [silence.run]) {
                try await self.exchange(method, request, timeout: nil) { response in
                    self.madeProgress.store(true, ordering: .relaxed)
                    try silence.postpone(to: nil)
                    try await receive(response)
                    try silence.postpone(to: .now + Self.streamSilence)
                }
            }
        } catch {
            throw failure(error)
        }
    }

    private func exchange<Request, Response>(
        _ method: RPC.Method<Request, Response>, _ request: Request, timeout: Duration?,
        receive: @escaping @Sendable (Response) async throws -> Void
    ) async throws {
        var options = CallOptions.defaults
        options.timeout = timeout
        options.maxRequestMessageBytes = Self.messageLimit
        options.maxResponseMessageBytes = Self.messageLimit
        // gRPC asks for the message only when it has a connection.
        let outgoing = StreamingClientRequest(of: Request.self, metadata: metadata) { writer in
            self.wasSent.store(true, ordering: .relaxed)
            try await writer.write(request)
        }
        try await connection.grpc.bidirectionalStreaming(
            request: outgoing, descriptor: method.descriptor, serializer: ProtobufSerializer<Request>(),
            deserializer: ProtobufDeserializer<Response>(), options: options
        ) { response in
            for try await part in try response.accepted.get().bodyParts {
                guard case .message(let message) = part else { return }
                self.member.hasAnswered.store(true, ordering: .relaxed)
                self.telemetry.answered(self.member)
                try await receive(message)
            }
            throw RPCError(code: .unavailable, message: "the call ended without a status")
        }
    }

    private func failure(_ error: any Error) -> Failure {
        Failure(
            status: error as? RPCError ?? RPCError(code: .unavailable, message: "\(error)"), wasSent: wasSent.load(ordering: .relaxed),
            madeProgress: madeProgress.load(ordering: .relaxed))
    }
}
#endif
