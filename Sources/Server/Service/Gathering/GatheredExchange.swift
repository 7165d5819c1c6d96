import Base
import EventLoop
import GRPC
import Wire

/// Takes the place of a stream for one call of a `Gathering`. It carries one small response.
final class GatheredExchange: Exchange {
    let visit: Visit?
    let record = CallRecord()
    /// Of a call that has its own `traceparent`, and is traced.
    var trace: TraceContext?
    private(set) var isClosed = false
    var onCancel: (() -> Void)? { didSet { if isClosed { onCancel = nil } } }
    private let gathering: Gathering
    private let index: Int
    private var carrier: Call { gathering.carrier }

    init(_ gathering: Gathering, index: Int, _ method: LoadName, requestBytes: Int) {
        self.gathering = gathering
        self.index = index
        visit = gathering.carrier.visit?.gathered(method.text)
        record.open(method, beside: gathering.carrier.record, bytes: requestBytes)
    }

    var peerAddress: String { carrier.exchange.peerAddress }
    func metadata(_ name: String) -> String? { carrier.exchange.metadata(name) }

    // MARK: Endings

    func reply(_ message: Bytes, trailers: Metadata) { close(.response(message), .ok, sent: message.count) }
    func finish(_ status: Status, trailers: Metadata) { close(.failure(status, trailers: trailers), status.code) }
    func fail(_ status: Status, trailers: Metadata) { finish(status, trailers: trailers) }

    /// The carrier has ended.
    func cancel() {
        let onCancel = onCancel
        fail(Status(Loop.now >= carrier.deadline ? .deadlineExceeded : .cancelled), trailers: Metadata())
        onCancel?()
    }

    var hasRoom: Bool { hasRoom(forBytes: 0) }
    func hasRoom(forBytes bytes: @autoclosure () -> Int) -> Bool { gathering.hasRoom(forBytes: bytes()) }

    /// Only a read waits for room. It would delay the other calls, so the client repeats it, and only that repeat counts.
    func whenRoom(_ work: @escaping () -> Void) {
        guard !isClosed else { return }
        let onCancel = onCancel
        isClosed = true
        self.onCancel = nil
        if let visit { carrier.store.requests.throttle.refund(visit) }
        onCancel?()
        gathering.end(index, .sendAlone)
    }

    private func close(_ ending: Gathering.Ending, _ code: StatusCode, sent: Int = 0) {
        guard !isClosed else { return }
        isClosed = true
        onCancel = nil
        if let visit { carrier.store.gate.end(visit, outcome: code.name, bytes: record.counts[.bytesIn] + UInt64(sent)) }
        carrier.store.onGatheredCallEnd?(self, code, UInt64(sent), gathering.began..<Loop.now)
        gathering.end(index, ending)
    }

    // MARK: Accounts

    // The carrier has counted the request.
    func noteDecodedRequest(bytes: Int) {}
    func countRequest() {}
    func countUnsent(_ bytes: Int) -> Bool { carrier.exchange.countUnsent(bytes) }
    var unreadBytes: (unsent: Int, held: Int) { carrier.exchange.unreadBytes }

    // MARK: Streams

    // No method that streams is gathered.
    var onMessage: ((RawSpan) -> Void)?
    var onHalfClose: (() -> Void)?
    var onWritable: (() -> Void)?
    var isWritable: Bool { false }
    func holdInput() {}
    func resumeInput() {}
    func countAsIdle() {}
    func countAsLongLived() {}
    func expireLate(with status: Status) {}
    func send(_ message: Bytes) { refuseStreaming() }
    func beginMessage(length: Int) { refuseStreaming() }
    func send(part: Bytes) { refuseStreaming() }
    func reply(_ message: any MessageSource, holding bytes: Int) { refuseStreaming() }

    private func refuseStreaming() { preconditionFailure("a gathered call has one small response") }
}
