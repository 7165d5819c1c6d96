import Admission
public import Base
public import EventLoop
public import GRPC
import HTTP
import Health
import Keyspace
public import Logging
public import Server
import Wire

/// Serves a member's JSON APIs, probes, metrics and dashboard. Probes are answered before the member has started.
///
/// Confined to the member's loop.
public final class Gateway: HTTPFrontend, @unchecked Sendable {
    private let browsers: BrowserGuard
    private let access: WebAccess
    private let laboratory: Laboratory
    private let probes = Probes()
    private var http: HTTPServer?
    private var services: Services?
    private var responder: Responder?
    private var isRepairing = false
    private var progress: StartProgress?
    private var hold: StartHold?

    public init(_ options: GatewayOptions, log: Logger) {
        access = options.access
        (browsers, laboratory) = (BrowserGuard(known: KnownAddresses(options.names)), Laboratory(options.control, log: log))
    }

    public func attach(to server: GRPCServer, options: MemberOptions) throws(NetworkError) -> UInt16? {
        var limits = HTTPLimits()
        limits.bodyBytes = GatewayLimits.bodyBytes(for: options)
        http = HTTPServer(beside: server, limits: limits, handler: handle)
        guard let address = options.http else { return nil }
        return try http?.listen(host: address.host, port: address.port)
    }

    public func note(isRepairing: Bool) { self.isRepairing = isRepairing }

    public func follow(_ progress: StartProgress, _ hold: StartHold) { (self.progress, self.hold) = (progress, hold) }

    public func serve(_ services: Services) { self.services = services }

    public func takeAbandoned() -> Bool { http?.takeAbandoned() == true }

    public func shutdown(grace: Interval, completion: @escaping () -> Void) {
        if let http { http.shutdown(grace: grace, completion: completion) } else { completion() }
    }

    private func handle(_ call: HTTPCall) {
        guard let http else { return }
        let exchange = JSONExchange(call, on: http.loop)
        let asked = exchange.asked
        let isProbe = Probes.paths.contains(asked.path)
        let isPublic = (access.hasPublicMetrics || call.client.role == .metrics) && WebAccess.isMetrics(asked.path)
        if let refusal = screen(exchange, isProbe: isProbe) {
            exchange.respond(refusal)
        } else if asked.method == "OPTIONS", exchange.permission != nil {
            // A browser asks, without certificate or cookie, before it lets a page of another member's speak to us (Fetch, 3.2.5).
            exchange.respond(Reply(access.allowedOrigins.isEmpty ? 204 : 200))
        } else if isProbe {
            exchange.respond(asked.method == "GET" ? probe(asked, on: call.client.role) : .allowing(["GET"]))
        } else if call.client.role == .peer {
            guard let store = services?.store else { return exchange.refuse(Failure(.unavailable, whyNotStarted)) }
            exchange.respond(asked.method == "GET" ? PeerMembers.reply(store) : .allowing(["GET"]))
        } else if asked.path != "/metrics", !call.servesClients {
            exchange.refuse(Failure(.unavailable, http.ledger.explainRefusal(.connections), reason: .atLimit))
        } else if let hold, hold.holds(.quorum), let need = EtcdRoute.rules(at: asked.path)?.hold, hold.holds(need) {
            keep(exchange, on: http) { [arrival = http.loop.now] in hold.holds(need, age: http.loop.now - arrival) }
        } else {
            dispatch(exchange, on: http, isPublic: isPublic)
        }
    }

    /// The request's body stays unread meanwhile.
    private func keep(_ exchange: JSONExchange, on http: HTTPServer, while isHeld: @escaping () -> Bool) {
        let deadline = http.loop.now + StartHold.patience
        var timer: Timer?
        timer = Timer(http.loop) { [self] in
            guard exchange.isClosed || !isHeld() || http.loop.now >= deadline else { return }
            timer.take()?.close()
            guard !exchange.isClosed else { return }
            guard isHeld() else { return dispatch(exchange, on: http, isPublic: false) }
            exchange.respond(.etcdError(Status(.unavailable, condition().whyNotReady ?? whyNotStarted)))
        }
        timer?.start(after: StartHold.reviewPause, repeating: StartHold.reviewPause)
        // A write must not be applied long after its client has given up.
        exchange.http.cancelOnHalfClose()
    }

    private func dispatch(_ exchange: JSONExchange, on http: HTTPServer, isPublic: Bool) {
        if let services {
            // Made for the first request, so that a member with gRPC clients alone never loads the schema and the page.
            if responder == nil { responder = Responder(services, Routes(services, http, laboratory, probes)) }
            responder?.respond(to: exchange, needsUser: !isPublic)
        } else if isRepairing || isHeld || isPublic, exchange.asked.path == "/metrics" {
            // The users are not known yet, and this page tells no more than `/readyz` does.
            exchange.respond(Metrics.reply(Metrics.whileStarting(isRepairing: isRepairing, isHeld: isHeld)))
        } else {
            let reason: ErrorReason = diagnosis?.cause == .repairing ? .repairing : .starting
            exchange.respond(.refusal(Failure(.unavailable, whyNotStarted, reason: reason), diagnosis: diagnosis))
        }
    }

    /// Nobody can sign in without a quorum, so `status` may have only `/readyz` to ask. The diagnosis tells no more than its text does.
    private func probe(_ asked: Asked, on listener: ListenerRole) -> Reply {
        let reply = probes.answer(asked, on: listener, condition)
        guard reply.status == 503, asked.head[Wire.diagnosisField] != nil, let diagnosis else { return reply }
        return reply.setting(Wire.diagnosisField, base64(Wire.Codec().encode(diagnosis: diagnosis)))
    }

    private var diagnosis: Diagnosis? { services?.store.cluster.diagnosis ?? progress?.phase.diagnosis }

    /// Applies the rules for listeners, hosts and web pages. Returns the refusal, if any.
    private func screen(_ exchange: JSONExchange, isProbe: Bool) -> Reply? {
        let (asked, client, origin) = (exchange.asked, exchange.http.client, exchange.asked.head["origin"].map(Origin.init))
        guard access.serves(asked.path, isProbe: isProbe, on: client.role) else { return .text(404, "not found\n") }
        if let refusal = access.refusal(ofHostIn: asked, from: client) { return refusal }
        let checksHost = access.checksHost(of: asked.path, isProbe: isProbe, from: origin, client)
        let refusal = browsers.refusal(of: asked, from: origin, isSecure: client.isSecure, checksHost: checksHost) {
            services?.telemetry.report()
        }
        if refusal == nil, let origin {
            exchange.permission = origin.permission
        } else if refusal == nil || refusal?.status == 403 {
            exchange.isFromForeignPage = refusal != nil
            let lendsCertificate = exchange.isFromForeignPage && client.showsCertificate
            exchange.permission = access.permission(for: origin, toAsk: asked.path, isProbe: isProbe, lendsCertificate: lendsCertificate)
        }
        // A probe asks by whatever name it knows. A foreign page may send one too, but must not read the answer.
        return isProbe || exchange.permission != nil ? nil : refusal
    }

    private var isHeld: Bool { progress?.phase.isHeld == true }

    private var whyNotStarted: String {
        guard isRepairing else { return progress?.phase.reason ?? "this member is starting" }
        return "this member is repairing its damaged data directory" + (progress?.phase.obstacle.map { ": \($0)" } ?? "")
    }

    private func condition() -> Probes.Condition {
        services.map(Probes.Condition.init)
            ?? Probes.Condition(notStarted: whyNotStarted, isRepairing: isRepairing, isLoading: progress?.phase.isWaiting == false)
    }
}

/// How a gateway is started.
public struct GatewayOptions: Sendable {
    /// HOST or HOST:PORT: by what names the member is reached, and where else pages are served that may speak to it.
    public var names: [String] = []
    /// The directory of the `swiftwater up` that takes orders from the page, if one does.
    public var control: String?
    public var access = WebAccess()

    public init() {}
}
