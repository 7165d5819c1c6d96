import Base

/// The head of a request over HTTP/2 that is no gRPC, such as a browser's. It stays bytes: they need not be UTF-8.
public struct WebRequest: Sendable {
    public var method = Bytes()
    public var path = Bytes()
    public var authority = Bytes()
    /// Names in lower case.
    public var fields: [(name: Bytes, value: Bytes)] = []
}

// Such a call's body comes to `onMessage` piece by piece, as it is. It is answered by `respond`, `send` and `finish`.
extension ServerCall {
    func beginWeb(_ handler: (ServerCall, WebRequest) -> Void, isLast: Bool) {
        guard let session else { return }
        guard request.listBytes <= session.core.options.maxHeaderListBytes else { return refuse(http: 431) }
        request.keptBytes = request.memoryBytes
        guard session.core.account(inbound: request.keptBytes, of: session) else { return refuse(http: 503) }
        serverMethod = session.core.webMethod
        phase = .running
        isActive = true
        outgoing.isFramed = false
        perform(.unframed, session)
        handler(self, request.web)
        if isLast { requestEnded() }
    }

    /// Counts bytes of the request that the handler keeps, until the stream is gone. Negative: it has freed them.
    public func countReceived(_ bytes: Int) {
        guard let session else { return }
        request.keptBytes += bytes
        _ = session.core.account(inbound: bytes, of: session)
    }

    /// The head of the answer.
    public func respond(status: Int, _ fields: [(name: String, value: String)]) {
        guard phase == .running, let session else { return }
        perform(.webHead(status: status, fields), session)
    }
}

extension RequestHead {
    fileprivate var web: WebRequest {
        var web = WebRequest()
        forEach { name, value in
            let value = Bytes(copying: value)
            switch Bytes(copying: name) {
            case ":method": web.method = value
            case ":path": web.path = value
            case ":authority": web.authority = value
            case ":scheme": break
            case let name: web.fields.append((name, value))
            }
        }
        return web
    }
}
