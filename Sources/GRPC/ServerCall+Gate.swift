import Base
import TLS

// Between a call's headers and its handler stands `GRPCServer.gate`.
extension ServerCall {
    /// Whether the call names its caller by a token, which counts before a certificate.
    public var hasToken: Bool { request.token != nil }

    /// A user calls by this connection: it is not among the first to go when memory is short.
    public func vouchForConnection() { session?.isVouchedFor = true }

    /// False: the gate has refused the call, or keeps it waiting.
    func passesGate(_ session: ServerSession) -> Bool {
        guard policy.access == .client, let gate = session.core.gate else { return true }
        caller = request.token.map { session.caller(by: $0.contents) } ?? session.certifiedCaller
        if session.access == .stranger { caller = caller.asStranger }
        if gate(self) { return true }
        isAtGate = true
        holdInput()
        return false
    }

    /// Lets in a call that the gate has kept waiting. Its handler gets what has come meanwhile.
    public func admit() {
        guard isAtGate, phase == .running, let session else { return }
        if case .stream = serverMethod?.handler, heldMessage != nil, !request.encoding.isEmpty {
            resumeInput()
            startHandler()
            return session.core.longRequests.add(LongRequests.Call(stream: streamID, isCompressed: true), of: session)
        }
        isAtGate = false
        let early = heldMessage.take() ?? Bytes()
        _ = session.core.account(inbound: -early.count, of: session)
        resumeInput()
        startHandler()
        early.withUnsafeBytes { take($0, isLastFrame: isHalfClosed, session) }
        if isHalfClosed { requestEnded() }
    }

    /// A compressed stream leaves the gate piece by piece: the megabyte that it may have sent meanwhile takes seconds to decode.
    func admitPiece() {
        guard phase == .running, let session, let early = heldMessage.take() else { return }
        let count = min(early.count, LongRequests.compressedPieceBytes)
        _ = session.core.account(inbound: -early.count, of: session)
        isAtGate = false
        early[0..<count].withUnsafeBytes { take($0, isLastFrame: false, session) }
        guard count < early.count, phase == .running else { return isHalfClosed ? requestEnded() : () }
        (isAtGate, heldMessage) = (true, early[count..<early.count])
        _ = session.core.account(inbound: early.count - count, of: session)
        session.core.longRequests.add(LongRequests.Call(stream: streamID, isCompressed: true), of: session)
    }
}

extension Caller {
    /// By the value of an `authorization` header: `Bearer TOKEN` (RFC 6750), or the token alone, as etcd's clients send it.
    public init(authorization: Bytes) {
        let scheme = "bearer "
        let hasScheme = authorization.count > scheme.count && authorization[0..<scheme.count].utf8String?.lowercased() == scheme
        self.init(token: hasScheme ? authorization[scheme.count..<authorization.count] : authorization)
    }
}
