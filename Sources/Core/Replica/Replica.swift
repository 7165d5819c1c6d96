@_spi(Sabotage) import Base
import Consensus
import DequeModule
import Keyspace
import Storage
import Watch

/// One whole member, deterministic: Raft, the keyspace, the log on disk, and the requests that wait on them. It
/// takes a `Turn` and leaves `ReplicaEffects`; it knows no sockets, no threads and no clock. The server feeds one,
/// the simulator many.
///
/// Laws that hold here:
/// - A message that depends on a write leaves only after `Storage` reports that write durable (`whenDurable`).
/// - An entry is applied once, in order, after it is committed (dissertation 3.5).
/// - Every request is answered exactly once.
public struct Replica: ~Copyable {
    public let limits: ReplicaLimits
    /// The first entry that the disk holds.
    public internal(set) var firstIndex: Index

    var raft: Raft
    var storage: Storage
    var keyspace = Keyspace()
    var successionRecord = SuccessionRecord()

    /// Reused between turns.
    var input: Input
    var raftEffects = Effects()
    var storageEvents: [StorageEvent] = []

    /// The last write handed to storage, and the last one that is on disk. Invariant: durable <= issued.
    var issued: WriteToken = 0
    var durable: WriteToken = 0
    /// Messages that wait for the disk. Invariant: tokens ascend, and all are later than `durable`.
    var whenDurable = Deque<(token: WriteToken, message: Message)>()

    /// Writes that wait to be proposed: they gather while the disk writes (group commit).
    var gathered = Deque<HeldRequest>()
    /// Writes that were proposed here, in order of index. Invariant: indexes ascend, and none is applied. When this member does
    /// not lead, they are committed or in doubt.
    var proposed = Deque<ProposedWrite>()
    /// Until when those in doubt may become certain; `.never` when there are none.
    var doubtExpiry = Instant.never
    /// Writes of sessions that are refused once it is known that they are no repeats. Invariant: indexes ascend.
    var refusals = Deque<HeldRefusal>()
    /// Writes that the leader was asked to propose: no answer from it yet.
    var forwarded: [RequestID: HeldRequest] = [:]
    /// Requests that wait for a leader to be known, oldest first.
    var held = Deque<HeldRequest>()
    /// When `held` may be tried again after a leader that said it was none.
    var redispatchAt = Instant.zero
    /// Who led when one of `held` was refused.
    var refusedBy: MemberID?

    /// Linearizable reads that wait for their round to begin.
    var gatheredReads: [HeldRequest] = []
    /// Rounds that wait for their read index.
    var rounds = Deque<ReadRound>()
    /// Rounds that have their index and wait for it to be applied, in order of index.
    var confirmed = Deque<ConfirmedRound>()
    var lastReadToken: UInt64 = 0
    /// How many writes of each session are postponed.
    var postponedSessions: [UInt64: Int] = [:]
    var budget = TurnBudget(each: 0)
    /// `effort` when this turn began.
    var workBefore = 0

    /// Reads of the log that are under way on the disk.
    var diskReads: [UInt64: DiskRead] = [:]
    /// Above the ids of `Turn.snapshotReads`.
    var lastDiskRead: UInt64 = 1 << 62
    /// When an AppendEntries was last heard without some of its entries.
    var screenedAt = Instant.zero
    /// The entry that was last refused for what it is, so that it is told once.
    var refusedEntry: Index = 0
    /// What the other members that are connected have said of themselves.
    var greeted: [Greeting] = []
    /// This process began with the empty log of a new cluster.
    let isFounder: Bool
    /// When a leader may next propose a higher feature level or other settings, and a no-op for the log's time to go on.
    var raisesLevelAt = Instant.zero
    var checksSettingsAt = Instant.zero
    var ticksAt = Instant.zero
    /// When this process first knew a leader.
    var firstLeaderAt: Instant?
    /// Up to where this leader has proposed to forget the past, and until when that may take.
    var relievedTo: UInt64 = 0
    var relievesAt = Instant.zero
    /// Whether entries to be applied are being read from disk.
    var isLoadingToApply = false
    /// The next entry, while another thread applies it. Invariant: no other entry is applied meanwhile.
    var longEntry: LongEntry?
    /// Whether the last turn left its committed entries to this one.
    var hasPostponedApply = false
    /// The last entry of the log at the start. Nil once it is applied, with all that was committed meanwhile.
    var replayEnd: Index?
    /// The commit index that the store is on its way to, and since when.
    var applying: (through: Index, since: Instant) = (0, .zero)
    /// This member fell far behind in applying while it followed, and has not caught up since.
    public internal(set) var hasBacklog = false
    /// See `owesRest`: when the last costly turn began, and the end of the rest after it.
    var costlyTurnAt: Instant?
    var restsUntil = Instant.zero

    var watchers: Watches
    /// A leader's alone.
    var leases = LeaseDeadlines()

    var transfer: PendingTransfer?
    /// Changes of members that somebody waits for, oldest first: at most `ReplicaLimits.maxMemberChanges`.
    var changes: [PendingChange] = []

    /// How many keys the newest snapshot holds, and how many bytes of the past.
    var keysInSnapshot = 0
    var pastInSnapshot = 0
    /// `effort` when the newest snapshot began.
    var effortInSnapshot = 0
    var snapshotting: Snapshotting?
    /// The store as of the newest snapshot mark, until its snapshot can begin.
    var marked: FrozenSnapshot?
    /// The last mark that this member proposed, and whether it wants one however short the log is.
    var lastMark = LogPosition.start
    var wantsSnapshotMark = false
    /// Of the newest marked snapshot that this process has encoded.
    public internal(set) var digest: StoreDigest?
    /// When a command was last applied.
    var writtenAt = Instant.zero
    var snapshotNumber: UInt64 = 0
    var snapshotRetryAt = Instant.zero
    /// The index of the leader's snapshot that last found no room here.
    var unfitSnapshot: Index = 0
    /// The leader's commit index when entries last found no room here.
    var commitWhenRefused: Index = 0
    /// `Keyspace.pastBytes` when a snapshot last failed.
    var pastWhenFailed = 0
    /// Until then a full disk is expected to have room again, as a snapshot lets the log go.
    var makingRoomUntil = Instant.zero
    /// A leader wants to send one: none of one's own is begun before.
    var ownSnapshotAt = Instant.zero
    /// One is to be taken whatever the thresholds say: the simulator's wish.
    var isSnapshotDemanded = false
    /// Which snapshots are being sent: they stay on the disk.
    var sending: [(token: SnapshotToken, index: Index)] = []
    /// Snapshots that damaged members fetch: they stay, too.
    var lent: [(index: Index, until: Instant)] = []
    var incoming: Incoming?
    /// No leader's snapshot is taken in before this instant.
    public var installsFrom = Instant.zero
    var incomingDecoder: SnapshotDecoder?
    var incomingKeyspace: Keyspace?

    public internal(set) var diskHealth = DiskHealth()
    var scrub = Scrub()
    /// When the next scrub begins, and from when on one may begin out of turn.
    var nextScrub = Instant.never
    var suspectsAt = Instant.zero

    /// What the last step did, for those who check every step: the simulator. Nil for everyone else.
    package var record: StepRecord?

    /// Requests taken and not answered, and the bytes of their commands: law 11.
    var requestCount = 0
    var requestBytes = 0

    var now: Instant
    /// When `step` is next needed though nothing has happened.
    public private(set) var deadline = Instant.zero

    struct ProposedWrite {
        var id: RequestID
        var index: Index
        var term: Term
        var size: Int
    }

    struct HeldRequest {
        var request: Request
        /// Until when a leader may appear.
        var expiry: Instant
    }

    struct ReadRound {
        var token: ReadToken
        var requests: [HeldRequest]
    }

    struct ConfirmedRound {
        var index: Index
        /// By then it must be applied. Invariant: expiries ascend.
        var expiry: Instant
        var requests: [HeldRequest]
    }

    enum DiskRead {
        case apply
        case load(LoadToken)
        case scrub
        case lend(UInt64)
        case log(RequestID, from: Index, maxBytes: Int, judged: Index, commitIndex: Index)
    }

    struct PendingTransfer {
        var id: RequestID
        var expiry: Instant
    }

    /// - Parameters:
    ///   - raft: restored from the same `Recovered` that `storage` was made from.
    ///   - now: the first instant; no turn may be before it.
    public init(
        raft: consuming Raft, firstIndex: Index, storage: consuming Storage, limits: ReplicaLimits = ReplicaLimits(),
        now: Instant
    ) {
        replayEnd = raft.lastIndex
        isFounder = raft.lastIndex == 0 && !raft.configuration.members.isEmpty
        self.raft = raft
        self.firstIndex = firstIndex
        self.storage = storage
        self.limits = limits
        watchers = Watches(limits.watch)
        self.now = now
        input = Input(now: now)
        // The start has read everything.
        nextScrub = now + scrubInterval
        findDeadline()
    }

    /// An operation of the disk ended. False: it was none of this group's.
    public mutating func completed(_ completion: DiskCompletion) -> Bool {
        storage.completed(completion.operation, completion.result, into: &storageEvents)
    }

    /// One turn of the loop, from everything that happened to everything that follows from it: but for the disk, which all groups of the
    /// process write to together, with `gather` and `nextOperations`.
    public mutating func step(_ turn: inout Turn, on log: borrowing WriteAheadLog, into effects: inout ReplicaEffects) {
        now = max(now, turn.now)
        input.now = now
        input.wallMs = turn.wallMs
        input.uncallable = turn.uncallable
        workBefore = effort
        hear(log, into: &effects)
        if exchange(&turn.hasLongEntryRun, with: false) { finishLongEntry(into: &effects) }
        if effects.failure != nil { return }
        note(&turn.greetings)
        swap(&input.messages, &turn.messages)
        swap(&input.unreachable, &turn.unreachable)
        swap(&input.hungUp, &turn.hungUp)
        turn.messages.clear()
        turn.unreachable.clear()
        turn.hungUp.clear()
        swap(&input.electionTimerExpires, &turn.electionTimerExpires)
        turn.electionTimerExpires = false
        input.partFrom = turn.partFrom.take()
        input.removedAt = turn.removedAt.take()
        if case .some = turn.snapshotWork, let work = turn.snapshotWork.take() { finish(work) }
        settle(&turn.snapshotsSent)
        for read in turn.snapshotReads {
            storage.readSnapshot(request: read.id, index: read.index, offset: read.offset, count: read.count)
        }
        turn.snapshotReads.clear()
        take(&turn.snapshotChunks, into: &effects)
        settle(&turn.forwardResults, into: &effects)
        redispatchHeld(into: &effects)
        if limits.sabotage == .comparesOnArrival {
            for place in turn.requests.indices { turn.requests[place].body = compared(turn.requests[place].body) }
        }
        for request in turn.requests { take(request, into: &effects) }
        turn.requests.clear()
        dropDamagedLog(into: &effects)
        let issuedBefore = issued
        advanceRaft(into: &effects)
        if raft.brokenLaw != nil { return }
        applyCommitted(isWriting: issued != issuedBefore, into: &effects)
        noteEndOfReplay()
        noteBacklog()
        watchLeases()
        if hasWaste { keyspace.sweep() }
        watchers.step(turn.watches, keyspace, now: now, isFollowing: isFollowing, lagsByDisk: lagsByDisk, into: &effects.news)
        turn.watches.clear()
        settleRefusals(into: &effects)
        answerConfirmedReads(into: &effects)
        dropOvertakenSnapshot(into: &effects)
        forgetUnfitSnapshot(into: &effects)
        takeSnapshotIfDue(into: &effects)
        continueSnapshot(into: &effects)
        continueInstalling(into: &effects)
        for (call, fetch) in turn.fetches { lend(fetch, to: call, into: &effects) }
        turn.fetches.clear()
        continueScrub()
    }

    /// Adds what is to be written to the log's next write.
    public mutating func gather(into log: inout WriteAheadLog) {
        storage.note(committed: raft.commitIndex)
        storage.note(hasPeers: raft.configurationIndex > 0 && raft.hasOtherVoters)
        storage.gather(into: &log)
    }

    /// What else the disk is to do. Ends the turn.
    public mutating func nextOperations(_ log: inout WriteAheadLog, into operations: inout [DiskOperation]) {
        storage.nextOperations(&log, into: &operations)
        findDeadline()
    }

    private mutating func findDeadline() {
        if hasMoreToDo {
            deadline = now
            return
        }
        var next = raft.deadline
        if let first = held.first {
            next = min(next, raft.leader != nil ? mayRedispatch ? now : redispatchAt : waitsInVain ? now : first.expiry)
        }
        if longEntry == nil, let round = confirmed.first { next = min(next, round.expiry) }
        if storage.snapshotBacklogBytes < limits.snapshotBacklogBytes { next = min(next, nextSnapshotPiece) }
        if !gathered.isEmpty, issued == durable { next = min(next, writableAt) }
        next = min(next, doubtExpiry, watchers.deadline, min(leasesDue, scrubDeadline))
        if let first = refusals.first { next = min(next, first.request.expiry) }
        if raisableLevel != nil { next = min(next, raisesLevelAt) }
        if now < restsUntil { next = min(next, restsUntil) }
        if let tickDue { next = min(next, tickDue) }
        if let transfer { next = min(next, transfer.expiry) }
        for change in changes { next = min(next, change.deadline) }
        deadline = next
    }

    /// Whether the last turn left work that only its budget kept from being done.
    private var hasMoreToDo: Bool {
        keyspace.appliedIndex < raft.commitIndex && !isLoadingToApply && longEntry == nil && now >= restsUntil
            || !gathered.isEmpty && issued == durable && writableAt <= now
            || hasWaste || watchers.hasMore || leases.isFilling
            || !gatheredReads.isEmpty && rounds.count < limits.maxReadRounds
            || hasUndecodedPiece
    }

    /// Whether somebody listens to `ReplicaEffects.events`; they are built only then.
    public var isWatched: Bool {
        get { raftEffects.wantsEvents }
        set { raftEffects.wantsEvents = newValue }
    }

    /// Whether the listener wants the events that come with every write and read, too.
    public var isRoutineWatched: Bool {
        get { raftEffects.wantsRoutineEvents }
        set { raftEffects.wantsRoutineEvents = newValue }
    }
}
