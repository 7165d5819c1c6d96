import Admission
import Base
import Consensus
import EventLoop
import GRPC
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
        server.unknownMethod = Status(.unavailable, Start.loadingMessage)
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
    func publish(_ starter: StartRunner, on front: Front) {
        let (start, server) = (starter.start, front.server)
        let hello = start.hello(to: 0)
        if hello != nil || start.obstacle != nil {
            let isHeld = if case .hold = start.verdict { true } else { false }
            progress.wait(for: isHeld ? "an operator" : "the other members")
            progress.explain(start.obstacle, isHeld: isHeld)
            let prefix = hello?.cluster == 0 ? "this member has not joined a cluster yet: it is waiting for the other members" : nil
            let reasons = [prefix, start.obstacle].compactMap(\.self)
            server.unknownMethod = Status(.unavailable, reasons.isEmpty ? Start.loadingMessage : reasons.joined(separator: ": "))
        } else {
            server.unknownMethod = Status(.unavailable, Start.loadingMessage)
        }
        guard exchange(&servesHello, with: hello != nil) != servesHello else { return }
        server.withdraw(.hello)
        guard servesHello else { return }
        server.register(reading: Wire.Path.raftHello) { call, span throws(Wire.DecodeFailure) in
            let peer = try Wire.Codec().decodeHello(span)
            guard front.faults?.answersHello(of: peer.name) ?? true else { return }
            starter.step(.greeted(peer))
            if let answer = starter.start.hello(to: peer.from) {
                call.reply(Wire.Codec().encode(answer))
            } else {
                call.fail(server.unknownMethod)
            }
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
        server.policy = { Clearance.policy(of: $0.description) }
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
