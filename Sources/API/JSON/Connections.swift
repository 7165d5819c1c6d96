import Base
import HTTPTypes
import NIOCore
import NIOHTTPTypes
import Server

/// All connections of a gateway, so that nobody keeps others out by being connected:
///
/// - While there are as many as may be, the host with the most idle connections gives one up for a new one: the one whose client has been
///   silent for the longest; else the oldest stream that only waits for news, whose client goes on from where it was; else one whose
///   client reads nothing or waits for a lock.
/// - While all of them are being answered, a new one is *spare*: it is for probes alone, and the oldest gives way to the next.
/// - A client that takes too long to send its request loses its connection.
/// - So does one that sends a long body in tiny pieces.
/// - So does a slow reader, while room for answers is short. Otherwise only `HTTPDoor` drops readers: it sees their sockets.
///
/// Confined to the gateway's network thread.
final class Connections {
    fileprivate let limits: GatewayLimits
    private var all: [ObjectIdentifier: Connection] = [:]
    private var isEnding = false

    init(_ limits: GatewayLimits) { self.limits = limits }

    fileprivate func enter(_ newcomer: Connection) {
        guard all[ObjectIdentifier(newcomer)] == nil else { return }
        let ordinary = all.values.filter { !$0.isSpare }
        if ordinary.count >= limits.connections {
            let idle = ordinary.filter { $0.waitsForClient || $0.waitsForNews || $0.mayWaitForEver }.largestGroup(by: \.host)
            if let silent = idle.filter(\.waitsForClient).longestSilent ?? idle.filter(\.waitsForNews).longestSilent ?? idle.longestSilent {
                silent.close()
            } else {
                newcomer.isSpare = true
                let spare = all.values.filter(\.isSpare)
                if spare.count >= limits.spareConnections { spare.largestGroup(by: \.host).longestSilent?.close() }
            }
        }
        all[ObjectIdentifier(newcomer)] = newcomer
        if isEnding { newcomer.endWhenIdle() }
    }

    fileprivate func leave(_ connection: Connection) { all[ObjectIdentifier(connection)] = nil }

    /// Each connection ends once nothing on it is being answered, from now on.
    func endIdle() {
        isEnding = true
        for connection in all.values { connection.endWhenIdle() }
    }

    /// Ends connections that are too slow. To be called every second or so. `unsentBytes`: of all long answers.
    func endStalled(unsentBytes: Int) {
        let now = NIODeadline.now()
        let isRoomShort = unsentBytes > limits.answerBytesHeld.all / 2
        for connection in all.values {
            if isRoomShort, let since = connection.isUnreadSince, now - since > .seconds(limits.writeSeconds) {
                connection.close()
            } else if let since = connection.isReadingSince, now - since > .seconds(limits.bodySeconds) {
                connection.refuse(.requestTimeout, "the request did not arrive within \(limits.bodySeconds) seconds\n")
            }
        }
    }
}

extension [Connection] {
    fileprivate var longestSilent: Connection? { self.min { $0.heardAt < $1.heardAt } }
}

/// What is to be done when a client goes away before it is answered.
struct Departure: Sendable {
    let leave: @Sendable () -> Void
}

/// Stands between HTTP's messages and Hummingbird, and knows who waits for whom.
final class Connection: ChannelDuplexHandler, RemovableChannelHandler {
    typealias InboundIn = HTTPRequestPart
    typealias InboundOut = HTTPRequestPart
    typealias OutboundIn = HTTPResponsePart
    typealias OutboundOut = HTTPResponsePart

    /// Of one request's header fields, as over HTTP/2. Only the request line may be longer.
    private static let maxFieldBytes = 16 << 10
    /// In the headers of one request. `String` compares a run of combining marks in quadratic time.
    private static let maxBytesBeyondASCII = 2 << 10

    /// More than one read can bring. Only when a client has gone does NIO read on, through all that the client has left behind.
    private static let maxUnanswered = 500

    private let connections: Connections
    /// The hash of the client's host.
    fileprivate let host: Int
    private var context: ChannelHandlerContext?
    let unparsed: UnparsedBytes
    /// Answers nothing but probes.
    fileprivate var isSpare = false
    /// When the client was last heard.
    fileprivate private(set) var heardAt = NIODeadline.now()
    /// Requests that are not answered to their end.
    private var unanswered = 0
    /// Since when a request is coming whose end is not here.
    private var arrivingSince: NIODeadline?
    /// Of the newest request's body, as far as it has come.
    private var bodyPieces = 0
    private var bodyBytes = 0
    /// Pieces of answers that the system has not taken, and when it last took one.
    private var unsent = 0
    private var sentAt = NIODeadline.now()
    private var lastWrite: EventLoopFuture<Void>?
    /// Whether an answer has begun and not ended, and whether it is the last one.
    private var isAnswering = false
    private var isLast = false
    /// Of the answer that comes next, or is under way: given back when the last byte of it is sent.
    private var room: Shares.Place?
    /// The connection closes after the answer to the newest request, and that answer says so.
    private var isOver = false
    /// The member stops: the next answer is the last, whatever waits behind it.
    private var isEnding = false
    /// What is to be done if the client goes away before it is answered, and whether it has gone: it says no more, as far as we can tell.
    private var departure: Departure?
    private var isGone = false
    /// Whether this handler has answered in Hummingbird's place; what either side still says is dropped.
    private var isRefused = false

    init(_ connections: Connections, from host: Substring) {
        (self.connections, self.host) = (connections, host.hashValue)
        // More than a head may have, so that a long one still gets its refusal.
        unparsed = UnparsedBytes(limit: 2 * connections.limits.headerBytes)
    }

    fileprivate var waitsForClient: Bool { unanswered == 0 || arrivingSince != nil }
    fileprivate var waitsForNews: Bool { isAnswering && unsent == 0 }
    fileprivate var isUnreadSince: NIODeadline? { unsent > 0 ? sentAt : nil }
    fileprivate var mayWaitForEver: Bool { departure != nil || unsent > 0 && .now() - sentAt > .seconds(1) }
    /// Not while an earlier request is being answered: then this one waits for us.
    fileprivate var isReadingSince: NIODeadline? { unanswered <= 1 ? arrivingSince : nil }

    func handlerAdded(context: ChannelHandlerContext) {
        self.context = context
        let (channel, limits) = (context.channel, connections.limits)
        // Bytes in the system's buffer no longer count as an unsent answer. Where this fails, the buffer keeps its default size.
        channel.setOption(.socketOption(.so_sndbuf), value: SocketOptionValue(limits.sendBufferBytes)).whenFailure { _ in }
        // Little at a time, so that clients with hundreds of requests in a row do not keep the others waiting.
        channel.setOption(.maxMessagesPerRead, value: 1).whenFailure { _ in }
        channel.setOption(.recvAllocator, value: FixedSizeRecvByteBufferAllocator(capacity: limits.readBytes)).whenFailure { _ in }
        if context.channel.isActive { connections.enter(self) }
    }

    func handlerRemoved(context: ChannelHandlerContext) {
        connections.leave(self)
        clientLeft()
        self.context = nil
    }

    func channelActive(context: ChannelHandlerContext) {
        connections.enter(self)
        context.fireChannelActive()
    }

    func channelInactive(context: ChannelHandlerContext) {
        connections.leave(self)
        clientLeft()
        context.fireChannelInactive()
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if case .inputClosed? = event as? ChannelEvent { clientLeft() }
        context.fireUserInboundEventTriggered(event)
    }

    private func clientLeft() {
        isGone = true
        departure.take()?.leave()
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        unparsed.count = 0
        guard !isRefused else { return }
        heardAt = .now()
        var data = data
        switch unwrapInboundIn(data) {
        case .head(var request):
            unanswered += 1
            guard unanswered <= Self.maxUnanswered else { return refuse(.tooManyRequests, "too many requests wait on this connection\n") }
            // `Host` is no longer among the fields.
            let fieldBytes = request.headerFields.reduce(request.authority?.utf8.count ?? 0) {
                $0 + $1.name.rawName.utf8.count + $1.withUnsafeBytesOfValue(\.count)
            }
            guard fieldBytes <= Self.maxFieldBytes else { return refuse(.requestHeaderFieldsTooLarge, "the headers have over 16 KiB\n") }
            let inHost = request.authority?.utf8.count { $0 >= 0x80 } ?? 0
            let beyondASCII = request.headerFields.reduce(inHost) { $0 + $1.withUnsafeBytesOfValue { $0.count { $0 >= 0x80 } } }
            guard beyondASCII <= Self.maxBytesBeyondASCII else {
                return refuse(.badRequest, "the headers have over 2 KiB that are not ASCII\n")
            }
            if request.endsConnection {
                isOver = true
                // The one spelling that Hummingbird knows.
                request.headerFields[.connection] = "close"
                data = wrapInboundOut(.head(request))
            }
            arrivingSince = heardAt
            (bodyPieces, bodyBytes) = (0, 0)
            if isSpare, !Routes.isForOperators(request.path?[...] ?? "") {
                return refuse(.serviceUnavailable, "this member answers as many requests as it can: try again, or ask another\n")
            }
        case .body(let piece):
            bodyPieces += 1
            bodyBytes += piece.readableBytes
            if bodyPieces > connections.limits.bodyPieces, bodyBytes < bodyPieces * connections.limits.pieceBytes {
                return refuse(.badRequest, "the body comes in pieces of a few bytes: send larger ones\n")
            }
        case .end: arrivingSince = nil
        }
        context.fireChannelRead(data)
    }

    /// The responder says what is to be done when the client leaves, and hands over the room of a long answer before the answer itself. Hummingbird's writer cannot tell when it is sent:
    /// it only learns, too late, that the connection takes no more.
    func triggerUserOutboundEvent(context: ChannelHandlerContext, event: Any, promise: EventLoopPromise<Void>?) {
        switch event {
        case let room as Shares.Place: self.room = room
        case let departure as Departure: if isGone { departure.leave() } else { self.departure = departure }
        default: return context.triggerUserOutboundEvent(event, promise: promise)
        }
        promise?.succeed()
    }

    func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
        guard !isRefused else {
            promise?.fail(ChannelError.ioOnClosedChannel)
            return
        }
        switch unwrapOutboundIn(data) {
        case .head(var answer):
            let closes = isSpare || isEnding || isOver && unanswered == 1
            if closes, answer.status.kind != .informational { answer.headerFields[.connection] = "close" }
            isLast = answer.headerFields[.connection] == "close"
            isAnswering = answer.status.kind != .informational
            context.write(wrapOutboundOut(.head(answer)), promise: promise)
        case .body:
            context.write(data, promise: counted(promise, context, isEnd: false))
        case .end:
            unanswered -= 1
            isAnswering = false
            departure = nil
            // The next one's time begins now.
            if unanswered > 0, arrivingSince != nil { arrivingSince = .now() }
            context.write(data, promise: counted(promise, context, isEnd: true))
        }
    }

    private func counted(
        _ promise: EventLoopPromise<Void>?, _ context: ChannelHandlerContext, isEnd: Bool
    ) -> EventLoopPromise<Void> {
        if unsent == 0 { sentAt = .now() }
        unsent += 1
        let promise = promise ?? context.eventLoop.makePromise()
        lastWrite = promise.futureResult
        let room = isEnd ? self.room.take() : nil
        promise.futureResult.assumeIsolated().whenComplete { [self] _ in
            withExtendedLifetime(room) {}
            unsent -= 1
            sentAt = .now()
            if isEnd, isLast { close() }
        }
        return promise
    }

    /// Delays a close until the last write is sent, because a close drops unsent bytes. Hummingbird closes at its idle timeout and at a
    /// stop. After a client's FIN, NIO turns our half-close into a full close.
    func close(context: ChannelHandlerContext, mode: CloseMode, promise: EventLoopPromise<Void>?) {
        guard mode != .input, let lastWrite else { return context.close(mode: mode, promise: promise) }
        lastWrite.assumeIsolated().whenComplete { _ in context.close(mode: mode, promise: promise) }
    }

    fileprivate func close() {
        connections.leave(self)
        context?.close(promise: nil)
    }

    /// Asks Hummingbird to close after the current answer. After `GatewayLimits.grace` the connection closes anyway.
    fileprivate func endWhenIdle() {
        isEnding = true
        let grace = TimeAmount.nanoseconds(Int64(connections.limits.grace.nanoseconds))
        context?.eventLoop.assumeIsolated().scheduleTask(in: grace) { [self] in close() }
        context?.fireUserInboundEventTriggered(ChannelShouldQuiesceEvent())
    }

    /// Answers, and hangs up. Where an answer has begun there is nothing to be said any more.
    fileprivate func refuse(_ status: HTTPResponse.Status, _ text: String) {
        guard let context, !isRefused else { return }
        isRefused = true
        guard unanswered == 1, !isAnswering else { return close() }
        var answer = HTTPResponse(
            status: status,
            headerFields: [.connection: "close", .contentType: "text/plain; charset=utf-8", .contentLength: "\(text.utf8.count)"])
        // A bad request stays bad.
        if status != .badRequest, status != .requestHeaderFieldsTooLarge { answer.headerFields[.retryAfter] = "1" }
        context.write(wrapOutboundOut(.head(answer)), promise: nil)
        context.write(wrapOutboundOut(.body(ByteBuffer(string: text))), promise: nil)
        let sent = context.eventLoop.makePromise(of: Void.self)
        sent.futureResult.assumeIsolated().whenComplete { [self] _ in close() }
        context.writeAndFlush(wrapOutboundOut(.end(nil)), promise: sent)
    }
}

@available(*, unavailable)
extension Connection: Sendable {}

extension HTTPRequest {
    /// Its client says so, or asks for another protocol, as Java's `HttpClient` does: NIO's decoder reads nothing behind such a request.
    fileprivate var endsConnection: Bool {
        if method == .connect || headerFields[.upgrade] != nil { return true }
        let options = headerFields[.connection]?.utf8.split { $0 == UInt8(ascii: ",") || $0 == UInt8(ascii: " ") } ?? []
        return options.contains { $0.lazy.map { $0 | 0x20 }.elementsEqual("close".utf8) }
    }
}
