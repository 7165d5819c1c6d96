import Base
import DequeModule
import GRPC
import Keyspace
import Server
import Wire

/// Keeps the responses of one Watch stream in order. Nothing may come between the parts of a large response, so later ones wait here.
///
/// Confined to the member's loop.
final class EtcdWatchOutput {
    private enum Response {
        case encoded(Bytes)
        indirect case large(LargeWatchResponse)

        var bytes: Int {
            switch self {
            case .encoded(let message): 64 + message.count
            case .large(let response): 512 + response.start.ownBytes
            }
        }
    }

    private let call: any Exchange
    private var backlog = Deque<Response>()
    private var backlogBytes = 0

    init(_ call: any Exchange) { self.call = call }

    var hasBacklog: Bool { !backlog.isEmpty }
    /// Whether another large response may be queued. It takes little memory until it is sent.
    var takesLarge: Bool { backlogBytes < ServerCall.writableLimit }
    var isWritable: Bool { hasBacklog ? takesLarge : call.isWritable }

    func hasRoom(forBytes bytes: @autoclosure () -> Int) -> Bool {
        hasBacklog ? backlogBytes + bytes() < ServerCall.writableLimit : call.isWritable && call.hasRoom(forBytes: bytes())
    }

    func holdsReader(where test: (RevisionReader) -> Bool) -> Bool {
        backlog.contains { if case .large(let response) = $0 { test(response.start) } else { false } }
    }

    func send(_ message: Bytes) { if hasBacklog { append(.encoded(message)) } else { call.send(message) } }

    func send(_ response: LargeWatchResponse) { append(.large(response)) }

    /// Sends one part of the first large response. After its last part, sends the messages that waited for it.
    func step(_ codec: Wire.Codec) throws(Status) {
        guard case .large(var response) = backlog.first else { return }
        let isComplete = try response.step(call, codec)
        backlog[0] = .large(response)
        guard isComplete else { return }
        removeFirst()
        while case .encoded(let message) = backlog.first {
            removeFirst()
            call.send(message)
        }
    }

    func discard() { while hasBacklog { removeFirst() } }

    private func append(_ response: Response) {
        backlog.append(response)
        backlogBytes += response.bytes
        call.countUnsent(response.bytes)
    }

    private func removeFirst() {
        let bytes = backlog.removeFirst().bytes
        backlogBytes -= bytes
        call.countUnsent(-bytes)
        if backlog.isEmpty { backlog = [] }
    }
}
