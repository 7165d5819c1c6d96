@_spi(Sabotage) import Base
import Consensus
import DequeModule
import LogFormat

/// The log's segments: what `Storage` gathered in one turn is one write and one sync. `Storage` knows where the entries are.
///
/// In each turn: `completed` for what the disk has done, and `startTurn`; then `Storage.startTurn`, its requests and `gather`; then
/// `nextOperations`, and last that of `Storage`. `Node.stepReplica` does it.
public struct WriteAheadLog: ~Copyable {
    private let inPlace = InPlace()
    let limits: StorageLimits
    let member: MemberID

    // Writing: WriteAheadLog+Writing.swift
    /// The next write.
    var batch = WriteBatch()
    /// What the log lane does now. Invariant: one job at a time, so that frame N+1 is written after N's sync.
    var job: RunningJob?
    /// Why the disk refused that job, and when to try it again.
    var refusal: (error: DiskError, retryAt: Instant)?
    /// The segment that frames are written to, and where the next one goes.
    var segment: OpenSegment
    /// Of the last frame written.
    var sequence: UInt64

    // The witness: WriteAheadLog+Witness.swift
    /// The last durable frame.
    var lastFrame: Witness?
    var witnessed: UInt64
    var witnessTurn: UInt64
    var quietSince: Instant?
    var witnessIsDue = false
    /// What is committed, how much of that the log holds, and how much of it a witness says.
    var committed: Index
    var knownCommitted: Index
    var witnessedCommitted: Index
    /// When the last witness was written; a log that never falls quiet gets one now and then all the same.
    var witnessedAt: Instant

    // Space: WriteAheadLog+Space.swift
    /// What the disk could take when it was last asked; nil before.
    var freeBytes: Int?
    var spares: Deque<OpenSegment>
    var preparation = Preparation.idle
    /// The least size of the next spare.
    var pacedSegmentBytes = 0
    /// Why there is no room for another segment.
    var full: DiskError?
    /// The segments that hold frames or did, oldest first, with the bytes of their frames.
    var segments: Deque<UsedSegment>
    /// What the frames in them take.
    var logBytes: Int
    var removal: UInt64?
    /// The segment of the log that is to become the spare that is being prepared.
    var recycled: UsedSegment?
    /// What `Storage` wants in this turn.
    var wishes = LogWishes()
    /// Since when nothing was written, and whether that is so long that what waits to be written over is given back.
    var idleSince: Instant?
    var isIdle = false

    var now: Instant
    var lastID: UInt64 = 0
    /// Why the process must stop.
    public private(set) var failure: StorageFailure?

    /// Takes up where recovery left off, at `now`.
    public init(_ recovered: borrowing Recovered, limits: StorageLimits = StorageLimits(), now: Instant = .zero) {
        precondition(
            limits.segmentBytes.isMultiple(of: Format.blockBytes) && limits.segmentBytes >= 2 * Format.framesStart
                && limits.segmentBytes <= Int(UInt32.max), "a segment has room for frames and is whole blocks long")
        self.limits = limits
        member = recovered.identity.member
        segment = recovered.segment
        sequence = recovered.sequence
        lastFrame = recovered.lastFrame
        witnessed = recovered.witnessed
        witnessTurn = recovered.witnessTurn
        committed = recovered.committed
        knownCommitted = recovered.committed
        witnessedCommitted = recovered.committed
        witnessedAt = now
        self.now = now
        quietSince = recovered.lastFrame == nil ? nil : now
        idleSince = now
        spares = Deque(recovered.spares)
        segments = recovered.segments
        logBytes = segments.reduce(0) { $0 + $1.bytes }
    }

    /// The sequence of the last durable frame.
    public var durableSequence: UInt64 { lastFrame?.sequence ?? 0 }

    /// What `Storage` must know of the log.
    public var shared: SharedDisk {
        SharedDisk(
            writtenBatch: batch.written, full: full ?? refusal?.error, freeBytes: freeBytes, logBytes: logBytes,
            oldestSegment: segments.first?.number ?? 0,
            segment: segment, isIdle: isIdle, refusesWrites: refusal != nil)
    }

    /// An operation ended, at `now`. False: it was none of the log's own.
    public mutating func completed(_ id: UInt64, _ result: DiskResult, now: Instant) -> Bool {
        guard failure == nil else { return true }
        self.now = max(self.now, now)
        if case .done(_, let free?) = result { freeBytes = min(free, .max / 4) }
        if job?.id == id {
            jobEnded(result)
        } else if case .running(id, let size, let since) = preparation {
            pace(after: result, since: since)
            preparationEnded(result, size: size)
        } else if removal == id {
            removal = nil
            spaceMayHaveReturned()
            if case .failed(let error) = result { fail(.disk(error)) }
        } else {
            return false
        }
        return true
    }

    /// Ends everything: the process must stop. A failed sync is never tried again, and nothing else is (pitfall 29: after an error the
    /// kernel may drop what it could not write, and the next sync then succeeds over nothing).
    mutating func fail(_ failure: StorageFailure) { self.failure = failure }

    /// Lets time pass; then `Storage` adds what it has gathered.
    public mutating func startTurn(now: Instant) {
        self.now = max(self.now, now)
        wishes = LogWishes()
        if case .waiting(let until) = preparation, self.now >= until { preparation = .idle }
        if let quietSince, self.now >= quietSince + limits.quiet {
            self.quietSince = nil
            witnessIsDue = true
        }
        if let idleSince, self.now >= idleSince + limits.idle {
            self.idleSince = nil
            isIdle = true
        }
    }

    /// What may start now, once `Storage` has gathered: appended to `operations`.
    public mutating func nextOperations(into operations: inout [DiskOperation]) {
        guard failure == nil else { return }
        if let operation = startWrite() { operations.append(operation) }
        if let operation = startPreparation() { operations.append(operation) }
        if let operation = startRemoval() { operations.append(operation) }
    }

    mutating func newID() -> UInt64 {
        lastID += 1
        return lastID
    }

    /// When the next turn is needed though nothing happens: the log has been quiet for long enough to witness its last frame, or to give
    /// space back; or a full disk is to be tried again.
    public var deadline: Instant {
        guard failure == nil else { return .never }
        var deadline = Instant.never
        if let quietSince { deadline = quietSince + limits.quiet }
        if let idleSince, wishes.hasStaleSnapshots || hasSuperfluous { deadline = min(deadline, idleSince + limits.idle) }
        if case .waiting(let until) = preparation { deadline = min(deadline, until) }
        if let refusal { deadline = min(deadline, refusal.retryAt) }
        return deadline
    }
}

/// The part of the log's state that it shares with `Storage`.
public struct SharedDisk: Sendable {
    /// The last batch that is on the disk.
    var writtenBatch: UInt64
    /// Why there is no room for another segment; nil when there is.
    var full: DiskError?
    var freeBytes: Int?
    /// What the frames take.
    var logBytes: Int
    var oldestSegment: UInt64
    /// The one that frames go to.
    var segment: OpenSegment
    /// Nothing was written for so long that what waits to be written over is given back.
    var isIdle: Bool
    /// Not even the current segment takes frames.
    var refusesWrites: Bool
}

/// What `Storage` wants of the log.
struct LogWishes {
    /// Segments before the first one may go; those before the second are not being read either.
    var neededFrom = UInt64.max
    var readFrom = UInt64.max
    /// As many bytes of the log stay on the disk, needed or not: segments that hold nothing any more are written over.
    var roomBytes = 0
    /// Of the newest snapshot.
    var snapshotBytes = 0
    var snapshotLacksSpace = false
    var hasStaleSnapshots = false
    /// Something waits to be written, and what a frame with the first entry of it takes.
    var isWaiting = false
    var waitingBytes = 0
}
