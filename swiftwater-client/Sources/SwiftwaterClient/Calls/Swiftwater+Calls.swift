#if NIO
import SwiftwaterProtobuf

extension Swiftwater {
    /// Makes a call that is harmless to repeat.
    func call<Request, Response>(_ method: RPC.Method<Request, Response>, _ request: Request) async throws -> Response {
        try await call(method, request, Retry(options)).response
    }

    /// Also returns when the successful attempt was sent.
    func call<Request, Response>(
        _ method: RPC.Method<Request, Response>, _ request: Request, _ retry: Retry
    ) async throws -> (response: Response, sent: Instant) {
        try await telemetry.measure(method.descriptor) {
            try await retrying(retry) { (try await $0.unary(method, request), $0.start) }
        }
    }

    /// Makes a write in the client's session, which applies it once however often it is sent (Raft dissertation 6.3).
    func write<Request: WriteRequest, Response>(
        _ method: RPC.Method<Request, Response>, _ request: Request, deadline: Instant? = nil
    ) async throws -> Response {
        let retry = Retry(options, isWrite: true, deadline: deadline)
        return try await telemetry.measure(method.descriptor) {
            while true {
                let current = try await session.value(until: retry.deadline) {
                    Session(id: try await call(RPC.openSession, .init(), Retry(options, deadline: retry.deadline)).response.sessionID)
                }
                var request = request
                request.requestID = try await current.begin(until: retry.deadline)
                defer { current.end(request.requestID) }
                do {
                    return try await retrying(retry) { try await $0.unary(method, request) }
                } catch is Retry.SessionExpired {
                    session.discard { $0 === current }
                }
            }
        }
    }

    /// Asks one member after the other. Every way out passes the same check for doubt, cancellation included.
    func retrying<Result>(_ retry: Retry, _ ask: (Attempt) async throws -> Result) async throws -> Result {
        var retry = retry
        do {
            return try await askMembers(&retry, ask)
        } catch  where retry.isInDoubt {
            throw SwiftwaterError(.outcomeUnknown, "the write was sent, and may or may not be applied (\(error))")
        }
    }

    private func askMembers<Result>(_ retry: inout Retry, _ ask: (Attempt) async throws -> Result) async throws -> Result {
        var place = preferred.load(ordering: .relaxed)
        var reasons = [String?](repeating: nil, count: members.count)
        var overload: SwiftwaterError?
        var rejectedByTLS: Set<Int> = []
        var outdated = OutdatedMembers(endpoints: members.count)
        while true {
            try checkInterruption()
            let bearer = try await bearerToken(for: retry)
            let timeout = retry.attemptTimeout(members: members.count)
            guard timeout > .zero else { throw overload ?? timedOut(reasons.compactMap { $0 }) }
            let attempt = Attempt(members[place], token: bearer, timeout: timeout, telemetry: telemetry)
            do {
                return try await ask(attempt)
            } catch let failure as Attempt.Failure {
                // The deadline may cut the last attempt short, which says nothing about the member.
                if !failure.timedOut { overload = failure.isOverload ? SwiftwaterError(failure.code, failure.reason) : nil }
                switch try retry.step(after: failure) {
                case .signInAgain:
                    token.discard { $0 == bearer }
                case .sameMember:
                    try await retry.backOff(members: 1)
                case .nextMember:
                    try checkInterruption()
                    telemetry.failed(members[place], reason: failure.reason)
                    if reasons[place] == nil || !failure.timedOut { reasons[place] = "\(members[place].endpoint): \(failure.reason)" }
                    if failure.code == .unavailable || failure.isUnknownCall { members[place].replace(attempt.connection) }
                    try outdated.record(failure, at: place, on: attempt.connection)
                    if failure.isTLSRejection { rejectedByTLS.insert(place) }
                    if rejectedByTLS.count == members.count { try checkTLSHasWorked(reasons.compactMap { $0 }) }
                    let next = (place + 1) % members.count
                    _ = preferred.compareExchange(expected: place, desired: next, ordering: .relaxed)
                    place = next
                    try await retry.backOff(members: members.count)
                }
            }
        }
    }

    private func checkInterruption() throws {
        try LeaseHolder.checkCancellation()
        guard phase.withLock({ $0 != .stopped }) else { throw SwiftwaterError.stopped }
    }

    /// Settings that have never worked are wrong. A later rejection is an outage, such as a member's certificate that awaits renewal.
    private func checkTLSHasWorked(_ reasons: [String]) throws {
        if members.contains(where: { $0.hasAnswered.load(ordering: .relaxed) }) { return }
        let remedy = "TLS failed with every endpoint; check options.tls, and that the members' certificates name the endpoints"
        var error = SwiftwaterError(.unavailable, ([remedy] + reasons).joined(separator: "; "))
        error.isPermanent = true
        throw error
    }

    private func timedOut(_ reasons: [String]) -> SwiftwaterError {
        guard phase.withLock({ $0 != .new }) else { return SwiftwaterError(.unavailable, "the client is not running: call run()") }
        return SwiftwaterError(.unavailable, (["no member served the call in time"] + reasons).joined(separator: "; "))
    }

    private func bearerToken(for retry: Retry) async throws -> String? {
        switch retry.options.user {
        case nil:
            return nil
        case .token(let token):
            return token
        case .named(let name, let password):
            return try await token.value(until: retry.deadline) {
                var anonymous = options
                anonymous.user = nil
                let request = ProtoSignInRequest.with {
                    $0.user = name
                    $0.password = password
                }
                do {
                    return try await call(RPC.signIn, request, Retry(anonymous, deadline: retry.deadline)).response.token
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
        if exhausted.count == endpoints { throw SwiftwaterError(.incompatible, failure.reason) }
    }
}
#endif
