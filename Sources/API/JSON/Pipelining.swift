import NIOCore
import NIOHTTPTypes

/// Hands Hummingbird one request at a time, and reads no more while others wait here. Otherwise it answers all that a client has sent in a
/// row without a pause, and a few hundred such clients keep a probe waiting for seconds.
///
/// NIO's `HTTPServerPipelineHandler` would also hold back the client's FIN behind a single request, which must end a wait for a lock.
final class Pipelining: ChannelDuplexHandler, RemovableChannelHandler {
    typealias InboundIn = HTTPRequestPart
    typealias InboundOut = HTTPRequestPart
    typealias OutboundIn = HTTPResponsePart

    private enum Input {
        case part(HTTPRequestPart)
        case error(any Error)
        case closed
    }

    /// Bounded by `Connection.maxUnanswered`.
    private var waiting = CircularBuffer<Input>()
    private var isAnswering = false
    private var owesRead = false

    func channelRead(context: ChannelHandlerContext, data: NIOAny) { take(.part(unwrapInboundIn(data)), context) }

    func errorCaught(context: ChannelHandlerContext, error: any Error) { take(.error(error), context) }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if case .inputClosed? = event as? ChannelEvent { take(.closed, context) } else { context.fireUserInboundEventTriggered(event) }
    }

    func channelInactive(context: ChannelHandlerContext) {
        waiting.removeAll()
        context.fireChannelInactive()
    }

    func read(context: ChannelHandlerContext) {
        if waiting.isEmpty { context.read() } else { owesRead = true }
    }

    func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
        context.write(data, promise: promise)
        guard case .end = unwrapOutboundIn(data) else { return }
        isAnswering = false
        guard !waiting.isEmpty else { return }
        // In a task of its own: other connections have their turn first.
        context.eventLoop.assumeIsolated().execute { [self] in
            passOn(context)
            context.fireChannelReadComplete()
            guard owesRead, waiting.isEmpty else { return }
            owesRead = false
            context.read()
        }
    }

    private func take(_ input: Input, _ context: ChannelHandlerContext) {
        waiting.append(input)
        if waiting.count == 1 { passOn(context) }
    }

    private func passOn(_ context: ChannelHandlerContext) {
        while let next = waiting.first {
            if case .part(.head) = next {
                guard !isAnswering else { return }
                isAnswering = true
            }
            switch waiting.removeFirst() {
            case .part(let part): context.fireChannelRead(wrapInboundOut(part))
            case .error(let error): context.fireErrorCaught(error)
            case .closed: context.fireUserInboundEventTriggered(ChannelEvent.inputClosed)
            }
        }
    }
}

@available(*, unavailable)
extension Pipelining: Sendable {}
