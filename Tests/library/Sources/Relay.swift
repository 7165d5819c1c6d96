import NIOCore
import NIOPosix
import SwiftwaterClient
import Synchronization

/// A TCP relay before a member. Requests always arrive; answers get lost after a set number of bytes.
final class Relay: Sendable {
    let endpoint: String
    private let allowance = Mutex(Int.max)
    private let listener = Mutex<(any Channel)?>(nil)

    init(to target: Int) async throws {
        let port = nextPort()
        endpoint = "127.0.0.1:\(port)"
        let channel = try await ServerBootstrap(group: .singletonMultiThreadedEventLoopGroup)
            .serverChannelOption(.socketOption(.so_reuseaddr), value: 1)
            .childChannelInitializer { client in
                ClientBootstrap(group: client.eventLoop)
                    .channelInitializer { $0.pipeline.addHandler(Forward(to: client, if: self.allows)) }
                    .connect(host: "127.0.0.1", port: target)
                    .flatMap { member in client.pipeline.addHandler(Forward(to: member) { _ in true }) }
            }
            .bind(host: "127.0.0.1", port: port).get()
        listener.withLock { $0 = channel }
    }

    var hasLostAnswers: Bool { allowance.withLock { $0 < 0 } }

    func loseAnswers(after bytes: Int = 0) { allowance.withLock { $0 = bytes } }

    func close() { listener.withLock { $0?.close(promise: nil) } }

    private func allows(_ bytes: Int) -> Bool {
        allowance.withLock {
            $0 -= bytes
            return $0 >= 0
        }
    }
}

private final class Forward: ChannelInboundHandler, Sendable {
    typealias InboundIn = ByteBuffer
    private let other: any Channel
    private let allows: @Sendable (Int) -> Bool

    init(to other: any Channel, if allows: @escaping @Sendable (Int) -> Bool) {
        self.other = other
        self.allows = allows
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        let bytes = unwrapInboundIn(data)
        if allows(bytes.readableBytes) { other.writeAndFlush(bytes, promise: nil) }
    }

    func channelInactive(context: ChannelHandlerContext) { other.close(promise: nil) }
}

extension Cluster {
    /// Gives `body` a client with an open session through a relay. With `detour`, its second endpoint is the member itself.
    func relayed(detour: Bool, _ body: (Relay, Swiftwater) async throws -> Void) async throws {
        let relay = try await Relay(to: ports[0])
        defer { relay.close() }
        try await Swiftwater.withClient(endpoints: [relay.endpoint] + (detour ? endpoints : []), options: Self.patient) { client in
            try await client.delete("nothing")
            try await body(relay, client)
        }
    }
}
