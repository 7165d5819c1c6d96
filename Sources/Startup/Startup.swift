import Disk
import MemberFiles
import Platform
import Server
import TLS
import Admission
import Base
import Consensus
public import EventLoop
import GRPC
import Keyspace
import LogFormat
public import Logging
import Node
import Replica
import Storage
import Wire

/// From flags to a running member: finds out who the disk says it is, listens, meets the others when the cluster is new,
/// and hands everything to a `Member`.
public actor Startup {
    public nonisolated let loop: Loop
    public nonisolated var unownedExecutor: UnownedSerialExecutor { loop.asUnownedSerialExecutor() }

    /// `listen` has the port that the system chose, once it is bound.
    private(set) var options: MemberOptions
    let log: Logger
    let http: (any HTTPFrontend)?
    private let apis: @Sendable (Methods, Store) -> Void
    /// While the member looks for its cluster.
    var bootstrap: (any ClusterSearch)?
    /// The latest answer from each of its contacts.
    var contacts: [Int: Hello] = [:]
    /// While it repairs its directory.
    var repair: RepairRunner?
    private var wasDamaged = false
    public nonisolated let progress: StartProgress
    /// See `offLoop`.
    let holdsLoopUntil = Loop.now + .milliseconds(200)
    /// The store that the last recovery has built.
    private var restorer: Restorer?

    /// `apis` registers the services for clients. Without `http`, clients that speak HTTP/1.1 are turned away.
    public init(
        loop: Loop, options: MemberOptions, log: Logger, http: (any HTTPFrontend)?, apis: @escaping @Sendable (Methods, Store) -> Void
    ) {
        (self.http, self.apis) = (http, apis)
        self.loop = loop
        self.options = options
        self.log = log
        progress = StartProgress(log: log)
    }

    /// Starts the member. `onFailure` is called at most once, on the loop's thread, when it cannot go on: the process
    /// must then end at once.
    public func start(onFailure: @escaping @Sendable (ReplicaFailure) -> Void) async throws(StartFailure) -> Member {
        try options.validate()
        let audit = try AuditTrail(options, log: log)
        var directory = try await openDirectory()
        options.recordExemption(log: log)
        let converts = directory.needsConversion
        var (recovered, identity): (Recovered?, Identity) = (nil, Identity(member: 0, name: options.name ?? "n1"))
        if !converts { (recovered, identity) = try await identify(directory.files) }
        try options.checkCertificate(of: options.name ?? identity.name)
        for problem in options.certificateProblems { log.warning("\(problem)") }
        let server = GRPCServer(loop: loop, options: serverOptions())
        server.unknownMethod = Status(.unavailable, "this member is starting")
        let hold = StartHold(server)
        let health = HealthService(on: server)
        registerReflection(on: server)
        try Listeners(server, log: log).open(&options)
        http?.follow(progress, hold)
        try attachHTTP(to: server)
        if !converts, recovered == nil {
            (recovered, identity) = try await openMember(in: directory.files)
            if identity.configuration.isEmpty { try options.checkFirstAddress(of: identity.name) }
        }
        let faults = options.enableFaults ? enableFaults(on: server, identity, recovered?.bootstrap) : nil
        let address = address(of: identity)
        if converts {
            try await convert(&directory, at: address, on: server)
            recovered = try await openMember(in: directory.files).recovered
        }
        if let recovered { try checkFirstStart(afterRestore: recovered) }
        recovered = try await forceNewClusterIfAsked(recovered, in: directory)
        if let blank = recovered, blank.bootstrap == nil {
            recovered = try await findCluster(for: blank, in: &directory, at: address, server, faults)
        }
        var node = try await makeNode(recovered, repairingOn: server, directory.files, at: address)
        prepareMembership(of: &node, at: address)
        node.announcements = try announcements(for: directory, lastIndex: node.replica.logEnds.last)
        try await reviewGuard(of: directory, at: node.replica.featureLevel)
        progress.wait(for: "a leader, or catching up with it")
        try await refuseCopy(node.hello(to: 0))
        server.withdraw(.hello)
        let started = StartedMember(
            loop: loop, directory: directory, server: server, http: http, health: health, faults: faults, audit: audit,
            hold: hold, wasDamaged: wasDamaged, node: node)
        let member = Member(started, options: options, log: log)
        await member.run(apis: apis, onFailure: onFailure)
        return member
    }

    // MARK: Who the disk says it is

    /// Reads little, so that the listeners open before the store is loaded. Makes a blank directory a member's.
    private func identify(_ directory: RealDirectory) async throws(StartFailure) -> (new: Recovered?, identity: Identity) {
        if let identity = try await offLoop({ try Storage.identity(in: directory) }) {
            try options.checkName(of: identity)
            return (nil, identity)
        }
        let new = try await makeMember(in: directory)
        return (new, new.identity)
    }

    func makeMember(in directory: RealDirectory) async throws(StartFailure) -> Recovered {
        if !options.recovery.convertsEtcdData { try checkIsEmpty(directory) }
        let identity = Identity(member: MemberID(UInt64.random(in: 1 ... .max)), name: options.name ?? "n1")
        // Before the directory gets a name that may be the mistake.
        try options.checkFirstAddress(of: identity.name)
        let recovered = try await offLoop { try Storage.make(identity, in: directory, salt: .random(in: 1 ... .max)) }
        log.info("new member \(identity.name) in \(options.dataDirectory)", metadata: ["id": "\(identity.member)"])
        return recovered
    }

    /// `recovered` is nil if the directory is damaged, and its repair has begun.
    private func openMember(in directory: RealDirectory) async throws(StartFailure) -> (recovered: Recovered?, identity: Identity) {
        do {
            let found = try await leaveEmptyCluster(try await recover(directory), in: directory)
            return (found, found.identity)
        } catch {
            return (nil, try await beginRepair(after: error, in: directory))
        }
    }

    func recover(_ directory: RealDirectory) async throws(StartFailure) -> Recovered {
        // Forcing loads the snapshot by itself, and two stores may not fit.
        let (isForced, memoryBytes) = (options.recovery.forcesNewCluster, options.memory.bytes)
        let (found, restorer) = try await reading(directory) { files in
            let restorer = isForced ? nil : Restorer(memoryBytes: memoryBytes)
            return (try Storage.recover(from: files, salt: .random(in: 1 ... .max), replayer: restorer), restorer)
        }
        self.restorer = restorer
        guard case .member(let recovered) = found else { return try await makeMember(in: directory) }
        try options.checkName(of: recovered.identity)
        if let cut = recovered.cut {
            log.notice("truncated the end of the log, which was never acknowledged", metadata: ["at": "\(cut.file.name):\(cut.offset)"])
        }
        for damage in recovered.harmless {
            wasDamaged = true
            log.warning(
                "the disk has damaged data that this member does not need; starting anyway. Check the disk",
                metadata: ["at": "\(damage.file.name):\(damage.offset)", "found": "\(damage.reason)"])
        }
        log.info(
            "found \(recovered.identity.name) in \(options.dataDirectory)",
            metadata: ["last_index": "\(recovered.lastIndex)", "term": "\(recovered.hardState.term)"])
        return try await adoptName(recovered, in: directory)
    }

    /// A mistyped path, or another program's directory, must not become a member's.
    private func checkIsEmpty(_ directory: RealDirectory) throws(StartFailure) {
        let names: [String]
        do { names = try directory.foreignNames() } catch { throw .disk(error) }
        guard let name = names.first, !names.contains(where: RemovedData.isFolder) else { return }
        throw .identity(
            """
            \(options.dataDirectory) has no member data but contains other files, such as '\(name)'. A member needs its own directory: \
            choose an empty or new one with --data-dir
            """)
    }

    /// While it waits for other members. A wrong certificate may be why, and the operator may replace it meanwhile.
    func pause() async {
        for store in options.credentialStores {
            if case .failure(let failure) = store.refresh() { log.error("\(CredentialWatch.complaint): \(failure)") }
            TLSLedger.revoke(by: store, on: loop)
        }
        await withCheckedContinuation { continuation in OneShot(loop).start(after: .milliseconds(10)) { continuation.resume() } }
    }

    /// Lets `change` write to the member's storage. Gives what the disk holds once all of it is durable.
    func change(
        _ recovered: Recovered, in directory: RealDirectory, _ change: (inout Storage) -> Void
    ) throws(StartFailure) -> Recovered {
        do { return try Storage.rewrite(recovered, in: directory, change) } catch { throw .recovery(error) }
    }

    // MARK: The others

    private func address(of identity: Identity) -> HostPort {
        let listed = options.initialCluster.first { $0.name == identity.name }?.address
        let advertised = options.peerURLs(of: identity.name).first.flatMap(HostPort.init(url:))
        return options.advertise ?? (identity.configuration.isEmpty ? listed : nil) ?? advertised ?? options.listen
    }

    /// How others reach a member: as the cluster knows it, unless --advertise says otherwise.
    private func reachedAt(_ address: HostPort, _ known: Configuration.Member?) -> String {
        guard let known, known.address != address.description, options.advertise == nil else { return address.description }
        if HostPort(known.address)?.port != address.port {
            let remedy = known.peerURLs.isEmpty ? "set --advertise" : "run etcdctl member update"
            log.warning("listening at \(address), but peers expect this member at \(known.address): \(remedy)")
        }
        return known.address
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
    private func httpAddress(advertised: HostPort, _ reached: String) -> String? {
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
        server.ledger = Ledger(memory: options.memory.bytes, descriptors: descriptors, maxMessageBytes: options.maxMessageBytes)
        server.refusalTrailers = .notApplied
        server.security = options.security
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

    private func enableFaults(on server: GRPCServer, _ identity: Identity, _ first: Configuration?) -> Faults {
        log.warning(
            """
            FAULTS ARE ENABLED (--enable-faults): anyone who can reach this address can cut this member off from its cluster. \
            Never use this flag in production
            """)
        let own = identity.name
        let names = Set(options.founders.map(\.name) + (first?.members.map(\.name) ?? []))
        let faults = Faults(loop: loop, log: log) { $0 != own && names.contains($0) }
        faults.register(on: server)
        return faults
    }

    // MARK: The member

    /// `recovered` is nil when a repair has begun already. Damage in a snapshot's content shows only here, as it is loaded.
    private func makeNode(
        _ recovered: Recovered?, repairingOn server: GRPCServer, _ directory: RealDirectory, at address: HostPort
    ) async throws(StartFailure) -> Node {
        if let recovered {
            do { return try await makeNode(recovered, directory, at: address) } catch {
                _ = try await beginRepair(after: error, in: directory)
            }
        }
        wasDamaged = true
        try await finishRepair(on: server)
        return try await makeNode(try await recover(directory), directory, at: address)
    }

    private func makeNode(_ recovered: Recovered, _ directory: RealDirectory, at address: HostPort) async throws(StartFailure) -> Node {
        let restorer = restorer.take() ?? Restorer()
        // First, so that Raft's timeouts count from the end of the loading.
        _ = try await reading(directory) { try restorer.finish(recovered, from: $0) }
        let writeAheadLog = WriteAheadLog(recovered, now: loop.now)
        let replica = try makeReplica(recovered, on: writeAheadLog, directory, restorer)
        compareFlags(of: recovered.identity.member, with: replica.configuration)
        let reached = reachedAt(address, replica.configuration[recovered.identity.member])
        return Node(
            replica, on: writeAheadLog, identity: recovered.identity, address: reached,
            httpAddress: httpAddress(advertised: address, reached),
            version: softwareVersion, join: options.join?.description, isLearner: options.isLearner, now: loop.now)
    }

    private func makeReplica(
        _ recovered: Recovered, on log: borrowing WriteAheadLog, _ directory: RealDirectory, _ restorer: Restorer
    ) throws(StartFailure) -> Replica {
        var parameters = options.parameters
        parameters.nonce = .random(in: 1..<1 << 40)
        do {
            return try Replica(
                recovered, on: log, from: directory, first: recovered.bootstrap ?? Configuration(members: []),
                seed: .random(in: .min ... .max), parameters: parameters, limits: options.fittedReplicaLimits, restorer: restorer,
                now: loop.now)
        } catch {
            throw .recovery(error)
        }
    }
}
