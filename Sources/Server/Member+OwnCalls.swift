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
    /// `room` counts each answer as it arrives; if it returns nil, the call ends with RESOURCE_EXHAUSTED.
    public func open(
        _ path: String, _ messages: [Bytes], within patience: Interval?, needsLeader: Bool = false, room: @escaping OwnStream.Room
    ) -> OwnStream {
        let (number, handover) = handOver(Visit.current)
        var metadata = handover
        if needsLeader { metadata.add("hasleader", "true") }
        let stream = OwnStream(channel.stream(MethodPath(path), timeout: patience, metadata: metadata), room) { [unowned self] in
            if let number { _ = gate.handedOver.take(number) }
        }
        for message in messages { stream.call.send(message) }
        stream.call.finishSending()
        return stream
    }

    /// Waits for the next answer. False when the call is over: then its `status` says how.
    public func hasNext(_ stream: OwnStream) async -> Bool {
        await stream.wait(isolation: self)
        // A stop closes the channel, which says only that its connection was lost.
        if channel.state == .closed, stream.status.code == .unavailable { stream.status = EtcdStatus.stopped }
        return !stream.answers.isEmpty
    }

    /// Waits likewise, and takes that answer.
    public func next(_ stream: OwnStream) async -> OwnStream.Message? { await hasNext(stream) ? stream.answers.popFirst() : nil }

    /// Nobody wants more of its answers.
    public func end(_ stream: OwnStream) { stream.call.cancel() }
}

/// A call of the member's own services, for a task of this process. Until it asks for more, it is sent no more than gRPC's flow control
/// lets through.
///
/// Confined to the member's loop, but for `status`, which is read when the call is over.
public final class OwnStream: @unchecked Sendable {
    public typealias Room = @Sendable (_ bytes: Int) -> (any Sendable)?

    public struct Message: Sendable {
        public let bytes: Bytes
        /// Counts the bytes until it is released.
        public let room: any Sendable
    }

    fileprivate let call: ClientStream
    fileprivate var answers = Deque<Message>()
    private var waiter: CheckedContinuation<Void, Never>?
    private var isOver = false
    public fileprivate(set) var status = Status.ok

    fileprivate init(_ call: ClientStream, _ room: @escaping Room, onEnd: @escaping () -> Void) {
        self.call = call
        call.onMessage = { [unowned self] in
            guard let room = room($0.byteCount) else { return self.call.cancel(with: Status(.unread)) }
            answers.append(Message(bytes: Bytes(copying: $0), room: room))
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

    fileprivate func wait(isolation: isolated Member) async {
        if answers.isEmpty { call.resumeInput() }
        // To wait may suspend before the closure runs: what has come by then is seen only in there.
        await withCheckedContinuation { if answers.isEmpty, !isOver { waiter = $0 } else { $0.resume() } }
    }
}

extension Failure {
    /// HTTP has 429 for it.
    public static let unread = Failure(.resourceExhausted, "too many long answers of this member are not read yet: try again")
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
