#if NIO
import GRPCNIOTransportHTTP2Posix
import NIOCore
import NIOPosix
import NIOSSL
import NIOTLS
import Synchronization

/// The faults in TLS that gRPC does not notice. All connections to one endpoint share them.
final class TLSFindings: Sendable {
    let problem = Mutex<String?>(nil)
    let speaksPlainText = Atomic(false)
}

extension ChannelPipeline.SynchronousOperations {
    /// `name` is the host name that the member's certificate must have, if any.
    func addTLSChecks(name: String?, findings: TLSFindings) throws {
        guard let tls = try? handler(type: NIOSSLClientHandler.self) else {
            return try addHandler(MissingTLSHandler(findings), position: .first)
        }
        if let name { try addHandler(HostNameHandler(name, findings), position: .after(tls)) }
    }
}

extension HTTP2ClientTransport.Posix.TransportSecurity {
    /// False for plain text, and for settings that turn the check off or replace it. The type has no accessor for its settings.
    var checksNames: Bool {
        let settings = Mirror(reflecting: self).descendant(0, 0) as? TLS
        return settings?.serverCertificateVerification == .fullVerification && settings?.customVerificationCallback == nil
    }
}

/// Refuses a certificate that lacks the endpoint's name. NIOSSL also accepts one for the address that the name server gave.
private final class HostNameHandler: ChannelInboundHandler {
    typealias InboundIn = NIOAny
    private let name: String
    private let findings: TLSFindings
    private var isAccepted = false

    init(_ name: String, _ findings: TLSFindings) {
        self.name = name
        self.findings = findings
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        guard case .handshakeCompleted = event as? TLSUserEvent else { return context.fireUserInboundEventTriggered(event) }
        isAccepted = accepts(try? context.pipeline.syncOperations.nioSSL_peerCertificate())
        findings.problem.withLock { $0 = isAccepted ? nil : "the member's certificate does not have the name '\(name)'" }
        if isAccepted { context.fireUserInboundEventTriggered(event) } else { context.close(promise: nil) }
    }

    /// gRPC sends no call before it has read the member's settings.
    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        if isAccepted { context.fireChannelRead(data) }
    }

    private func accepts(_ certificate: NIOSSLCertificate?) -> Bool {
        guard let listed = certificate?._subjectAlternativeNames() else { return false }
        // Without an address to match, NIOSSL has matched the name.
        guard listed.contains(where: { $0.nameType == .ipAddress }) else { return true }
        let labels = name.lowercased().split(separator: ".")
        return listed.contains { entry in
            let pattern = String(decoding: entry.contents, as: UTF8.self).lowercased().split(separator: ".")
            return entry.nameType == .dnsName && (pattern == labels || pattern == ["*"] + labels.dropFirst())
        }
    }
}

/// A member that requires TLS closes a plain connection without a word, but so does a load balancer without members. This tells them
/// apart by offering TLS on another connection.
private final class MissingTLSHandler: ChannelInboundHandler {
    typealias InboundIn = NIOAny
    private let findings: TLSFindings
    private var address: NIOCore.SocketAddress?

    init(_ findings: TLSFindings) { self.findings = findings }

    func channelActive(context: ChannelHandlerContext) {
        address = context.remoteAddress
        context.fireChannelActive()
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        if !findings.speaksPlainText.exchange(true, ordering: .relaxed) { findings.problem.withLock { $0 = nil } }
        context.fireChannelRead(data)
    }

    func channelInactive(context: ChannelHandlerContext) {
        context.fireChannelInactive()
        guard let address, !findings.speaksPlainText.load(ordering: .relaxed) else { return }
        let probe = ClientBootstrap(group: context.eventLoop).channelInitializer { [findings] channel in
            channel.eventLoop.makeCompletedFuture {
                var configuration = TLSConfiguration.makeClientConfiguration()
                configuration.trustRoots = .certificates([])
                let tls = try NIOSSLClientHandler(context: NIOSSLContext(configuration: configuration), serverHostname: nil)
                try channel.pipeline.syncOperations.addHandlers(TLSRecordHandler(findings), tls)
            }
        }
        probe.connect(to: address).whenSuccess { channel in Alarm(at: .now + .seconds(2)) { channel.close(promise: nil) } }
    }
}

/// Ends a probe at the first bytes of the answer, before the handshake goes on.
private final class TLSRecordHandler: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    private static let handshakeRecord: [UInt8] = [22, 3]
    private let findings: TLSFindings

    init(_ findings: TLSFindings) { self.findings = findings }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        if unwrapInboundIn(data).readableBytesView.starts(with: Self.handshakeRecord) {
            findings.problem.withLock { $0 = "the member requires TLS; set options.tls or SWIFTWATER_CA" }
        }
        context.close(promise: nil)
    }
}
#endif
