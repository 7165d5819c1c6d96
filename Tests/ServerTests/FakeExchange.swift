import Base
import GRPC
@testable import Server

/// Records what a call is sent. The test plays the client.
final class FakeExchange: Exchange {
    let peerAddress = "127.0.0.1:1"
    private(set) var messages: [Bytes] = []
    private(set) var status: Status?
    private(set) var trailers = Metadata()
    private(set) var isHeld = false
    private(set) var unsent = 0
    private var awaitingRoom: [() -> Void] = []
    var onCancel: (() -> Void)?
    var onMessage: ((RawSpan) -> Void)?
    var onHalfClose: (() -> Void)?
    var onWritable: (() -> Void)?
    var isWritable = true { didSet { if isWritable { onWritable?() } } }
    var hasRoom = true { didSet { if hasRoom { for work in exchange(&awaitingRoom, with: []) { work() } } } }
    var unreadBytes = (unsent: 0, held: 0)
    var isClosed: Bool { status != nil }

    func cancel() {
        finish(Status(.cancelled), trailers: Metadata())
        onCancel.take()?()
    }

    func metadata(_ name: String) -> String? { nil }
    func holdInput() { isHeld = true }
    func resumeInput() { isHeld = false }
    func send(_ message: Bytes) { if !isClosed { messages.append(message) } }
    func beginMessage(length: Int) {}
    func send(part: Bytes) { send(part) }
    func reply(_ message: any MessageSource, holding bytes: Int) { finish(.ok, trailers: Metadata()) }
    func finish(_ status: Status, trailers: Metadata) { if !isClosed { (self.status, self.trailers) = (status, trailers) } }
    func fail(_ status: Status, trailers: Metadata) { finish(status, trailers: trailers) }
    func expireLate(with status: Status) {}
    func hasRoom(forBytes bytes: @autoclosure () -> Int) -> Bool { hasRoom }
    func whenRoom(_ work: @escaping () -> Void) { awaitingRoom.append(work) }
    func noteDecodedRequest(bytes: Int) {}
    func countRequest() {}
    func countAsIdle() {}
    func countAsLongLived() {}

    func reply(_ message: Bytes, trailers: Metadata) {
        send(message)
        finish(.ok, trailers: trailers)
    }

    func countUnsent(_ bytes: Int) -> Bool {
        unsent += bytes
        return !isClosed
    }
}
