@_spi(Sabotage) import Base
import DequeModule
public import Keyspace

/// Keeps the responses of one stream in order. A large revision is sent in parts and nothing may come between them, so later responses
/// wait here. `Head` is what the transport sends with each part.
public struct WatchBacklog<Head, Message> {
    private enum Response {
        case message(Message)
        indirect case large(Head, RevisionParts)
    }

    private var responses = Deque<(response: Response, bytes: Int)>()
    private let limits: WatchLimits
    /// The memory that waiting responses hold.
    public private(set) var bytes = 0

    public init(_ limits: WatchLimits) { self.limits = limits }

    /// Each response counts some bytes.
    @inlinable public var isEmpty: Bool { bytes == 0 }

    /// Returns false, and keeps nothing, if the message can be sent at once.
    @inlinable public mutating func holdsBack(_ message: Message, bytes size: Int) -> Bool { !isEmpty && hold(message, bytes: size) }

    @usableFromInline mutating func hold(_ message: Message, bytes size: Int) -> Bool {
        guard limits.sabotage != .progressPassesLarge || size > 0 else { return false }
        append(.message(message), bytes: 64 + size)
        return true
    }

    public mutating func append(_ reader: RevisionReader, _ form: WatchRequest.Form, takesFragments: Bool, head: Head) {
        append(.large(head, RevisionParts(reader, form, takesFragments: takesFragments, limits)), bytes: 512 + reader.ownBytes)
    }

    /// Reads on in the first response, which is large. Nil: this step has found nothing to send yet.
    public mutating func nextPart() -> (head: Head, part: RevisionPart)? {
        guard case .large(let head, var parts)? = responses.first?.response else { return nil }
        let heldBefore = parts.heldBytes
        let part = parts.next()
        responses[0] = (.large(head, parts), responses[0].bytes + parts.heldBytes - heldBefore)
        bytes += parts.heldBytes - heldBefore
        if parts.isAtEnd { removeFirst() }
        return part.map { (head, $0) }
    }

    /// The next message that no longer waits for a large response.
    public mutating func nextMessage() -> Message? {
        guard case .message(let message)? = responses.first?.response else { return nil }
        removeFirst()
        return message
    }

    public func holdsReader(where test: (RevisionReader) -> Bool) -> Bool {
        responses.contains { if case .large(_, let parts) = $0.response { test(parts.start) } else { false } }
    }

    public mutating func removeAll() { (responses, bytes) = ([], 0) }

    private mutating func append(_ response: Response, bytes size: Int) {
        responses.append((response, size))
        bytes += size
    }

    private mutating func removeFirst() {
        bytes -= responses.removeFirst().bytes
        if isEmpty { responses = [] }
    }
}
