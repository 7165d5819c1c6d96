import Base
import DequeModule
import NIOCore
import NIOEmbedded
import NIOHTTP1

/// Drives NIOHTTP1's request decoder (llhttp) on the caller's thread. Its embedded channel has no socket and no thread.
final class RequestParser {
    enum Part {
        case head(HTTPHead, Framing)
        case body(ByteBuffer)
        case end
        /// Nothing follows.
        case malformed(status: Int)
    }

    struct Framing {
        /// False for HTTP/1.0.
        var takesChunks = true
        /// The connection closes after the response.
        var isLast = false
    }

    private final class Collector: ChannelInboundHandler {
        typealias InboundIn = HTTPServerRequestPart
        var parts = Deque<Part>()

        func channelRead(context: ChannelHandlerContext, data: NIOAny) {
            switch unwrapInboundIn(data) {
            case .head(let request):
                let fields = request.headers.map { (name: $0.name.asciiLowercased, value: $0.value) }
                let head = HTTPHead(method: request.method.rawValue, target: request.uri, fields: fields).inOriginForm
                let isOld = request.version == .http1_0
                // The decoder reads nothing after a request for another protocol, which Java's HttpClient sends by default.
                let isLast = isOld || !request.isKeepAlive || request.method == .CONNECT || head["upgrade"] != nil
                parts.append(.head(head, Framing(takesChunks: !isOld, isLast: isLast)))
            case .body(let piece): parts.append(.body(piece))
            case .end: parts.append(.end)
            }
        }

        func errorCaught(context: ChannelHandlerContext, error: any Error) {
            parts.append(.malformed(status: error as? HTTPParserError == .headerOverflow ? 431 : 400))
        }
    }

    /// The decoder parses all that it is given. Slices keep it from running far ahead of the responses.
    private static let sliceBytes = 2 << 10
    /// About the memory of a part that waits.
    private static let partBytes = 256

    private let collector = Collector()
    private let channel: EmbeddedChannel
    private var backlog = ByteBuffer()
    /// Bytes that the decoder got since its last part. Its own limits do not count spaces.
    private var unparsedBytes = 0
    private var unparsedBeyondASCII = 0

    init() {
        var limits = NIOHTTPDecoderLimitConfiguration()
        (limits.maxHeaderFieldSize, limits.maxHeaderListSize) = (HTTPLimits.lineBytes, HTTPLimits.lineBytes)
        limits.maxHeaderFieldCount = HTTPLimits.fieldCount
        channel = EmbeddedChannel(handlers: [ByteToMessageHandler(HTTPRequestDecoder(limitConfiguration: limits)), collector])
    }

    deinit {
        channel.close(promise: nil)
        channel.embeddedEventLoop.run()
    }

    var hasInput: Bool { backlog.readableBytes > 0 || !collector.parts.isEmpty }
    var backlogBytes: Int { backlog.readableBytes }
    var heldBytes: Int { backlog.capacity + unparsedBytes + collector.parts.count * Self.partBytes }

    func append(_ bytes: RawSpan) {
        backlog.discardReadBytes()
        bytes.withUnsafeBytes { _ = backlog.writeBytes($0) }
    }

    /// Nil when more input is needed.
    func next() -> Part? {
        while collector.parts.isEmpty, backlogBytes > 0, let slice = backlog.readSlice(length: min(backlogBytes, Self.sliceBytes)) {
            if backlogBytes == 0 { backlog = ByteBuffer() }
            channel.pipeline.syncOperations.fireChannelRead(NIOAny(slice))
            unparsedBytes = collector.parts.isEmpty ? unparsedBytes + slice.readableBytes : 0
            unparsedBeyondASCII = unparsedBytes > 0 ? unparsedBeyondASCII + slice.withUnsafeReadableBytes(\.countBeyondASCII) : 0
            if unparsedBytes > 2 * HTTPLimits.lineBytes || unparsedBeyondASCII > HTTPLimits.fieldBytes { return .malformed(status: 431) }
        }
        return collector.parts.popFirst()
    }
}

extension String {
    /// `lowercased()` consults the Unicode tables for every character.
    var asciiLowercased: String {
        String(unsafeUninitializedCapacity: utf8.count) { target in
            for (place, byte) in utf8.enumerated() { target[place] = byte &- UInt8(ascii: "A") < 26 ? byte | 0x20 : byte }
            return utf8.count
        }
    }
}
