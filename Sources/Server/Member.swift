import Base
import Consensus
public import EventLoop
import GRPC
import Keyspace
import LogFormat
import Logging
import Node
import Replica
import Storage
import Wire

/// Who asks for a vote, and for which kind.
struct VoteCall: Hashable {
    var candidate: MemberID
    var isPreVote: Bool
}

/// One running member: a thin shell around `Node`. It feeds it turns, obeys its effects, runs its disk operations, and speaks for it
/// over gRPC, all on the thread of one loop.
///
/// It is an actor whose executor is that loop. Callbacks of sockets and timers are made inside it and run on the loop's
/// thread, so that nothing on a request's way hops or suspends (house law: run to completion).
public actor Member {
    public nonisolated let loop: Loop
    public nonisolated var unownedExecutor: UnownedSerialExecutor { loop.asUnownedSerialExecutor() }

    let options: MemberOptions
    let log: Logger
    /// Asked once: several events come with each write.
    let logsEveryEvent: Bool
    let directory: RealDirectory
    let startedAt: Instant

    let server: GRPCServer
    let health: HealthService
    var healthTimer: EventLoop.Timer!
    var credentialWatch: CredentialWatch?
    var gate = Gate()
    let passwords: Passwords
    var audit: AuditTrail
    let door: HTTPDoor?
    /// To this member's own services.
    let channel: Channel
    let codec: Wire.Codec
    var node: Node
    var disk: DiskRunner!

    /// What has come in since the last turn.
    var input = NodeInput()
    var effects = NodeEffects()
    var calls = PendingCalls()
    var timer: EventLoop.Timer!
    var armedFor = Instant.never

    /// The configuration that the log spoke of last.
    var loggedConfiguration: Index?
    var leaderlessLog = LeaderlessLog()
    /// To the members that the node speaks to.
    var connections: [MemberID: PeerConnection] = [:]
    /// The snapshots that it sends, by number.
    var transfers: [UInt64: TransferConnection] = [:]
    /// Writes on their way to the leader.
    var forwards: [CallID: OutgoingCall] = [:]
    /// Writes that followers passed on and that are not answered.
    var proposeCalls = Slots<ServerCall>()
    /// The streams by which leaders send us entries, and by which the answers go back.
    var leaderStreams: [MemberID: ServerCall] = [:]
    /// Votes asked for and not answered: a pre-vote is answered at once, a vote when it is on disk.
    var voteCalls: [VoteCall: ServerCall] = [:]
    /// Read indexes asked for and not answered, with the number that the follower gave them.
    var readIndexCalls: [MemberID: (requestID: UInt64, call: ServerCall)] = [:]
    /// The thread that encodes this member's own snapshots.
    var encoders: SnapshotEncoders!
    /// The thread that applies long entries, started with the first one.
    private lazy var applier = WorkerThread<LongEntry, Void>(
        loop, name: "long-entries", capacity: 1, work: { $0.run() }, onOutcomes: { [unowned self] _ in input.turn.hasLongEntryRun = true })
    /// Pieces of a leader's snapshot that are not answered.
    var snapshotCalls = Slots<(call: ServerCall, from: MemberID)>()
    /// Other members' questions about this one's disk that are not answered.
    var fetchCalls = Slots<ServerCall>()
    static let maxFetches = 16
    /// Listings of keys that are being sent.
    var listings: [ObjectIdentifier: KeyStream] = [:]
    var unreadRanges: [UnreadRange] = []
    /// Calls that read a frozen version of the store on another thread, and calls that look at many keys on the loop.
    let scans = CallQueue(places: 8)
    let costlyReads = CallQueue(places: 8)
    let costlyWrites = CallQueue(places: CostlyWrite.workOfMember, placesPerTurn: CostlyWrite.workPerTurn)
    let logReads = CallQueue(places: 4)
    let follows = CallQueue(places: 1)
    /// Those who watch keys, by `WatchID`.
    var listeners = Slots<WatchListener>()
    var watchedBytes = WatchedBytes()
    /// Calls that wait for one of etcd's locks or elections, or follow one.
    var etcdWaiters = 0
    /// Calls to other processes for etcd's changes of members.
    var callsOut = 0
    static let maxCallsOut = 16
    /// What etcd's watches were sent in this turn.
    var etcdEventBytes = 0
    var etcdStreams = EtcdStreams()
    /// The newest revision that a client of etcd's was told of its write, and the newest that one has compacted.
    var toldRevision: UInt64 = 0
    var toldCompaction: UInt64 = 0
    /// Clients that keep leases alive.
    var keepAlives = KeepAlives()
    /// Backups on their way to clients: at most `BackupStream.limit`.
    var backups: [BackupStream] = []
    /// Only with `--enable-faults`.
    let faults: Faults?
    /// Who led after the last turn.
    private var lastLeader: MemberID?
    /// Since when no leader is known.
    private(set) var leaderlessSince: Instant?
    var counters = MemberReport.Counters()
    /// How long clients have waited, all together.
    var waiting = WaitingTime()
    var meters = Meters()
    var tracer: Tracer?
    let tap: EventTap

    /// Between members: a batch of 1 MiB, the largest entry that a segment holds, and what is around them.
    static let maxPeerMessageBytes = 18 << 20
    /// To tasks of this process.
    static let maxOwnAnswerBytes = 64 << 20

    var turns: TurnEnd?
    var isStopping = false
    /// Requests of tasks in this process, such as the gateway's, that wait for their answers.
    var localRequests: [ObjectIdentifier: LocalCall] = [:]
    var onFailure: (@Sendable (ReplicaFailure) -> Void)?

    init(_ started: consuming StartedMember, options: MemberOptions, log: Logger) {
        loop = started.loop
        self.options = options
        self.log = log
        codec = Wire.Codec(etcdLimits: options.etcdLimits)
        logsEveryEvent = log.logLevel <= .trace
        directory = started.directory
        server = started.server
        var own = ChannelOptions()
        own.maxMessageBytes = options.buffer(24, atMost: Self.maxOwnAnswerBytes)
        own.maxInboundBytes = 2 * own.maxMessageBytes
        channel = started.server.makeChannel(options: own)
        health = started.health
        startedAt = started.loop.now
        faults = started.faults
        tap = EventTap(started.loop)
        passwords = Passwords(started.loop)
        audit = started.audit
        door = started.door
        counters.damages = started.wasDamaged ? 1 : 0
        node = started.node
    }

    /// Begins to serve. `onFailure` is called once when the member cannot go on: the process must then end at once,
    /// without syncing anything again.
    func run(onFailure: @escaping @Sendable (ReplicaFailure) -> Void) {
        self.onFailure = onFailure
        disk = DiskRunner(loop, directory: directory) { [unowned self] in input.completions.append($0) }
        encoders = SnapshotEncoders(
            loop, name: "snapshot", urgency: .background, capacity: 2, work: { $0.run() },
            onOutcomes: { [unowned self] in input.turn.snapshotWork = $0.last })
        timer = EventLoop.Timer(loop) { [unowned self] in armedFor = .never }
        tap.onChange = { [unowned self] in watchedChanged($0) }
        watchedChanged(false)
        openGate()
        registerAuthService()
        registerKeyValueService()
        registerLeaseService()
        registerMirrorService()
        registerClusterService()
        registerRaftService()
        registerFetch()
        server.unknownMethod = .noSuchMethod
        registerEtcdServices()
        obeyFaults()
        turns = loop.onTurnEnd(.work) { [unowned self] in takeTurn() }
        watchHealth()
        startMeasuring()
        startTracing()
        if let credentials = options.credentials { credentialWatch = CredentialWatch(loop, credentials, log: log) }
        if node.replica.isRemoved { note(.removed(at: node.replica.configurationIndex)) }
        arm()
    }

    // MARK: The turn

    /// Once in each turn of the loop, before the answers of the turn are written to their sockets.
    private func takeTurn() {
        let now = loop.now
        guard !input.isEmpty || now >= node.deadline else { return arm() }
        if server.hasAbandonedCalls { dropGivenUpWrites() }
        input.turn.now = now
        input.turn.wallMs = wallMilliseconds()
        if tap.isWatched { input.turn.messages.forEach(tap.received) }
        node.step(&input, into: &effects)
        measureStep(since: now)
        obey()
        waiting.turn(calls.clients, now)
        effects.removeAll()
        arm()
    }

    /// After a cut network heals, a write may arrive together with its reset. It would overwrite what its client has written since.
    private func dropGivenUpWrites() {
        let givenUp = input.turn.requests.filter(calls.isGivenUpWrite)
        guard !givenUp.isEmpty else { return }
        input.turn.requests.removeAll(where: calls.isGivenUpWrite)
        for write in givenUp { give(Answer(id: write.id, result: .failed(.callEnded))) }
    }

    /// Not through `effects.group`: without optimization Swift 6.3 reads from that accessor's frame after freeing it (AddressSanitizer).
    private func obey() {
        if var failure = effects.failure {
            let onFailure = onFailure
            self.onFailure = nil
            if case .diverged = failure {
                do { try directory.removeSnapshots() } catch { failure = .storage(.disk(error)) }
            }
            onFailure?(failure)
            return
        }
        if tap.isWatched { effects.groups[0].send.forEach(tap.sent) }
        for message in effects.groups[0].send { send(message) }
        if node.replica.leader != lastLeader {
            lastLeader = node.replica.leader
            if lastLeader != nil { counters.leaderChanges += 1 }
        }
        leaderlessSince = lastLeader == nil ? leaderlessSince ?? loop.now : nil
        if lastLeader == nil, node.replica.isRemoved { endStreams(.removed) }
        for order in effects.orders { obey(order) }
        // Peers work on the next batch while the clients of the last one get their answers.
        channel.flushAll()
        for operation in effects.operations { disk.run(operation) }
        for answer in effects.groups[0].answers { give(answer) }
        etcdEventBytes = 0
        for news in effects.groups[0].news { tell(news) }
        if case .some = effects.groups[0].snapshotWork {
            // What a piece of work is the last to hold of the frozen version is freed on the thread, not on the loop.
            let taken = encoders.submit(taking: &effects.groups[0].snapshotWork)
            precondition(taken, "the replica hands out one piece of work at a time")
        }
        if let long = effects.groups[0].longEntry {
            let taken = applier.submit(long)
            precondition(taken, "the replica hands out one long entry at a time")
        }
        for reply in effects.groups[0].snapshotReplies { give(reply) }
        for (call, answer) in effects.groups[0].fetched { fetchCalls.take(call)?.reply(codec.encode(answer)) }
        if case .some = effects.groups[0].released, let released = effects.groups[0].released.take() { loop.letGo(of: released) }
        for note in effects.notes { self.note(note) }
        for event in effects.groups[0].events { note(event) }
    }

    /// One timer for all of the node's times. Its deadline mostly moves away: the timer is left as it is then, and finds nothing to do
    /// when it fires. Input that arrived while effects ran gets a turn at once.
    private func arm() {
        let deadline = input.isEmpty ? node.deadline : loop.now
        guard deadline < armedFor else { return }
        armedFor = deadline
        timer.start(at: deadline)
    }

    /// Hands a client's request to the next turn.
    func ask(_ body: Request.Body, by call: ServerCall, sendBy: Instant = .never, for waiter: PendingCalls.Waiter) {
        call.visit?.note(body)
        // The replica counts the bytes of writes.
        if case .read = body { call.countRequest() }
        let id = ask(body, deadline: min(call.deadline ?? .never, sendBy), as: call.caller, for: waiter)
        if let tracer { tracer.traceparents[id] = tracer.context(of: call)?.traceparent }
    }

    @discardableResult
    func ask(_ body: Request.Body, deadline: Instant?, as caller: Caller, for waiter: PendingCalls.Waiter) -> RequestID {
        let id = calls.add(waiter)
        switch body {
        case .propose(_, isForwarded: false): counters.writes += 1
        case .read, .freeze: counters.reads += 1
        case .propose, .lease, .log, .changeMembers, .transferLeadership: break
        }
        input.turn.requests.append(Request(id: id, deadline: deadline ?? .never, caller: caller, body: body))
        return id
    }

    private func give(_ answer: Answer) {
        if case .failed(let failure) = answer.result, let reason = RefusalReason(failure) { meters.refusals[reason, default: 0] += 1 }
        if case .outcome(let outcome) = answer.result, outcome.isOutOfSpace { meters.refusals[.noSpace, default: 0] += 1 }
        tracer?.traceparents[answer.id] = nil
        give(answer, to: calls.take(answer.id))
    }

    func give(_ answer: Answer, to waiter: PendingCalls.Waiter) {
        switch waiter {
        case .queued(let queue, let waiter, let places):
            queue.leave(places: places)
            give(answer, to: waiter)
        case .allowed(let waiter, let again):
            if let result = again(answer.result) { give(Answer(id: answer.id, result: result), to: waiter) }
        case .unary(let call): reply(to: call, answer.result, answer.age)
        case .read(let call, let command, let freshness): reply(to: call, command, freshness, answer)
        case .keys(let stream): stream.receive(answer.result, answer.age, self)
        case .backup(let stream): stream.receive(answer.result, self)
        case .log(let stream): stream.receive(answer.result, codec: codec)
        case .session(let call): reply(toOpenSession: call, answer.result)
        case .transfer(let call): reply(toTransfer: call, answer.result)
        case .local(let call): call.answer(answer)
        case .change(let call): reply(toChange: call, answer.result)
        case .watch(let id, let request): begin(id, request, after: answer.result)
        case .lease(let call, let asked): reply(to: call, asked, answer.result)
        case .keepAlive(let stream, let question): self.answer(question, of: stream, answer.result)
        case .etcdWrite(let call): reply(toEtcd: call, answer.result)
        case .etcdRead(let call, let command, let freshness): reply(toEtcd: call, command, freshness, answer.result)
        case .then(let goOn): goOn(answer.result)
        case .none: break
        }
    }

    /// HOST:PORT as others reach this member.
    public var servedAddress: String { node.address }
    /// Where it listens.
    public var listenAddress: HostPort { options.listen }
}

typealias SnapshotEncoders = WorkerThread<SnapshotWork, SnapshotWork.Done>
