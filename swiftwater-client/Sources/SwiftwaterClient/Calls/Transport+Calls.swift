#if NIO
import SwiftwaterProtobuf
import Synchronization

extension Transport {
    /// Makes a call that is harmless to repeat.
    func call<Request, Response>(
        _ method: RPC.Method<Request, Response>, _ request: Request, _ retry: Retry, in lane: Lane.Kind = .read
    ) async throws -> Response {
        try await telemetry.measure(method.descriptor) { span in
            try await retrying(retry, span) { try await $0.unary(method, request, in: retry.isUrgent ? .urgent : lane) }
        }
    }

    /// Makes a write in a session, which applies it once however often it is sent (Raft dissertation 6.3).
    func write<Request: WriteRequest, Response>(
        _ method: RPC.Method<Request, Response>, _ request: Request, _ retry: Retry, willSend: (ProtoRequestId) -> Void = { _ in }
    ) async throws -> Response {
        var retry = retry
        retry.isWrite = true
        lifecycle.pendingWrites.add(1, ordering: .relaxed)
        defer { lifecycle.pendingWrites.subtract(1, ordering: .relaxed) }
        let sessions = retry.isUrgent ? releaseSession : session
        return try await telemetry.measure(method.descriptor) { span in
            while true {
                let began = Instant.now
                let current = try await open(sessions, retry, at: began)
                var request = request
                request.requestID = try await current.begin(until: retry.deadline)
                defer { current.end(request.requestID) }
                willSend(request.requestID)
                do {
                    let response = try await retrying(retry, span) {
                        try await $0.unary(method, request, in: retry.isUrgent ? .urgent : .write)
                    }
                    current.noteUse(at: began)
                    return response
                } catch is Retry.SessionExpired {
                    sessions.discard { $0 === current }
                }
            }
        }
    }

    @discardableResult
    func open(_ sessions: Cached<Session>, _ retry: Retry, at now: Instant = .now) async throws -> Session {
        if lifecycle.isNew { try await lifecycle.waitForStart() }
        sessions.discard { $0.mayHaveExpired(at: now) }
        return try await sessions.value(until: retry.deadline) {
            Session(id: try await call(RPC.openSession, .init(), retry.prerequisite).sessionID)
        }
    }

    /// Repeats a stream once it is its turn. `ask` calls its second argument for each message.
    func streaming<Result>(
        _ retry: Retry, _ span: CallSpan = CallSpan(), isLocal: Bool = false,
        _ ask: (Attempt, _ didOpen: @escaping @Sendable () -> Void) async throws -> Result
    ) async throws -> Result {
        let permits = isLocal ? openingLocalStreams : openingStreams
        try await permits.acquire(until: retry.deadline)
        let isOpen = Atomic(false)
        let didOpen: @Sendable () -> Void = { if !isOpen.exchange(true, ordering: .relaxed) { permits.release() } }
        defer { didOpen() }
        return try await retrying(retry, span) { try await ask($0, didOpen) }
    }

    /// Asks one member after the other. Every way out passes the same check for doubt, cancellation included.
    func retrying<Result>(_ retry: Retry, _ span: CallSpan, _ ask: (Attempt) async throws -> Result) async throws -> Result {
        var retry = retry
        do {
            return try await askMembers(&retry, span, ask)
        } catch  where retry.isInDoubt {
            throw SwiftwaterError(.outcomeUnknown, "the write was sent, and may or may not be applied (\(error))")
        }
    }

    private func askMembers<Result>(_ retry: inout Retry, _ span: CallSpan, _ ask: (Attempt) async throws -> Result) async throws -> Result
    {
        if lifecycle.isNew { try await lifecycle.waitForStart() }
        var place = preferred.load(ordering: .relaxed)
        var reasons: [Int: String] = [:]
        var overload: SwiftwaterError?
        var rejectedByTLS: Set<Int> = []
        var outdated = OutdatedMembers(endpoints: members.count)
        while true {
            try lifecycle.check()
            let used = credentials.withLock { $0 }
            let bearer = used.user == nil || retry.isAnonymous ? nil : try await bearerToken(used, retry)
            let timeout = retry.attemptTimeout(members: members.count)
            let attempt = Attempt(
                self, place: place, on: members[place].connection, token: bearer, timeout: timeout, deadline: retry.deadline)
            guard attempt.start < retry.deadline else {
                throw overload ?? SwiftwaterError(.unavailable, explain("no member served the call in time", reasons))
            }
            span.name(members[place])
            do {
                return try await ask(attempt)
            } catch let failure as Attempt.Failure {
                if !failure.timedOut { overload = failure.isOverload ? failure.error : nil }
                switch try retry.step(after: failure, canSignIn: !retry.isAnonymous && canSignIn(after: used)) {
                case .signInAgain:
                    used.token.discard { $0 == bearer }
                case .sameMember:
                    try await retry.backOff(members: 1)
                case .nextMember:
                    try lifecycle.check()
                    if reasons[place] == nil || !failure.timedOut { reasons[place] = failure.message }
                    if failure.wasAbandoned { continue }
                    leave(place, on: attempt.connection, after: failure)
                    try outdated.record(failure, at: place, on: attempt.connection)
                    if failure.isTLSRejection { rejectedByTLS.insert(place) }
                    if rejectedByTLS.count == members.count { try checkTLSHasWorked(reasons) }
                    place = (place + 1) % members.count
                    try await retry.backOff(members: members.count)
                }
            }
        }
    }

    /// Settings that have never worked are wrong. A later rejection is an outage, such as a member's certificate that awaits renewal.
    private func checkTLSHasWorked(_ reasons: [Int: String]) throws {
        if members.contains(where: { $0.hasAnswered.load(ordering: .relaxed) }) { return }
        let remedy = "TLS failed with every endpoint; check options.tls, and that the members' certificates name the endpoints"
        var error = SwiftwaterError(.unavailable, explain(remedy, reasons))
        error.isPermanent = true
        throw error
    }

    private func explain(_ problem: String, _ reasons: [Int: String]) -> String {
        ([problem] + reasons.sorted { $0.key < $1.key }.map { "\(members[$0.key].endpoint): \($0.value)" }).joined(separator: "; ")
    }

    private func canSignIn(after used: Credentials) -> Bool {
        if case .named = used.user { return true }
        return credentials.withLock { $0 !== used }
    }

    private func bearerToken(_ credentials: Credentials, _ retry: Retry) async throws -> String? {
        switch credentials.user {
        case nil:
            return nil
        case .token(let token):
            return token
        case .named(let name, let password):
            return try await credentials.token.value(until: retry.deadline) {
                var anonymous = retry.prerequisite
                anonymous.isAnonymous = true
                let request = ProtoSignInRequest.with {
                    $0.user = name
                    $0.password = password
                }
                do {
                    return try await call(RPC.signIn, request, anonymous).token
                } catch let error as SwiftwaterError where error.code == .failedPrecondition {
                    // Authentication is off.
                    return nil
                }
            }
        }
    }
}

/// The members that did not know a call. An endpoint that is a name may stand for several members.
private struct OutdatedMembers {
    let endpoints: Int
    private var addresses: [Int: Set<String?>] = [:]
    private var exhausted: Set<Int> = []

    init(endpoints: Int) { self.endpoints = endpoints }

    /// Throws when every address of every endpoint has said so.
    mutating func record(_ failure: Attempt.Failure, at place: Int, on connection: Connection) throws {
        exhausted.remove(place)
        guard failure.isUnknownCall else { return }
        addresses[place, default: []].insert(connection.state.address.withLock { $0 })
        if addresses[place, default: []].count >= connection.state.addressCount.load(ordering: .relaxed) { exhausted.insert(place) }
        if exhausted.count == endpoints { throw failure.error }
    }
}
#endif
