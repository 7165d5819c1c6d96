public import Base
import DequeModule
import EventLoop
public import GRPC
public import Keyspace
import Replica

// The gateway calls this member's services as any client would, by gRPC: where a service is there, nothing has to be written a second time.
extension Member {
    /// One message, one answer.
    public func callItself(_ path: String, _ message: Bytes, within patience: Interval) async -> OwnAnswer {
        guard !isStopping else { return .failed(.stopping) }
        return await withCheckedContinuation { continuation in
            callItself(path, message, for: Visit.current, within: patience) { continuation.resume(returning: OwnAnswer($0)) }
        }
    }

    func callItself(
        _ path: String, _ message: Bytes, for visit: Visit?, within patience: Interval, _ answer: @escaping (UnaryResult) -> Void
    ) {
        let (number, metadata) = handOver(visit)
        channel.unary(MethodPath(path), message: message, timeout: patience, metadata: metadata) { [self] result in
            if let number { _ = gate.handedOver.take(number) }
            answer(result)
        }
    }

    /// Any number of messages, and of answers: `next` gives them. Without `patience` it may take for ever, until `end`.
    public func open(_ path: String, _ messages: [Bytes], within patience: Interval?) -> OwnStream {
        let (number, metadata) = handOver(Visit.current)
        let stream = OwnStream(channel.stream(MethodPath(path), timeout: patience, metadata: metadata)) { [unowned self] in
            if let number { _ = gate.handedOver.take(number) }
        }
        for message in messages { stream.call.send(message) }
        stream.call.finishSending()
        return stream
    }

    /// Waits for the next answer. Nil when the call is over: then its `status` says how.
    public func next(_ stream: OwnStream) async -> Bytes? { await stream.take(isolation: self) }

    /// Nobody wants more of its answers.
    public func end(_ stream: OwnStream) { stream.call.cancel() }
}

/// A call of the member's own services, for a task of this process. Until it asks for more, it is sent no more than gRPC's flow control
/// lets through.
///
/// Confined to the member's loop, but for `status`, which is read when the call is over.
public final class OwnStream: @unchecked Sendable {
    fileprivate let call: ClientStream
    private var answers = Deque<Bytes>()
    private var waiter: CheckedContinuation<Void, Never>?
    private var isOver = false
    public private(set) var status = Status.ok

    fileprivate init(_ call: ClientStream, onEnd: @escaping () -> Void) {
        self.call = call
        call.onMessage = { [unowned self] in
            answers.append(Bytes(copying: $0))
            self.call.holdInput()
            wake()
        }
        call.onEnd = { [self] status, _ in
            self.status = status
            isOver = true
            onEnd()
            wake()
        }
    }

    private func wake() {
        waiter?.resume()
        waiter = nil
    }

    fileprivate func take(isolation: isolated Member) async -> Bytes? {
        // To wait may suspend before the closure runs: what has come by then is seen only in there.
        await withCheckedContinuation { if answers.isEmpty, !isOver { waiter = $0 } else { $0.resume() } }
        let answer = answers.popFirst()
        if answers.isEmpty { call.resumeInput() }
        return answer
    }
}

/// What a call of this member's own services came to.
public enum OwnAnswer: Sendable {
    case message(Bytes)
    /// This member does not have the service.
    case unimplemented(String)
    case failed(Failure)

    fileprivate init(_ result: UnaryResult) {
        if result.status.isOK {
            self = .message(result.message)
        } else if result.status.code == .unimplemented {
            self = .unimplemented(result.status.message)
        } else {
            let notApplied = result.neverSent || result.trailers[Metadata.notAppliedName] == "1"
            self = .failed(
                Failure(
                    Failure.Code(rawValue: result.status.code.rawValue) ?? .unknown, result.status.message,
                    notApplied: notApplied))
        }
    }
}
