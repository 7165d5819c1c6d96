import Admission
import Base
import DequeModule

/// One share of a connection's unread responses, and the calls that wait until it has room.
struct OutputLane {
    /// Each kind has its own budget, so lists cannot starve watches or small reads on the same connection.
    enum Kind {
        case bulk
        /// Long-lived calls and small responses.
        case prompt
        /// A long-lived call whose client has stopped reading it. Its bytes count only against the server's total.
        case parked
    }

    var bytes = 0
    var waiting = Deque<(call: ServerCall, work: () -> Void)>()

    var hasRoom: Bool { bytes < SessionLink.pauseReadingAbove }
}

// Back-pressure across the calls of one connection.
extension ServerCall {
    /// A call with nothing unread may always send this much.
    private static let tinyBytes = 4 << 10
    private static let parkingDelay = Interval.milliseconds(500)

    /// Whether the client has read enough of its connection's responses to be sent more.
    public var hasRoom: Bool {
        guard let session else { return true }
        return lane == .bulk ? session.bulk.hasRoom : session.prompt.hasRoom
    }

    /// The same for a response of about `bytes`. A small response may overtake large ones.
    public func hasRoom(forBytes bytes: @autoclosure () -> Int) -> Bool {
        if hasRoom { return true }
        let bytes = bytes()
        if lane == .bulk, bytes <= Self.writableLimit { move(to: .prompt) }
        return hasRoom || bytes <= Self.tinyBytes && queuedBytes == 0
    }

    /// The bytes of responses that its connection has yet to write, and the memory that they hold. A message keeps all of its memory
    /// until its last byte is written.
    public var unreadBytes: (unsent: Int, held: Int) { (session?.outboundBytes ?? 0, session?.seat.outboundBytes ?? 0) }

    /// Calls `work` once there is room, unless the call is closed by then.
    public func whenRoom(_ work: @escaping () -> Void) {
        guard let session, !isClosed else { return }
        countRequest()
        if lane == .bulk { session.bulk.waiting.append((self, work)) } else { session.prompt.waiting.append((self, work)) }
        session.markDirty()
    }

    /// Marks a call that lasts as long as its client likes, such as a watch. Its client may stop reading for any time, so the handler
    /// must obey `isWritable`. The call does not count against `ServerOptions.maxConcurrentStreams`.
    public func countAsLongLived() {
        guard !isLongLived, let session else { return }
        isLongLived = true
        endUpload(session)
        move(to: .prompt)
        session.addLongLivedCall()
    }

    /// Accounts for `more` unread bytes, or fewer when negative.
    func countUnread(_ more: Int, _ session: ServerSession) {
        if laneBytes == 0 || more < 0 { readAt = session.core.now }
        if lane == .parked, more < 0 { move(to: .prompt) }
        laneBytes += more
        session.add(more, to: lane)
        session.core.account(outbound: more, of: session)
    }

    private func isStalled(at now: Instant) -> Bool { isLongLived && lane == .prompt && laneBytes > 0 && now >= readAt + Self.parkingDelay }

    fileprivate func parkIfStalled(_ session: ServerSession) { if isStalled(at: session.core.now) { perform(.checkWindow, session) } }

    func windowIsShut(_ session: ServerSession) {
        guard isStalled(at: session.core.now) else { return }
        move(to: .parked)
        session.markDirty()
    }

    private func move(to kind: OutputLane.Kind) {
        session?.add(-laneBytes, to: lane)
        session?.add(laneBytes, to: kind)
        lane = kind
    }
}

extension ServerSession {
    fileprivate func add(_ bytes: Int, to lane: OutputLane.Kind) {
        switch lane {
        case .bulk: bulk.bytes += bytes
        case .prompt: prompt.bytes += bytes
        case .parked: break
        }
    }

    /// Keeps streams that nobody reads from blocking the connection's other streams.
    func parkStalledStreams() {
        if !prompt.hasRoom { calls.forEach { $0.parkIfStalled(self) } }
    }

    /// Resumes a few waiting calls at a time: their responses come later, and take room.
    func useRoom(in lane: ReferenceWritableKeyPath<ServerSession, OutputLane>) {
        var hasRoom: Bool { self[keyPath: lane].hasRoom }
        // Calls that ended meanwhile count as abandoned for as long as they are held here.
        if !hasRoom { self[keyPath: lane].waiting.removeAll { $0.call.isClosed } }
        var begun = 0
        while hasRoom, begun < 8, let (call, work) = self[keyPath: lane].waiting.popFirst() {
            guard !call.isClosed else { continue }
            begun += 1
            work()
        }
        // These may have nothing to send, and nothing else would bring the others their turn.
        if hasRoom, !self[keyPath: lane].waiting.isEmpty { markDirty() }
    }
}
