import NIOCore

/// Stands before NIO's decoder, and closes a connection that sends bytes from which no part of a request comes. The decoder's own limits
/// do not count spaces, and it keeps them all while a header is unfinished.
final class UnparsedBytes: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer

    private let limit: Int
    /// `Connection` sets it to zero with each part.
    var count = 0

    init(limit: Int) { self.limit = limit }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        count += unwrapInboundIn(data).readableBytes
        context.fireChannelRead(data)
        if count > limit { context.close(promise: nil) }
    }
}
