import Admission
import Base
import Consensus
import EventLoop
import GRPC
import Keyspace
import Logging
import Node
import Replica
import TLS
import Wire

/// Takes gRPC's calls through the gate to their handlers, and answers gRPC's health checks.
final class GRPCFrontend {
    /// An election takes a few hundred ms, and no other member serves meanwhile: that is no reason to turn clients away.
    private static let electionPatience = Interval.seconds(1)

    let server: GRPCServer
    private let health: HealthService
    private let store: Store
    private let tracer: Tracer?
    private let log: Logger
    private var isServing: Bool?
    private var lastReady: Instant?

    init(_ server: GRPCServer, _ health: HealthService, _ store: Store, _ tracer: Tracer?, log: Logger) {
        (self.server, self.health, self.store, self.tracer, self.log) = (server, health, store, tracer, log)
    }

    func serve(_ methods: Methods, _ telemetry: Telemetry) {
        server.gate = { [unowned self] in admits($0, to: methods) }
        server.peerGate = MemberCalls(store: store).refusal
        server.onCallEnd = { [gate = store.gate] call, status in
            if let visit = call.visit { gate.end(visit, outcome: status.countedCode.name, bytes: call.movedBytes) }
        }
        server.onCallMeasured = { [tracer] call, code, time in
            tracer?.trace(call, code, time)
            guard let record = call.record, record.isOpen else { return }
            let received = record.counts[.bytesIn]
            telemetry.end(record, sent: call.movedBytes - min(call.movedBytes, received), from: call.peerAddress, code, time)
        }
        for (path, method) in methods.all { register(MethodPath(path), method) }
        server.unknownMethod = .noSuchMethod
        health.show(store.cluster.id)
        updateHealth()
    }

    private func register(_ path: MethodPath, _ method: Methods.Method) {
        let (dialect, name) = (method.dialect, LoadName(path.bytes))
        switch method.handler {
        case .unary(let handle):
            server.register(path, maxMessageBytes: method.maxMessageBytes) { [self] stream, message in
                let call = call(on: stream, name, dialect)
                call.record.counts[.bytesIn] = stream.movedBytes
                do throws(Wire.DecodeFailure) { try handle(call, message) } catch { call.fail(error) }
            }
        case .stream(let handle):
            server.register(stream: path, maxMessageBytes: method.maxMessageBytes) { [self] in
                let call = call(on: $0, name, dialect)
                call.record.isStream = true
                handle(call)
            }
        }
    }

    private func call(on stream: ServerCall, _ method: LoadName, _ dialect: Dialect) -> Call {
        let (deadline, visit, record) = (stream.deadline ?? .never, stream.visit, stream.record ?? CallRecord())
        if stream.companion == nil { stream.companion = record }
        let certified = stream.certifiedCaller
        record.open(method, clientKey: visit?.tenant ?? (certified == .anonymous ? stream.flow : stream.flow.of(user: certified)).tenant) {
            let name = visit?.name ?? stream.certificate?.user ?? Bytes()
            return name.isEmpty ? Bytes(utf8: String(stream.peerAddress.withoutPort)) : name
        }
        let call = Call(
            store, stream, caller: stream.caller, visit: visit, flow: stream.flow, deadline: deadline, dialect: dialect, record: record)
        if let tracer { call.traceparent = tracer.context(of: stream)?.traceparent }
        return call
    }

    /// False: the call was refused, or waits.
    private func admits(_ call: ServerCall, to methods: Methods) -> Bool {
        guard MemberCalls(store: store).mayBeJoining(call) else { return judge(call, methods) }
        store.gate.catchUp.wait { [self] isCurrent in
            guard !call.isClosed else { return }
            guard isCurrent else { return call.fail(Status(Failure.unjudged), trailers: .notApplied) }
            if judge(call, methods) { call.admit() }
        }
        return false
    }

    private func judge(_ call: ServerCall, _ methods: Methods) -> Bool {
        guard MemberCalls(store: store).identify(call) else {
            call.fail(Status.peersOnly)
            return false
        }
        if store.gate.isOpen(to: call.caller, call.clearance) { return true }
        let visit = Visit(call)
        call.context = visit
        store.gate.judge(visit) { [load = store.load, cluster = store.cluster] dismissal in
            if let dismissal {
                load.count(dismissal, of: visit, route: call.method.description)
                let dialect = methods.all[call.method.description]?.dialect ?? .native
                let explains = dismissal.failure.reason == .unjudged && call.method.description == Wire.Path.clusterStatus
                let trailers = explains ? Metadata.refusal(with: cluster.diagnosis) : dismissal.trailers
                return call.fail(dismissal.status(in: dialect, hasToken: visit.hasToken), trailers: trailers)
            }
            if visit.clearance.right != nil { call.vouchForConnection() }
            call.admit()
        }
        return visit.isAdmitted
    }

    /// Runs on a timer, because a member that is cut off hears of nothing that could prompt it to look.
    func updateHealth() {
        let now = store.loop.now
        if store.cluster.isReady { lastReady = now }
        let serves = !store.isStopping && lastReady.map { now - $0 < Self.electionPatience } ?? false
        // etcd's liveness probes ask about the whole server, and a restart does not help a member that lacks a quorum.
        let isLive = store.options.isNamedEtcd && !store.isStopping && lastReady != nil
        health.set("", serves || isLive ? .serving : .notServing)
        guard serves != isServing else { return }
        isServing = serves
        if !serves, store.cluster.hasHungDisk { log.warning("\(Node.hungDisk): check the device") }
        for service in ["swiftwater.v1.KV", "swiftwater.v1.Lease", "swiftwater.v1.Cluster"] {
            health.set(service, serves ? .serving : .notServing)
        }
    }
}

extension ServerCall {
    fileprivate var record: CallRecord? { companion.map { unsafeDowncast($0, to: CallRecord.self) } }
}
