import Admission
import Base
import Consensus
import Keyspace
import Storage
import Watch

/// Everything that reached a member in one turn of its loop: the one input of `Replica.step`. The buffers are
/// reused: `step` empties them.
public struct Turn: ~Copyable, Sendable {
    private let inPlace = InPlace()
    public var now: Instant
    /// Wall time in milliseconds since 1970: where the log's time begins, and nothing else.
    public var wallMs: UInt64
    /// Bytes of memory that the process uses, if they were measured for this turn.
    public var memoryInUse: Int?
    /// The part of that memory which connections take.
    public var connectionBytes = 0
    /// See `Speed.delay`.
    public var processorDelay = Interval.zero
    /// From peers, in order of arrival.
    public var messages: [Message] = []
    /// See `Input.partFrom`.
    public var partFrom: MemberID?
    /// Peers to which the stream broke.
    public var unreachable: [MemberID] = []
    /// See `Input.uncallable`.
    public var uncallable: MemberID?
    /// What peers said when they were greeted, and that they are gone; in order.
    public var greetings: [Greeting] = []
    /// Peers whose stream of entries to this member ended.
    public var hungUp: [MemberID] = []
    /// What became of writes that this member passed on to the leader.
    public var forwardResults: [ForwardResult] = []
    public var requests: [Request] = []
    /// Watchers who come and go, and who can take news or not.
    public var watches: [WatchInput] = []
    /// The election timer runs out, whatever was heard: a fault on purpose.
    public var electionTimerExpires = false
    /// Another member says that the configuration of this entry is committed and has taken this one out.
    public var removedAt: Index?
    /// An operator asks for a snapshot.
    public var wantsSnapshot = false
    /// The end of `ReplicaEffects.snapshotWork`.
    public var snapshotWork: SnapshotWork.Done?
    /// `ReplicaEffects.longEntry` has run.
    public var hasLongEntryRun = false
    /// How the sending of `ReplicaEffects.snapshotsToSend` ended.
    public var snapshotsSent: [SnapshotSent] = []
    public var snapshotReads: [SnapshotRead] = []
    /// From a leader, in order of arrival; each is answered by one of `ReplicaEffects.snapshotReplies`.
    public var snapshotChunks: [SnapshotChunk] = []
    /// Other members' questions about this one's disk; each is answered by one of `ReplicaEffects.fetched`.
    public var fetches: [(call: UInt64, fetch: Fetch)] = []

    public init(now: Instant = .zero, wallMs: UInt64 = 0) {
        self.now = now
        self.wallMs = wallMs
    }

    /// Whether nothing has happened but time.
    public var isEmpty: Bool {
        requests.isEmpty && messages.isEmpty && partFrom == nil && forwardResults.isEmpty && unreachable.isEmpty && watches.isEmpty
            && hungUp.isEmpty && removedAt == nil && !electionTimerExpires && !hasLongEntryRun && !concernsUpkeep
    }

    var concernsUpkeep: Bool {
        if case .some = snapshotWork { return true }
        return wantsSnapshot
            || !(greetings.isEmpty && snapshotsSent.isEmpty && snapshotReads.isEmpty && snapshotChunks.isEmpty && fetches.isEmpty)
    }
}

/// What a member wants done after a turn, in the order in which it stands here. The buffers are reused: `step`
/// appends, `removeAll` empties.
public struct ReplicaEffects: ~Copyable, Sendable {
    private let inPlace = InPlace()
    /// May leave at once: what waits for the disk is held back inside until it may.
    public var send: [Message] = []
    /// Writes to pass on to the leader. What becomes of each comes back as a `ForwardResult`.
    public var forwards: [(to: MemberID, write: Forward)] = []
    public var answers: [Answer] = []
    /// Answered `freeze` requests whose versions retain too much memory. Their holders must let go of them.
    public var endedReaders: [RequestID] = []
    /// Requests for which this turn had no time. The node takes them out for its scheduler.
    public var postponed: [(request: Request, lane: Lane)] = []
    public var news: [WatchNews] = []
    /// What happened, for those who watch; filled only when `Replica.isWatched`.
    public var events: [Event] = []
    /// Work for another thread; its end comes back as `Turn.snapshotWork`. There is one at a time.
    public var snapshotWork: SnapshotWork?
    /// To be run on another thread, and reported by `Turn.hasLongEntryRun`. There is one at a time.
    public var longEntry: LongEntry?
    public var snapshotsToSend: [SnapshotToSend] = []
    /// Answers to `Turn.snapshotReads`.
    public var snapshotPieces: [SnapshotPiece] = []
    /// Answers to `Turn.snapshotChunks`.
    public var snapshotReplies: [SnapshotReply] = []
    /// Answers to `Turn.fetches`.
    public var fetched: [(call: UInt64, answer: Fetched)] = []
    /// A leader's entries were ignored, as they would replace committed ones.
    public var isContradicted = false
    /// A state that a snapshot or a long entry has replaced, to be let go of on another thread (`FrozenKeyspace.dismantled`).
    public var released: FrozenKeyspace?
    /// A snapshot that will not be installed, to be freed on another thread too.
    public var abandonedStore: IncomingStore?
    /// The member must stop, and its process with it.
    public var failure: ReplicaFailure?

    public init() {}

    public mutating func removeAll() {
        send.clear()
        forwards.clear()
        answers.clear()
        endedReaders.clear()
        news.clear()
        events.clear()
        if case .some = snapshotWork { snapshotWork = nil }
        if case .some = longEntry { longEntry = nil }
        snapshotsToSend.clear()
        snapshotPieces.clear()
        snapshotReplies.clear()
        fetched.clear()
        isContradicted = false
        if case .some = released { released = nil }
        if case .some = abandonedStore { abandonedStore = nil }
        if case .some = failure { failure = nil }
    }
}

/// Why a member cannot go on.
public enum ReplicaFailure: Error, Sendable, CustomStringConvertible {
    case storage(StorageFailure)
    /// An entry that this program cannot apply, and must not skip.
    case unapplicable(Keyspace.Unapplicable)
    /// The others went on without these committed entries.
    case forked(ClosedRange<Index>)
    /// A quorum of voters agrees on another store at this index, or a voter has applied this delta, which does not fit here. The
    /// member's snapshots must go before it starts again.
    case diverged(at: Index)
    /// Not a fault: a leader's snapshot is on disk, and does not fit in memory beside the current store.
    case mustReload
    /// Not a fault: the start has had late evidence, and goes on in a new process.
    case mustStartOver(String)

    /// Whether the restart is part of normal operation.
    public var isPlanned: Bool {
        switch self {
        case .mustReload, .mustStartOver: true
        case .storage, .unapplicable, .forked, .diverged: false
        }
    }

    /// Whether a new start mends it.
    public var isRepairable: Bool {
        switch self {
        case .storage(.damaged), .diverged, .mustReload, .mustStartOver: true
        case .storage(.disk), .unapplicable, .forked: false
        }
    }

    public var description: String {
        switch self {
        case .storage(let failure): failure.description
        case .mustReload: "restarting to load the leader's snapshot, because --memory is too small to hold it beside the current store"
        case .mustStartOver(let reason): reason
        case .forked(let entries): RecoveryFailure.forked(entries).description
        case .diverged(let index): "this member's store differs from the majority's at entry \(index): check this machine's memory"
        case .unapplicable(.unknownKind(let index, _)): "a later version of swiftwaterd wrote entry \(index): start that version"
        case .unapplicable(.damagedBase(let index)):
            "entry \(index) changes a value that is damaged here: check this machine's memory, and start this member beside the others"
        case .unapplicable(let failure): "a committed entry cannot be applied: \(failure)"
        }
    }
}
