import Base
import DequeModule
import GRPC
import Replica
import Wire

/// One stream of etcd's Watch: any number of watches, each with an id of its own on it.
///
/// Confined to the member's loop.
final class EtcdWatchStream: @unchecked Sendable {
    let call: ServerCall
    let output: EtcdWatchOutput
    /// The client would rather lose the stream than hear from a member that knows no leader.
    let needsLeader: Bool
    var watches: [Int64: EtcdWatch] = [:]
    /// What the client has said, and is not obeyed yet.
    var requests = Deque<Wire.Etcd.WatchRequest>()
    /// What they have taken since there were none.
    private var requestBytes = 0
    /// For how many of them the present revision is being asked.
    var answering = 0
    /// Watches that had something to tell while the client did not read.
    var paused = Line<EtcdWatch>()
    /// Work on its backlog or its paused watches is pending.
    var isScheduled = false
    /// A watch has begun since the client last asked for the common progress: the question does not know of it.
    var isGrowing = false
    /// The client sends no more requests.
    var isHalfClosed = false
    private var nextID: Int64 = 0

    init(_ call: ServerCall) {
        self.call = call
        output = EtcdWatchOutput(call)
        needsLeader = call.needsLeader
    }

    /// Nothing can ever be sent on it again.
    var isSpent: Bool { isHalfClosed && watches.isEmpty && requests.isEmpty && !output.hasBacklog }

    /// Those that still hear something.
    var live: [EtcdWatch] { watches.values.filter { !$0.isCompacted } }

    func forget(_ watch: EtcdWatch) {
        watches[watch.id] = nil
        // A dictionary keeps its largest capacity, and no limit counts that.
        if watches.count < watches.capacity / 8 { watches = Dictionary(uniqueKeysWithValues: watches.lazy.map { ($0, $1) }) }
    }

    func take(_ request: Wire.Etcd.WatchRequest, bytes: Int) {
        requests.append(request)
        let size = bytes + 2 * MemoryLayout<Wire.Etcd.WatchRequest>.stride
        requestBytes += size
        call.countUnsent(size)
    }

    /// A client that asks faster than it reads, or than it is answered, waits.
    func holdOrResume() {
        if requests.isEmpty, requestBytes > 0 {
            call.countUnsent(-requestBytes)
            (requests, requestBytes) = ([], 0)
        }
        if !requests.isEmpty || !output.isWritable { call.holdInput() } else { call.resumeInput() }
    }

    /// The smallest that is free, and was not given before.
    func freeID() -> Int64 {
        while watches[nextID] != nil { nextID += 1 }
        defer { nextID += 1 }
        return nextID
    }
}

/// Confined to the member's loop.
final class EtcdWatch: Identifiable, @unchecked Sendable {
    unowned let stream: EtcdWatchStream
    let id: Int64
    let request: WatchRequest
    let wantsProgress: Bool
    let takesFragments: Bool
    /// The user who created it. As in etcd, a watch outlives that user's token.
    let user: Caller
    /// The revision that the client asked to start at; 0: the present.
    let start: UInt64
    /// The revision from which etcd's Go client would resume it after losing the stream.
    var resumesAt: UInt64 = 0
    /// All its events through this revision are sent. Nil until the replica has reported since the watch last began.
    var sentThrough: UInt64?
    /// As the replica knows it.
    var listener = WatchID(0)
    /// When it last heard something.
    var toldAt: Instant
    /// Where it goes on; nil unless it is paused.
    var next: UInt64?
    /// It ended because what it wanted to hear is compacted. As in etcd it keeps its id until the client cancels it.
    var isCompacted = false

    init(_ stream: EtcdWatchStream, id: Int64, _ request: WatchRequest, _ wanted: Wire.Etcd.WatchCreation, user: Caller, now: Instant) {
        self.user = user
        start = UInt64(clamping: wanted.from)
        self.stream = stream
        self.id = id
        self.request = request
        wantsProgress = wanted.wantsProgress
        takesFragments = wanted.takesFragments
        toldAt = now
    }
}
