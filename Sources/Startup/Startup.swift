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
import Start
import Storage
import Wire

/// Does the work that `Start` orders, from opening the directory to building the node, and hands everything to a `Member`.
public actor Startup {
    public nonisolated let loop: Loop
    public nonisolated var unownedExecutor: UnownedSerialExecutor { loop.asUnownedSerialExecutor() }

    /// `listen` has the port that the system chose, once it is bound.
    var options: MemberOptions
    let log: Logger
    let http: (any HTTPFrontend)?
    private let apis: @Sendable (Methods, Store) -> Void
    private var front: Front?
    /// The directory's content after the last work, and the node that was built from it.
    var recovered: Recovered?
    private var node: Node?
    /// While its directory is damaged, or has etcd's files.
    var repair: RepairRunner?
    var converter: StoreConverter?
    var wasDamaged = false
    public nonisolated let progress: StartProgress
    /// See `offLoop`.
    let holdsLoopUntil = Loop.now + .milliseconds(200)
    /// The store that the last recovery has built.
    var restorer: Restorer?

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
        options.archive?.watchKey(on: loop, log: log)
        let starter = StartRunner(options, on: loop, log: log, onFailure: onFailure)
        try await obey(starter)
        guard let front, let directory = starter.directory, let node = node.take() else { preconditionFailure("it runs without a node") }
        progress.wait(for: "a leader, or catching up with it")
        front.server.withdraw(.hello)
        let started = StartedMember(
            loop: loop, directory: directory, server: front.server, http: http, health: front.health, faults: front.faults, audit: audit,
            hold: front.hold, starter: starter, wasDamaged: wasDamaged, node: node)
        let member = Member(started, options: options, log: log)
        await member.run(apis: apis, onFailure: onFailure)
        return member
    }

    /// Returns when the node may run.
    private func obey(_ starter: StartRunner) async throws(StartFailure) {
        starter.step()
        while true {
            switch starter.start.verdict {
            case .run: return
            case .refuse(let refusal): throw StartFailure(refusal)
            case .fail(let failure): throw .recovery(failure)
            case .wait, .hold, .startOver: break
            }
            if let front { publish(starter, on: front) }
            advanceRepair(for: starter)
            if let work = starter.work.take() {
                starter.step(.finished(try await perform(work, for: starter)))
            } else {
                await pause(starter.start.obstacle == nil || repair != nil ? .milliseconds(10) : .milliseconds(50))
                starter.step()
            }
        }
    }

    private func perform(_ work: StartWork, for starter: StartRunner) async throws(StartFailure) -> WorkResult {
        var directory = if let open = starter.directory { open } else { try await openDirectory() }
        defer { starter.directory = directory }
        switch work {
        case .open: return .opened(try await offLoop(directory.facts))
        case .checkFirstFlags(let name): try options.checkFirstAddress(of: name)
        case .listen(let identity):
            let (front, place) = try listen(as: identity)
            serveHello(of: starter, on: front)
            (self.front, starter.options, starter.faults) = (front, options, front.faults)
            return .listening(place)
        case .examine(let damage):
            node = nil
            return .summarized(try await examine(damage, in: directory.files))
        case .readEtcd: return .foundEtcd(try await readEtcd(in: directory))
        case .digestEtcd: return .digested(try await etcd.restoreClaim())
        case .convert(let plan): try await etcd.convert(by: plan, into: directory)
        case .survey(let sources, let header): return .surveyed(await survey(sources, header))
        case .download(let plan): return try await download(by: plan, into: &directory) ? .done : .interrupted
        case .refuseEtcd(let endpoints): try await refuseEtcd(among: endpoints)
        case .inspect(let request): return try await inspect(directory, for: request)
        case .markForce(let isSpent):
            try await offLoop { [marker = directory.forcedMarker] in try isSpent ? marker.write() : marker.remove() }
        case .save(let record): try await offLoop { [directory, log] in directory.save(record, log: log) }
        case .load: do { return try await load(from: directory, for: starter.start) } catch { return try Self.damage(in: error) }
        case .create(let identity): return keep(try await create(identity, in: directory.files))
        case .recover(let loadsStore):
            node = nil
            converter = nil
            do { return keep(try await recover(directory.files, loadsStore: loadsStore)) } catch { return try Self.damage(in: error) }
        case .emptyLog: return keep(try await emptyLog(in: directory.files))
        case .rewrite(let identity): return keep(try await rewrite(identity, in: directory.files))
        case .settle(let identity, let peers): return keep(try await settle(as: identity, among: peers, in: &directory))
        case .restore(let identity, let request):
            let record = try await restoreArchive(as: identity, for: request, in: directory)
            return keep(try await recover(directory.files), record)
        case .force(let record): return keep(try await force(record, in: directory))
        }
        return .done
    }

    var listening: Front {
        guard let front else { preconditionFailure("work that needs the listeners was ordered before them") }
        return front
    }

    private func keep(_ found: Recovered?, _ record: StartRecord? = nil) -> WorkResult {
        recovered = found
        return .recovered(found.map(LogSummary.init), record)
    }

    private static func damage(in failure: StartFailure) throws(StartFailure) -> WorkResult {
        guard case .recovery(let damage) = failure else { throw failure }
        return .damaged(damage)
    }

    /// While it waits for other members. A wrong certificate may be why, and the operator may replace it meanwhile.
    func pause(_ time: Interval = .milliseconds(10)) async {
        for store in options.credentialStores {
            if case .failure(let failure) = store.refresh() { log.error("\(CredentialWatch.complaint): \(failure)") }
            TLSLedger.revoke(by: store, on: loop)
        }
        await withCheckedContinuation { continuation in OneShot(loop).start(after: time) { continuation.resume() } }
    }

    /// Damage in a snapshot's content shows only here.
    private func load(from directory: DataDirectory, for start: Start) async throws(StartFailure) -> WorkResult {
        let (recovered, restorer, address) = (takeRecovered(), restorer.take() ?? Restorer(), listening.address)
        // First, so that Raft's timeouts count from the end of the loading.
        _ = try await reading(directory.files) { try restorer.finish(recovered, from: $0) }
        let writeAheadLog = WriteAheadLog(recovered, now: loop.now)
        let replica = try makeReplica(recovered, on: writeAheadLog, directory.files, restorer)
        try await reviewGuard(of: directory, at: replica.featureLevel)
        var features = HelloFeatures(strings: try directory.record.claims())
        features.hasFinalLayout = directory.layout == .nested
        let built = start.makeNode(
            replica, on: writeAheadLog, limits: NodeLimits(electionTimeout: options.electionTimeout), features: features,
            httpAddress: { httpAddress(advertised: address, $0) }, now: loop.now)
        let summary = DataSummary(built)
        node = consume built
        return .summarized(summary)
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
