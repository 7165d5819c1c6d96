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
    /// Fulfilled when the connection of the latest request over HTTP/2 is open.
    private let lastOpened: NIOLoopBoundBox<EventLoopFuture<Void>>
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
        lastOpened = .makeBoxSendingValue(loop.makeSucceededVoidFuture(), eventLoop: loop)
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
            additionalChannelHandlers: [Connection(connections.value, from: visitor.host), Pipelining()],
            idleTimeout: .seconds(limits.idleSeconds),
            httpDecoderConfiguration: .init(
                maxHeaderFieldSize: limits.headerBytes, maxHeaderListSize: limits.headerBytes, maxHeaderFieldCount: 100))
        let http = HTTP1Channel(
            responder: { request, writer, channel in
                let response = await responder.respond(to: request, of: visitor, on: channel)
                try await writer.write(response: response.head, body: response.body)
            }, configuration: configuration)
        let bootstrap = ClientBootstrap(group: loop).channelOption(.allowRemoteHalfClosure, value: true)
        let opened = loop.makePromise(of: Void.self)
        defer { opened.succeed() }
        do {
            // Asked on the network thread: behind its backlog, many clients are gone.
            let isGone = loop.flatSubmit { turn(of: visitor, until: opened.futureResult).map { visitor.isGone } }
            guard try await !isGone.get() else { return _ = close(visitor.socket) }
            let connection = try await bootstrap.withConnectedSocket(visitor.socket) { channel in
                http.setup(channel: channel, logger: log).flatMapThrowing { connection in
                    try HTTP10Closer.add(to: channel)
                    let pipeline = channel.pipeline.syncOperations
                    try pipeline.addHandler(pipeline.handler(type: Connection.self).unparsed, position: .first)
                    return connection
                }
            }
            opened.succeed()
            await http.handle(value: connection, logger: log)
        } catch {
            log.warning("a client's connection over HTTP could not be served: \(error)")
        }
    }

    /// Connections for requests over HTTP/2 are opened one at a time. A client can send hundreds in one packet, and a probe would wait for
    /// all of them.
    private func turn(of visitor: HTTPVisitor, until opened: EventLoopFuture<Void>) -> EventLoopFuture<Void> {
        guard visitor.isOverHTTP2 else { return loop.makeSucceededVoidFuture() }
        defer { lastOpened.value = opened }
        return lastOpened.value
    }

    /// Ends connections as soon as nothing on them is being answered.
    func endIdle() { loop.execute { connections.value.endIdle() } }

    func stop() { watch.cancel() }
}
