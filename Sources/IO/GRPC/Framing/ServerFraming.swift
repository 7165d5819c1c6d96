import Base
import CNGHTTP2
import EventLoop

/// What a stream tells its call.
enum StreamEvent: BitwiseCopyable {
    /// The header block is complete.
    case head(isLast: Bool)
    case data(isLastFrame: Bool)
    case ended, malformed
    /// See `StreamStep.checkWindow`.
    case windowShut
}

/// What a session asks of its framing.
enum ConnectionStep {
    case ping, depart, lastWord
    case streamWindow(Int), connectionWindow(Int), streamLimit(Int)
    case refuse(stream: Int32)
    case complain(String)
}

/// The HTTP/2 half of a server's connection. It turns frames into `StreamEvent`s and steps into frames, and shares no state with other
/// connections. `ServerSession` acts on the events; on an I/O thread, `RelayedSession` records them for it.
class ServerFraming: HTTP2Session {
    let setup: HTTP2Setup
    /// The call whose header block is being read: header blocks are never interleaved (RFC 9113, 4.3).
    final unowned(unsafe) var reading: ServerStream?
    /// The last SETTINGS_MAX_CONCURRENT_STREAMS that was sent.
    final var streamLimit: Int
    private var scanner = FrameScanner()
    private var probe = BandwidthProbe()
    /// Of the trailers that are being read: gRPC requests have none.
    final var trailerBytes = 0
    /// The parts of `inboundBytes` that belong to no call.
    private var headerBlockBytes = 0
    private var streamTableBytes = 0
    private var unfedBytes = 0
    /// See `noteBacklog`.
    private var backlogBytes = 0

    /// What the peer was told about going away.
    enum Departure { case no, noticed, final }
    final private(set) var departure = Departure.no

    init(_ setup: HTTP2Setup, peer: String, flushList: FlushList) {
        (self.setup, streamLimit) = (setup, setup.maxConcurrentStreams ?? 0)
        super.init(peer: peer, flushList: flushList)
    }

    final func startFraming() {
        let (callbacks, options) = (Self.makeCallbacks(), HTTP2Setup.makeOptions())
        HTTP2Setup.liftLimitsOnClients(options)
        // `RequestSyntax` checks requests instead.
        nghttp2_option_set_no_http_messaging(options, 1)
        nghttp2_option_set_no_auto_ping_ack(options, 1)
        var session: OpaquePointer?
        let result = nghttp2_session_server_new2(&session, callbacks, Unmanaged.passUnretained(self).toOpaque(), options)
        precondition(result == 0, "out of memory")
        nghttp2_session_callbacks_del(callbacks)
        nghttp2_option_del(options)
        adopt(session!)
        setup.announce(on: session!)
    }

    // MARK: For subclasses to override

    var openCalls: Int { 0 }
    /// TLS knows by now who the client is.
    func meet(_ connection: TCPConnection) {}
    /// The events of this many bytes of input follow.
    func beginPiece(bytes: Int) {}
    /// Nil if the stream was refused. The caller retains the stream until `closeStream`.
    func openStream(_ id: Int32) -> ServerStream? { nil }
    /// Takes a `:path`, and returns whether to keep it among the request's fields.
    func keepsPath(_ path: UnsafeRawBufferPointer, of stream: ServerStream) -> Bool { true }
    func deliver(_ event: StreamEvent, _ bytes: UnsafeRawBufferPointer, to stream: ServerStream) {}
    func note(_ progress: OutputProgress, of stream: ServerStream) {}
    /// The stream is closed, or goes with the connection. Consumes `data`, a retained reference to it.
    func closeStream(_ data: UnsafeMutableRawPointer) {}
    /// These two count bytes that belong to no call, or release them when negative.
    func hold(inbound more: Int) {}
    func hold(unsent more: Int) {}

    // MARK: Input

    final func deliver(_ event: StreamEvent, to stream: ServerStream) {
        deliver(event, UnsafeRawBufferPointer(start: nil, count: 0), to: stream)
    }

    override func receive(_ bytes: UnsafeRawBufferPointer) -> Bool {
        beginPiece(bytes: bytes.count)
        scanner.pass(bytes) { _ = super.receive($0) }
        // Huffman codes unpack to less than twice their size.
        set(&headerBlockBytes, to: 2 * scanner.unfinishedHeaderBytes + (reading?.request.memoryBytes ?? 0))
        // nghttp2's tables of streams never shrink. A refused stream stays in them until its reset is sent.
        let streams = min(openCalls + queuedFrames, streamLimit)
        set(&streamTableBytes, to: max(streamTableBytes, (streams - Self.uncountedStreams) * Self.tableBytesPerStream))
        return failure == nil
    }

    private static let uncountedStreams = 256
    private static let tableBytesPerStream = 44

    /// Changes a part of `inboundBytes`. Over the connection's own limit, the next call is refused.
    private func set(_ part: inout Int, to bytes: Int) {
        guard bytes != part, session != nil else { return }
        hold(inbound: bytes - part)
        part = bytes
    }

    override func noteBacklog(bytes: Int) {
        guard bytes != backlogBytes, isOpen else { return }
        hold(unsent: bytes - backlogBytes)
        backlogBytes = bytes
    }

    override func noteUnfed(bytes: Int) { set(&unfedBytes, to: bytes) }

    override func end() {
        set(&headerBlockBytes, to: 0)
        set(&streamTableBytes, to: 0)
        set(&unfedBytes, to: 0)
        noteBacklog(bytes: 0)
        super.end()
    }

    // MARK: Output

    final func pingReceived(_ payload: UInt64) { if !probe.holds(payload) { answerPing(payload) } }

    final override func willFlush(at now: Instant) -> Instant? {
        if probe.takeAnswer(unsentBytes: outboundBytes, now: now) { answerPing(BandwidthProbe.payload) }
        return probe.deadline
    }

    private func answerPing(_ payload: UInt64) {
        guard let session else { return }
        owedAcknowledgements += 1
        withUnsafeBytes(of: payload) {
            _ = nghttp2_submit_ping(session, UInt8(NGHTTP2_FLAG_ACK.rawValue), $0.assumingMemoryBound(to: UInt8.self).baseAddress)
        }
    }

    final func apply(_ step: ConnectionStep) {
        switch step {
        case .ping: ping()
        case .depart: announceDeparture()
        case .lastWord: if let session { sayLastWord(on: session) }
        case .streamWindow(let bytes): announce(NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, bytes)
        case .connectionWindow(let bytes):
            guard let session else { return }
            nghttp2_session_set_local_window_size(session, UInt8(NGHTTP2_FLAG_NONE.rawValue), 0, Int32(clamping: bytes))
            markDirty()
        case .streamLimit(let limit):
            streamLimit = limit
            announce(NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, limit)
        case .refuse(let stream): resetStream(stream, NGHTTP2_REFUSED_STREAM)
        case .complain(let text): noteComplaint(text)
        }
    }

    private func announce(_ id: nghttp2_settings_id, _ value: Int) {
        guard let session else { return }
        var setting = nghttp2_settings_entry(settings_id: Int32(id.rawValue), value: UInt32(value))
        nghttp2_submit_settings(session, UInt8(NGHTTP2_FLAG_NONE.rawValue), &setting, 1)
        markDirty()
    }

    // MARK: Leaving

    /// Lets calls in flight finish and takes no new ones: first a notice, so that calls already on their way are
    /// still taken, then, a round trip later, the last word (RFC 9113, 6.8).
    private func announceDeparture() {
        guard departure == .no, let session else { return }
        guard hasSettings else { return fail("the server is shutting down") }
        departure = .noticed
        nghttp2_submit_shutdown_notice(session)
        ping()
    }

    /// The answer to a ping came.
    func pingAcknowledged() {
        guard departure == .noticed, let session else { return }
        sayLastWord(on: session)
    }

    private func sayLastWord(on session: OpaquePointer) {
        departure = .final
        nghttp2_submit_goaway(
            session, UInt8(NGHTTP2_FLAG_NONE.rawValue), nghttp2_session_get_last_proc_stream_id(session),
            NGHTTP2_NO_ERROR.rawValue, nil, 0)
        markDirty()
    }
}
