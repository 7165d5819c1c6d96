import Base
import EventLoop
import GRPC
import Keyspace
import Wire

/// Watches the keys of a bench at another member, and tells how long after the answer to a write its event comes. Confined to its loop.
final class BenchWatcher {
    private let channel: Channel
    private let stream: ClientStream
    private let codec = Wire.Codec()
    /// By revision: writes that were answered and not told yet, and those told before their answer came.
    private var answered: [UInt64: Instant] = [:]
    private var told: Set<UInt64> = []
    /// Gets how late an event was: 0 when it came before the answer.
    var onEvent: (Interval) -> Void = { _ in }
    /// Events without an answer that are remembered: writes of others, and writes that failed.
    private static let mostTold = 100_000

    /// `onReady` is called once the member watches, or cannot.
    init(_ channel: Channel, onReady: @escaping () -> Void) {
        self.channel = channel
        stream = channel.stream(MethodPath(Wire.Path.kvWatch))
        var onReady: (() -> Void)? = onReady
        func ready() {
            onReady?()
            onReady = nil
        }
        stream.onMessage = { [unowned self] span in
            ready()
            hear(span)
        }
        stream.onEnd = { _, _ in ready() }
        stream.send(codec.encode(Wire.WatchRequest(.prefix("bench/"))))
        stream.finishSending()
    }

    func close() {
        stream.cancel()
        channel.close()
    }

    /// A Set was answered.
    func heard(answer: Bytes, at now: Instant) {
        let set = Operation.set(key: Bytes(), value: .data(Bytes()))
        guard let revision = try? answer.withSpan({ try codec.decodeResponse(to: set, $0) }).revision else { return }
        if told.remove(revision) != nil { onEvent(.zero) } else { answered[revision] = now }
    }

    private func hear(_ span: RawSpan) {
        guard let message = try? codec.decodeWatchResponse(span) else { return stream.cancel() }
        let now = channel.loop.now
        for change in message.changes {
            if let at = answered.removeValue(forKey: change.revision) {
                onEvent(now - at)
            } else {
                if told.count == Self.mostTold { told.removeAll() }
                told.insert(change.revision)
            }
        }
    }
}
