import Glibc
import HummingbirdCore
import Logging
import NIOCore
import NIOPosix
import Server

/// The gateway's network thread: HTTP/1.1 on sockets that somebody else has accepted.
struct HTTPThread: Sendable {
    private let loop: any EventLoop
    private let connections: NIOLoopBoundBox<Connections>
    private let responder: Responder
    private let limits: GatewayLimits
    private let log: Logger
    /// Looks at the connections every second.
    private let watch: RepeatedTask

    init(_ limits: GatewayLimits, _ responder: Responder, log: Logger) {
        var quiet = log
        quiet.logLevel = max(log.logLevel, .warning)
        self.log = quiet
        let loop = MultiThreadedEventLoopGroup(numberOfThreads: 1).next()
        self.loop = loop
        let connections = NIOLoopBoundBox.makeBoxSendingValue(Connections(limits), eventLoop: loop)
        self.connections = connections
        watch = loop.scheduleRepeatedTask(initialDelay: .seconds(1), delay: .seconds(1)) { _ in
            connections.value.endStalled(unsentBytes: responder.traffic.unsentBytes)
        }
        self.limits = limits
        self.responder = responder
    }

    /// Answers one client until the connection is closed.
    func serve(_ visitor: HTTPVisitor) async {
        defer { withExtendedLifetime(visitor) {} }
        let configuration = HTTP1Channel.Configuration(
            additionalChannelHandlers: [Connection(connections.value, from: visitor.host)],
            idleTimeout: .seconds(limits.idleSeconds),
            httpDecoderConfiguration: .init(
                maxHeaderFieldSize: limits.headerBytes, maxHeaderListSize: limits.headerBytes, maxHeaderFieldCount: 100))
        let http = HTTP1Channel(
            responder: { request, writer, channel in
                let response = await responder.respond(to: request, of: visitor, on: channel)
                try await writer.write(response: response.head, body: response.body)
            }, configuration: configuration)
        let bootstrap = ClientBootstrap(group: loop).channelOption(.allowRemoteHalfClosure, value: true)
        do {
            // Asked on the network thread: behind its backlog, many clients are gone.
            guard try await !loop.submit({ visitor.isGone }).get() else { return _ = close(visitor.socket) }
            let connection = try await bootstrap.withConnectedSocket(visitor.socket) { channel in
                http.setup(channel: channel, logger: log).flatMapThrowing { connection in
                    try HTTP10Closer.add(to: channel)
                    return connection
                }
            }
            await http.handle(value: connection, logger: log)
        } catch {
            log.warning("a client's connection over HTTP could not be served: \(error)")
        }
    }

    /// Ends connections as soon as nothing on them is being answered.
    func endIdle() { loop.execute { connections.value.endIdle() } }

    func stop() { watch.cancel() }
}
