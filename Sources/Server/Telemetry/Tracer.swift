import Base
import EventLoop
import GRPC
import LogFormat
import Logging
import Node
import Platform
import Replica

/// Decides which requests are traced, and remembers their spans until they end. A member without `--trace-endpoint` has none.
///
/// Confined to the member's loop.
final class Tracer {
    let exporter: SpanExporter
    private let sample: Double
    /// Of open calls. A follower's call with forwarded writes has one for each traced write.
    private var calls: [ObjectIdentifier: [TraceContext]] = [:]
    private let engine: Engine

    init?(_ store: Store, log: Logger) {
        guard let endpoint = store.options.traceEndpoint else { return nil }
        (engine, sample) = (store.engine, store.options.traceSample)
        let resource = [
            ("service.name", "swiftwater"), ("service.version", softwareVersion), ("service.instance.id", engine.node.identity.name),
        ]
        exporter = SpanExporter(store.loop, to: endpoint, resource: resource.map { ($0, .text($1)) }, log: log)
    }

    /// Nil: the request is not traced. A caller who sends a traceparent has decided that.
    func context(under traceparent: String?) -> TraceContext? {
        if let context = traceparent.flatMap(TraceContext.init(under:)) { return context.isSampled ? context : nil }
        return sample > 0 && Double.random(in: 0..<1) < sample ? TraceContext(trace: .random(in: 1 ... .max)) : nil
    }

    /// The same for as long as the call is open.
    func context(of call: ServerCall) -> TraceContext? {
        guard !call.isClosed else { return nil }
        let contexts = take(call)
        calls[ObjectIdentifier(call)] = contexts
        return contexts.first
    }

    func follow(_ traceparents: [String], in call: ServerCall) {
        if !call.isClosed { calls[ObjectIdentifier(call)] = traceparents.compactMap(TraceContext.init(under:)) }
    }

    /// The call's spans, which are forgotten here.
    private func take(_ call: ServerCall) -> [TraceContext] {
        if let known = calls.removeValue(forKey: ObjectIdentifier(call)) { return known }
        guard call.policy.access == .client, let context = context(under: call.metadata("traceparent")) else { return [] }
        return [context]
    }
}

// Attributes are named by OpenTelemetry's semantic conventions. No span holds a key, a value or an error's message, which may quote them.
extension Tracer {
    func trace(_ call: ServerCall, _ code: StatusCode, _ time: Range<Instant>) {
        for context in take(call) { trace(context, of: call.method.bytes, from: call.peerAddress, code, time) }
    }

    /// `path` is that of a gRPC method, or of a gathered call's route.
    func trace(_ context: TraceContext, of path: Bytes, from peer: String, _ code: StatusCode, _ time: Range<Instant>) {
        let route = path.utf8String ?? ""
        let parts = route.split(separator: "/").map(String.init)
        guard parts.count <= 2 else {
            return export(context, named: "POST \(route)", from: peer, code, time, [("http.route", .text(route))])
        }
        var attributes = zip(["rpc.system", "rpc.service", "rpc.method"], ["grpc"] + parts).map { ($0, TraceSpan.Value.text($1)) }
        attributes.append(("rpc.grpc.status_code", .number(UInt64(code.rawValue))))
        export(context, named: parts.joined(separator: "/"), from: peer, code, time, attributes)
    }

    func trace(_ visit: Visit, _ answered: AnsweredRoute) {
        guard let context = visit.trace else { return }
        let attributes: [(String, TraceSpan.Value)] = [
            ("http.request.method", .text(answered.method)), ("http.route", .text(answered.route)),
            ("http.response.status_code", .number(UInt64(answered.status))),
        ]
        export(context, named: "\(answered.method) \(answered.route)", from: visit.peer, answered.code, answered.time, attributes)
    }

    private func export(
        _ context: TraceContext, named name: String, from peer: String, _ code: StatusCode, _ time: Range<Instant>,
        _ attributes: [(String, TraceSpan.Value)]
    ) {
        let common: [(String, TraceSpan.Value)] = [
            ("client.address", .text(HostPort(peer)?.host ?? peer)), ("swiftwater.term", .number(engine.node.replica.term.rawValue)),
            ("swiftwater.leader", .text(engine.node.replica.leader.map(engine.name(of:)) ?? "")),
        ]
        let (wall, now) = (wallNanoseconds(), Loop.now)
        func since1970(_ instant: Instant) -> UInt64 { wall - min(wall, (now - instant).nanoseconds) }
        let blamesServer = [.unknown, .deadlineExceeded, .unimplemented, .internal, .unavailable, .dataLoss].contains(code)
        exporter.add(
            TraceSpan(
                context: context, name: name, times: since1970(time.lowerBound)...since1970(time.upperBound),
                attributes: attributes + common, error: blamesServer ? code.name : nil))
    }
}
