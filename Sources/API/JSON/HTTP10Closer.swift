import NIOCore
import NIOHTTP1

/// Gives each request of HTTP/1.0 a `Connection: close` (RFC 9112, 9.3): clients such as ApacheBench read until the connection ends.
/// Handlers further in do not learn the version.
final class HTTP10Closer: ChannelInboundHandler {
    typealias InboundIn = HTTPServerRequestPart
    typealias InboundOut = HTTPServerRequestPart

    /// On the channel's thread.
    static func add(to channel: any Channel) throws {
        let pipeline = channel.pipeline.syncOperations
        try pipeline.addHandler(HTTP10Closer(), position: .after(pipeline.handler(type: ByteToMessageHandler<HTTPRequestDecoder>.self)))
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard case .head(var request) = unwrapInboundIn(data), request.version == .http1_0 else { return context.fireChannelRead(data) }
        request.headers.replaceOrAdd(name: "Connection", value: "close")
        context.fireChannelRead(wrapInboundOut(.head(request)))
    }
}
