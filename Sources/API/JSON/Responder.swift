import Admission
import Base
import EventLoop
import GRPC
import HTTP
import Keyspace
import Server
import Wire

/// Takes a request through the gate, reads its body, and hands it to its route as a `Call`.
final class Responder {
    private let services: Services
    private let routes: Routes
    private var store: Store { services.store }

    init(_ services: Services, _ routes: Routes) { (self.services, self.routes) = (services, routes) }

    /// The gate judges the head alone, so a refused client is never asked for its body.
    func respond(to exchange: JSONExchange, needsUser: Bool) {
        let (asked, client, start) = (exchange.asked, exchange.http.client, Loop.now)
        let route = routes[asked]
        exchange.style = route.style
        guard !store.isStopping else { return exchange.refuse(.stopping) }
        let most = Accounts.maxMessageBytes
        if route.rules.clearance == .signIn, client.isStranger, asked.method == "POST", asked.head.contentLength ?? .max > most {
            return exchange.respond(.refusal(Failure(.invalidArgument, "a sign-in request needs a Content-Length of at most \(most)")))
        }
        let visit = Visit(asked, by: client, needsUser ? route.rules.clearance : .probe, isFromForeignPage: exchange.isFromForeignPage)
        visit.isCounted = needsUser && route.rules.rates == .counted
        services.telemetry.begin(visit, traceparent: asked.head["traceparent"])
        exchange.onStatus = { [telemetry = services.telemetry] reply, bytes in
            let answered = route.name.map { AnsweredRoute(asked.method, $0, reply.status, reply.code, start..<Loop.now) }
            telemetry.end(visit, outcome: reply.outcome, bytes: UInt64(exchange.bodyBytes + bytes), answered)
        }
        store.gate.judge(visit) { [self] dismissal in
            if let dismissal {
                if let name = route.name { store.load.count(dismissal, of: visit, route: name) }
                if asked.path == "/", dismissal.failure.code == .unauthenticated { return exchange.respond(PageFile.certificateRequired) }
                let diagnosis = dismissal.failure.reason == .unjudged ? store.cluster.diagnosis : nil
                let reply: Reply =
                    route.style.isEtcd ? .etcdError(dismissal.status(in: .etcd)) : .refusal(dismissal.failure, diagnosis: diagnosis)
                return exchange.respond(dismissal.retryAfter.map { reply.setting("Retry-After", "\($0)") } ?? reply)
            }
            if ![.probe, .signIn, .page].contains(visit.clearance) { exchange.http.vouchForConnection() }
            if let reply = route.refusal(of: asked.method) { return exchange.respond(reply) }
            exchange.http.readBody { self.run(route, exchange, visit, $0, since: start) }
        }
    }

    private func run(
        _ route: Route, _ exchange: JSONExchange, _ visit: Visit, _ body: Result<Bytes, HTTPCall.BodyRefusal>, since start: Instant
    ) {
        switch body {
        case .failure(.noRoom): exchange.refuse(store.ledger.refusal(.inbound))
        case .failure(.noMemory): exchange.refuse(store.ledger.refusal(.scratch))
        case .failure(.tooLarge(let limit)):
            let problem =
                route.style.isEtcd
                ? "grpc: received message larger than max (a body of \(limit) bytes; see --max-request-size)"
                : "the body is over \(limit) bytes; send it in parts, or raise --max-request-size"
            exchange.refuse(Failure(.resourceExhausted, problem))
        case .success(let body):
            guard !store.isStopping else { return exchange.refuse(.stopping) }
            exchange.bodyBytes = body.count
            // A large body may have to wait for a worker first.
            let patience = route.patience.map { body.count > GatewayLimits.loopBytes ? GatewayLimits.bulkPatience : $0 }
            let deadline = patience.map { Loop.now + $0 } ?? .never
            let record = CallRecord()
            if let name = route.name {
                record.open(route: name, visit, bytes: body.count)
                exchange.onEnd = { [telemetry = services.telemetry, address = exchange.http.client.address] code, bytes in
                    telemetry.end(record, sent: UInt64(bytes), from: address, code, start..<Loop.now)
                }
            }
            let call = Call(
                store, exchange, caller: visit.caller, visit: visit, flow: exchange.http.client.flow, deadline: deadline,
                dialect: route.dialect, record: record)
            func handle() {
                if let patience = route.patience { exchange.expire(after: patience, on: store.loop) }
                call.attempt { try route.handler(call, body) }
            }
            if body.count > GatewayLimits.loopBytes { call.reserveScratch(forRequestOf: body.count, then: handle) } else { handle() }
        }
    }
}
