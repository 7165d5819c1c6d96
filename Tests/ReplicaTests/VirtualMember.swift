import Base
import Consensus
import Keyspace
import LogFormat
@testable import Node
import Replica
import Storage
import VirtualDisk
import Watch

/// A whole member on a virtual disk. Its disk operations wait in `operations` until they are run; what it has
/// answered stays in `answers`.
final class VirtualMember {
    let number: Int
    /// What another thread is to do.
    private var work: SnapshotWork?
    private var longEntry: LongEntry?
    var replies: [SnapshotReply] = []
    var endedReaders: [RequestID] = []
    var savesWakeups = false
    /// It knows no configuration until a leader tells it one.
    let isNewcomer: Bool
    let id: MemberID
    let disk = VirtualDisk()
    let configuration: Configuration
    var replica: Process?
    var input = NodeInput()
    var turn: Turn {
        _read { yield input.turn }
        _modify { yield &input.turn }
    }
    var limits = ReplicaLimits()
    var nodeLimits: NodeLimits = {
        var limits = NodeLimits()
        limits.pieceBytes = 1_000
        return limits
    }()
    var operations: [DiskOperation] = []
    /// By how much its wall clock is wrong.
    var wallOffsetMs: UInt64 = 0
    /// Operations are not run while it hangs.
    var isDiskHung = false
    /// Only reads of old entries are not run: a replay of the log does not end.
    var areReadsHung = false
    /// Snapshots are not encoded, and long entries do not run.
    var isWorkHung = false
    /// How long each operation takes, one after the other.
    var diskTime = Interval.zero
    /// How long each turn takes, and when the last one ends.
    var turnTime = Interval.zero
    private var turnDone = Instant.zero
    /// When the oldest operation will be done.
    private var diskDone: Instant?
    var answers: [RequestID: Answer.Result] = [:]
    /// Requests that have waited in the scheduler.
    var queued: Set<RequestID> = []
    var news: [WatchNews] = []
    /// Of local reads.
    var ages: [RequestID: LocalAge] = [:]
    /// Requests handed in and not answered since the last start.
    var waiting: Set<RequestID> = []
    var failure: ReplicaFailure?
    /// Of a replica that is watched.
    var events: [Event] = []
    /// What it has logged against its peers.
    var complaints: [String] = []
    /// Writes of the log with at least one entry that reached the disk, and how many entries each had.
    var forwards: [RequestID] = []
    /// How many writes each call had that passed them on.
    var callSizes: [Int] = []
    private(set) var starts: UInt64 = 0

    /// A node cannot be copied; a class can be absent.
    final class Process {
        var node: Node
        init(_ node: consuming Node) { self.node = node }

        var replica: Replica {
            _read { yield node.replica }
            _modify { yield &node.replica }
        }
    }

    static let storageLimits: StorageLimits = {
        var limits = StorageLimits()
        limits.segmentBytes = 64 << 10
        limits.maxFrameBytes = 8 << 10
        limits.readBytes = 4 << 10
        limits.tailBytes = 2 << 10
        return limits
    }()

    init(number: Int, configuration: Configuration, isNewcomer: Bool = false, now: Instant) {
        self.number = number
        self.isNewcomer = isNewcomer
        self.configuration = configuration
        id = MemberID(UInt64(number))
        let identity = Identity(
            member: id, name: "n\(number)", cluster: configuration.clusterID, configuration: configuration.encode())
        _ = disk.run(Storage.format(identity, limits: Self.storageLimits))
        start(now: now)
    }

    /// Starts from what the disk holds, as `swiftwaterd` does.
    func start(now: Instant) {
        guard case .member(let recovered)? = try? Storage.recover(from: disk, limits: Self.storageLimits) else {
            preconditionFailure("the disk of n\(number) does not hold its member")
        }
        starts += 1
        let identity = recovered.identity
        var parameters = Parameters()
        parameters.savesWakeups = savesWakeups
        parameters.tailBytes = 4 << 10
        do {
            let log = WriteAheadLog(recovered, limits: Self.storageLimits, now: now)
            let restored = try Replica(
                recovered, on: log, from: disk, first: isNewcomer ? Configuration(members: []) : configuration,
                seed: UInt64(number) &* 1000 &+ starts, parameters: parameters, storageLimits: Self.storageLimits, limits: limits, now: now)
            replica = Process(Node(restored, on: log, identity: identity, address: "h:\(number)", limits: nodeLimits, now: now))
        } catch {
            preconditionFailure("the disk of n\(number) cannot be read: \(error)")
        }
        input = NodeInput()
        (work, longEntry, replies) = (nil, nil, [])
        operations = []
        diskDone = nil
        waiting = []
        failure = nil
    }

    /// The process dies and the power with it: what was not synced may be lost.
    func crash(_ loss: VirtualDisk.Loss, _ random: inout SplitMix64) {
        replica = nil
        operations = []
        disk.crash(loss, &random)
    }

    func isGreeted(_ id: MemberID) -> Bool { replica?.node.reaches(id) == true }
    var isUp: Bool { replica != nil && failure == nil }
    var role: Role? { replica?.replica.role }
    var isReplaying: Bool { replica?.replica.isWarmingUp == true }
    var deadline: Instant { isUp ? min(max(input.isEmpty ? replica!.node.deadline : .zero, turnDone), diskDone ?? .never) : .never }

    /// One turn; what is to leave is handed to `send` and `obey`.
    func step(now: Instant, send: (Message) -> Void = { _ in }, obey: (Order) -> Void = { _ in }) {
        guard isUp, let process = replica else { return }
        guard now >= turnDone, !input.isEmpty || now >= process.node.deadline else { return }
        if turnTime > .zero { turnDone = now + turnTime }
        turn.now = now
        turn.wallMs = 1_700_000_000_000 + wallOffsetMs + now.nanoseconds / 1_000_000
        var effects = NodeEffects()
        process.node.step(&input, into: &effects)
        failure = effects.failure
        guard failure == nil else { return }
        events += effects.group.events
        news += effects.group.news
        work = effects.group.snapshotWork ?? work
        longEntry = effects.group.longEntry ?? longEntry
        replies += effects.group.snapshotReplies
        endedReaders += effects.group.endedReaders
        effects.group.send.forEach(send)
        operations += effects.operations
        queued.formUnion(effects.queued)
        for case .refused(_, let complaint) in effects.notes { complaints.append(complaint) }
        for order in effects.orders {
            if case .forward(_, _, let writes) = order {
                forwards += writes.map(\.id)
                callSizes.append(writes.count)
            }
            obey(order)
        }
        for answer in effects.group.answers {
            precondition(waiting.remove(answer.id) != nil, "\(answer.id) was answered twice, or never asked")
            answers[answer.id] = answer.result
            ages[answer.id] = answer.age
        }
    }

    /// Runs those that are due.
    func runDisk(now: Instant = .zero) {
        guard !isDiskHung, isUp else { return }
        var batch = operations.filter { !areReadsHung || $0.lane != .read }
        if diskTime > .zero {
            guard !batch.isEmpty else { return }
            let done = diskDone ?? now + diskTime
            diskDone = done
            guard now >= done else { return }
            batch = [batch[0]]
            diskDone = nil
        }
        operations.removeAll { operation in batch.contains { $0.id == operation.id } }
        for operation in batch {
            input.completions.append(.init(operation: operation.id, result: disk.run(operation)))
        }
    }

    /// Does the work that goes on elsewhere.
    func runWork() {
        guard isUp, !isWorkHung else { return }
        if let long = longEntry.take() {
            long.run()
            turn.hasLongEntryRun = true
        }
        if var next = work.take() { turn.snapshotWork = next.run() }
    }

    func ask(_ request: Request) {
        waiting.insert(request.id)
        input.turn.requests.append(request)
    }
}
