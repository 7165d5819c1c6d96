public import Base

/// What a server that is not ready does with a call.
public enum HoldVerdict {
    case pass
    case hold
    case refuse(Status)
}

// A held call stays on its connection, within the usual limits for calls. Its client can send no more than the stream's first window.
extension ServerCall {
    /// Also of a method that is not registered.
    public var path: String { serverMethod?.path.description ?? request.text(":path") ?? "" }
    /// The timeout that the client gave.
    public var givenTimeout: Interval? { request.timeout }
    public var age: Interval { (session?.core.now ?? openedAt) - openedAt }

    /// False: the call is held, or was refused.
    func passesHold(_ session: ServerSession) -> Bool {
        switch session.core.holdsCall?(self) ?? .pass {
        case .pass: return true
        case .hold:
            inputWaits = .held
            holdInput()
        case .refuse(let status): end(status, session.core.options.refusalTrailers)
        }
        return false
    }

    fileprivate func review(_ session: ServerSession) {
        guard phase == .running, passesHold(session) else { return }
        if serverMethod == nil {
            serverMethod = session.core.methods[Bytes(utf8: path)]
            serverMethod?.statistics.started += 1
        }
        prepare(session)
        guard phase == .running, passesGate(session) else { return }
        inputWaits = .atGate
        admit()
    }
}

extension ServerSession {
    /// In the order of their arrival.
    func reviewHeldCalls() {
        var held: [ServerCall] = []
        var next = calls.first
        while let call = next {
            if call.inputWaits == .held { held.append(call) }
            next = call.next
        }
        for call in held.reversed() { call.review(self) }
    }
}
