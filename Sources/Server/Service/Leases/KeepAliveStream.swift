import Base
import DequeModule
import Keyspace
import Wire

/// A client that keeps leases alive. One HTTP/2 window holds 150,000 keep-alives, so the stream submits only a few at a time.
final class KeepAliveStream {
    /// With so many keep-alives unanswered, the stream's window stays closed.
    private static let mostWaiting = 1_000
    /// The busy streams share so many keep-alives in flight, and each has at least one.
    private static let sharedWindow = 4_096
    /// What a slot of `unasked` counts against the server's memory limit: a deque may have twice the room that it uses.
    private static let unaskedBytes = 16

    private let call: Call
    private let encode: (Lease, _ revision: UInt64) -> Bytes
    /// Leases that the client has named and the replica has not been asked about yet.
    private var unasked = Deque<UInt64>()
    /// One slot for each keep-alive in flight; nil until its answer comes.
    private var answers = Deque<Bytes?>()
    private var sentCount = 0
    private var isHalfClosed = false
    private var isBusy = false {
        didSet { if isBusy != oldValue { call.store.leases.busyStreams += isBusy ? 1 : -1 } }
    }

    init(_ call: Call, _ encode: @escaping (Lease, UInt64) -> Bytes) {
        (self.call, self.encode) = (call, encode)
        call.whenEnded { self.isBusy = false }
    }

    func take(_ lease: UInt64) {
        call.store.load.count(1, as: .requests, for: call.record)
        unasked.append(lease)
        call.exchange.countUnsent(Self.unaskedBytes)
        advance()
    }

    func halfClose() {
        isHalfClosed = true
        advance()
    }

    /// A client that asks faster than it reads, or than it is answered, waits.
    func advance() {
        guard !call.isClosed else { return }
        let (exchange, leases) = (call.exchange, call.store.leases)
        let window = min(1 + Self.sharedWindow / (leases.busyStreams + 1), Self.mostWaiting)
        while answers.count < window, exchange.isWritable, let lease = unasked.popFirst() {
            exchange.countUnsent(-Self.unaskedBytes)
            leases.keepAlive(call, lease) { [self, number = sentCount + answers.count] in answer(number, encode($0, $1)) }
            answers.append(nil)
        }
        isBusy = !answers.isEmpty
        let waiting = unasked.count + answers.count
        if waiting >= Self.mostWaiting || !exchange.isWritable { exchange.holdInput() } else { exchange.resumeInput() }
        guard waiting == 0 else { return }
        // An idle stream keeps no room from a burst.
        (answers, unasked) = ([], [])
        if isHalfClosed { call.finish() }
    }

    private func answer(_ number: Int, _ message: Bytes) {
        answers[number - sentCount] = message
        while case .some(.some(let message)) = answers.first {
            answers.removeFirst()
            sentCount += 1
            call.send(message)
        }
        advance()
    }
}
