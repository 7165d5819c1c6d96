import Admission
import Base
import Consensus
import EventLoop
import GRPC
import Health
import LogFormat
import Logging
import MemberFiles
import Node
import Platform
import Server
import Start
import TLS
import Wire

extension Startup {
    /// What answers while the member starts.
    struct Front {
        let server: GRPCServer
        let hold: StartHold
        let health: HealthService
        let faults: Faults?
        let address: HostPort
    }

    func listen(as identity: Identity) throws(StartFailure) -> (front: Front, place: StartPlace) {
        let name = options.name ?? identity.name
        try options.checkCertificate(of: name)
        for problem in options.certificateProblems { log.warning("\(problem)") }
        let server = GRPCServer(loop: loop, options: serverOptions())
        server.unknownMethod = Status(.unavailable, "this member is starting", reason: .starting)
        let (hold, health) = (StartHold(server, awaitsElection: options.recovery.convertsEtcdData), HealthService(on: server))
        registerReflection(on: server)
        try Listeners(server, log: log).open(&options)
        http?.follow(progress, hold)
        try attachHTTP(to: server)
        var named = identity
        named.name = name
        let (address, faults) = (address(of: named), options.enableFaults ? enableFaults(on: server, named) : nil)
        let place = StartPlace(
            listen: options.listen, address: address, isAdvertised: options.advertise != nil, options.advertisement(of: name, at: address))
        return (Front(server: server, hold: hold, health: health, faults: faults, address: address), place)
    }

    /// Lets peers, probes and refused clients know where the start stands.
    func publish(_ start: Start, on front: Front) {
        if let awaited = start.awaited {
            if repair?.isBusy(progress.phase, now: loop.now) != true { progress.wait(for: awaited) }
            progress.explain(start.diagnosis, detail: repair?.state.obstacle, isHeld: start.isHeld)
        }
        http?.note(isRepairing: start.isRepairing && !start.isHeld)
        let (message, reason) = start.refusal(detail: repair?.state.obstacle)
        front.server.unknownMethod = Status(.unavailable, message, reason: reason)
        front.server.whileNotReady(Wire.Path.clusterStatus, endsWith: .refusal(with: progress.phase.diagnosis))
    }

    /// Until the node runs.
    func serveHello(of starter: StartRunner, on front: Front) {
        front.server.register(reading: Wire.Path.raftHello) {
            [self, faults = front.faults, unowned server = front.server] call, span throws(Wire.DecodeFailure) in
            let peer = try Wire.Codec().decodeHello(span)
            guard faults?.answersHello(of: peer.name) ?? true else { return }
            starter.step(.greeted(peer))
            if let refusal = peer.refusal { return call.fail(Status(.failedPrecondition, refusal), trailers: .notApplied) }
            if let repair, repair.hasRoom, peer.cluster == repair.identity.cluster, let placed = peer.configuration {
                repair.run(.learn(placed))
            }
            guard let answer = starter.start.answer(to: peer) else { return call.fail(server.unknownMethod, trailers: .notApplied) }
            call.reply(Wire.Codec().encode(answer))
        }
    }

    private func address(of identity: Identity) -> HostPort {
        let listed = options.initialCluster.first { $0.name == identity.name }?.address
        let advertised = options.peerURLs(of: identity.name).first.flatMap(HostPort.init(url:))
        return options.advertise ?? (identity.configuration.isEmpty ? listed : nil) ?? advertised ?? options.listen
    }

    private func attachHTTP(to server: GRPCServer) throws(StartFailure) {
        do {
            if let port = try http?.attach(to: server, options: options) { options.http?.port = port }
        } catch {
            throw .cannotListen(error)
        }
    }

    /// Where others find the gateway: where HTTP alone is spoken, if there is such a place. One that listens on every interface goes by the
    /// member's own host name.
    func httpAddress(advertised: HostPort, _ reached: String) -> String? {
        if options.listeners.hasPeerListener { return options.dashboardAddress(at: advertised.host)?.description }
        guard self.http != nil, let http = options.http else { return self.http == nil ? nil : reached }
        return (http.isUnspecified ? HostPort(host: advertised.host, port: http.port) : http).description
    }

    private func serverOptions() -> ServerOptions {
        var server = ServerOptions()
        server.maxMessageBytes = options.maxMessageBytes
        server.ioThreads = options.ownIOThreads
        log.info("thread settings", metadata: ["io_threads": "\(server.ioThreads)", "cores": "\(IOThreadCount.availableCores())"])
        let descriptors = IOThreadCount.descriptors(beside: server.ioThreads)
        SocketQueues.memoryBytes = options.memory.bytes
        server.ledger = Ledger(memory: options.memory.bytes, descriptors: descriptors, maxMessageBytes: options.maxMessageBytes)
        server.refusalTrailers = .notApplied
        server.security = options.security
        server.handshakeTimeout = max(server.handshakeTimeout, options.peerTimeouts.connect)
        server.keepaliveTimeout = max(server.keepaliveTimeout, options.peerTimeouts.connect)
        server.policy = { MethodRules.required($0.description).policy }
        server.onEvent = { [log] in log.note($0) }
        return server
    }

    private func registerReflection(on server: GRPCServer) {
        do {
            let hidden: Set<Bytes> = options.enableFaults ? [] : [Wire.faultFile]
            _ = try ReflectionService(on: server, files: Wire.fileDescriptorSet, except: hidden)
        } catch {
            preconditionFailure("the built-in descriptors cannot be read: \(error)")
        }
    }

    private func enableFaults(on server: GRPCServer, _ identity: Identity) -> Faults {
        log.warning(
            """
            FAULTS ARE ENABLED (--enable-faults): anyone who can reach this address can cut this member off from its cluster. \
            Never use this flag in production
            """)
        let (own, first) = (identity.name, try? Configuration(decoding: identity.configuration))
        let names = Set(options.founders.map(\.name) + (first?.members.map(\.name) ?? []))
        let faults = Faults(loop: loop, log: log) { $0 != own && names.contains($0) }
        faults.register(on: server)
        return faults
    }
}
