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
    private var directory: DataDirectory?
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
        guard let front, let directory, let node = node.take() else { preconditionFailure("it runs without a node") }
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
        while true {
            let errand = await withCheckedContinuation { continuation in
                starter.awaitErrand(idle: idle) { continuation.resume(returning: $0) }
            }
            switch errand {
            case .work(let work):
                let result = try await perform(work, for: starter)
                starter.finish(with: result, leaving: StartRunner.Setup(options, faults: front?.faults, directory: directory))
            case .repair: beginRepair(for: starter)
            case .run: return
            case .stop(let failure): throw failure
            }
        }
    }

    private func idle(_ start: Start) {
        refreshCredentials()
        if let front { publish(start, on: front) }
    }

    private func perform(_ work: StartWork, for starter: StartRunner) async throws(StartFailure) -> WorkResult {
        let directory = if let open = self.directory { open } else { try await openDirectory() }
        self.directory = directory
        switch work {
        case .open(let reply): return reply(try await offLoop(directory.facts))
        case .checkFirstFlags(let name, let reply): return reply(try options.checkFirstAddress(of: name))
        case .listen(let identity, let reply):
            let (front, place) = try listen(as: identity)
            serveHello(of: starter, on: front)
            self.front = front
            return reply(place)
        case .examine(let damage, let reply):
            node = nil
            return reply(try await examine(damage, in: directory.files))
        case .markForce(let isSpent, let reply):
            return reply(try await offLoop { [marker = directory.forcedMarker] in try isSpent ? marker.write() : marker.remove() })
        case .save(let record, let reply): return reply(try await offLoop { [directory, log] in directory.save(record, log: log) })
        case .mark(let destination, let reply):
            return reply(try await offLoop { [root = directory.survey.root] in try Destination.save(destination, in: root) })
        case .draft(let plan, let reply):
            node = nil
            return reply(try await draft(plan, in: directory))
        case .discardDraft(let reply):
            return reply(try await offLoop { [survey = directory.survey] in try RebuiltData(in: survey.root).settle(in: survey) })
        case .load(let reply):
            do { return reply(.success(try await load(from: directory, for: starter.start))) } catch {
                return reply(.failure(try Self.damage(in: error)))
            }
        case .inspect(let request, let reply): return reply(try await inspect(directory, for: request))
        case .create(let identity, let reply): return reply(keep(try await create(identity, in: directory.files)))
        case .recover(let loadsStore, let reply):
            node = nil
            converter = nil
            do { return reply(.success(keep(try await recover(directory.files, loadsStore: loadsStore)))) } catch {
                return reply(.failure(try Self.damage(in: error)))
            }
        case .emptyLog(let reply): return reply(keep(try await emptyLog(in: directory.files)))
        case .rewrite(let identity, let reply): return reply(keep(try await rewrite(identity, in: directory.files)))
        case .settle(let identity, let reply): return reply(keep(try await settle(as: identity, in: directory)))
        case .restore(let identity, let request, let reply):
            let record = try await restoreArchive(as: identity, for: request, in: directory)
            return reply((keep(try await recover(directory.files)), record))
        case .force(let record, let reply):
            let (disk, saved) = try await force(record, in: directory)
            return reply((keep(disk), saved))
        case .readEtcd(let reply): return reply(try await readEtcd(in: directory))
        case .digestEtcd(let reply): return reply(try await etcd.restoreClaim())
        case .convert(let plan, let reply): return reply(try await etcd.convert(by: plan, into: directory))
        case .survey(let sources, let header, let reply): return reply(await survey(sources, header))
        case .download(let plan, let reply): return reply(try await download(by: plan, into: directory))
        case .refuseEtcd(let endpoints, let reply): return reply(try await refuseEtcd(among: endpoints))
        }
    }

    var listening: Front {
        guard let front else { preconditionFailure("work that needs the listeners was ordered before them") }
        return front
    }

    private func keep(_ found: Recovered?) -> LogSummary? {
        recovered = found
        return found.map(LogSummary.init)
    }

    private static func damage(in failure: StartFailure) throws(StartFailure) -> RecoveryFailure {
        guard case .recovery(let damage) = failure else { throw failure }
        return damage
    }

    /// While it waits for other members. A wrong certificate may be why, and the operator may replace it meanwhile.
    func refreshCredentials() {
        for store in options.credentialStores {
            if case .failure(let failure) = store.refresh() { log.error("\(CredentialWatch.complaint): \(failure)") }
            TLSLedger.revoke(by: store, on: loop)
        }
    }

    /// Damage in a snapshot's content shows only here.
    private func load(from directory: DataDirectory, for start: Start) async throws(StartFailure) -> DataSummary {
        let (recovered, restorer, address) = (takeRecovered(), restorer.take() ?? Restorer(), listening.address)
        // First, so that Raft's timeouts count from the end of the loading.
        _ = try await reading(directory.files) { try restorer.finish(recovered, from: $0) }
        let writeAheadLog = WriteAheadLog(recovered, now: loop.now)
        let replica = try makeReplica(recovered, on: writeAheadLog, directory.files, restorer)
        try await reviewGuard(of: directory, at: replica.featureLevel)
        let features = HelloFeatures(strings: try directory.record.claims())
        let built = start.makeNode(
            replica, on: writeAheadLog, limits: NodeLimits(electionTimeout: options.electionTimeout), features: features,
            httpAddress: { httpAddress(advertised: address, $0) }, now: loop.now)
        let summary = DataSummary(built)
        node = consume built
        return summary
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
