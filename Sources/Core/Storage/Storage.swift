@_spi(Sabotage) import Base
import Consensus
import DequeModule
import LogFormat

/// What a member keeps on its disk, as a machine without threads or clocks: its entries, its term and vote, and its snapshots. Requests
/// and completions in, disk operations and events out. docs/internals/disk-format.md tells what it assumes of disks and what then holds.
///
/// In each turn: `startTurn`, then requests, then `gather`, and `nextOperations` once the log has its own. Writes become durable in the
/// order of their tokens.
public struct Storage: ~Copyable {
    private let inPlace = InPlace()
    let limits: StorageLimits
    let member: MemberID

    /// The log's side, as it was when this turn began.
    var disk: SharedDisk

    // Writing: Storage+Writing.swift
    var backlog = Backlog()
    /// What of it the log writes now.
    var writing: PendingWrite?
    /// Bytes of all frames written since the start.
    var writtenBytes = 0
    /// What `writtenBytes` was when the newest snapshot began: negative when that was before the start.
    var writtenBeforeSnapshot = 0
    /// The last index in the files, written or being written.
    var lastWritten: Index
    /// The index that the next entry handed in must have.
    var nextIndex: Index
    /// The terms of the entries handed in, from the one before the log's first on.
    var runs: [LogShape.Run]
    /// The newest hard state handed in.
    var hardState: HardState
    /// The slot that was last written.
    var slot: StateSlot
    var lastToken: UInt64 = 0
    /// What is known to be committed.
    var committed: Index

    // Snapshots and what goes behind them: Storage+Snapshot.swift, Storage+Compaction.swift
    /// The newest snapshot on the disk.
    public internal(set) var snapshot: SnapshotHeader?
    /// All that have a name, ascending.
    var snapshots: [SnapshotFile]
    var draft: SnapshotDraft?
    /// Those of them that nobody needs, ascending.
    var staleSnapshots: [SnapshotFile]
    /// The last one that was begun found no space.
    var snapshotLacksSpace = false
    var staleRemoval: UInt64?
    var snapshotReads = Deque<(request: UInt64, index: Index, offset: Int, count: Int)>()
    var runningSnapshotReads: [(id: UInt64, request: UInt64, index: Index)] = []
    /// The first index of the log.
    public internal(set) var firstIndex: Index
    /// Where the entries are, from the oldest segment to the one with its last frame.
    var spans: Deque<SegmentSpan>
    /// This many of the oldest spans are known to end before `firstIndex`. A large store has too many to search in every turn.
    var coveredSpans = 0
    /// Something was given back since the last turn: a full disk is worth a try.
    var gaveSpaceBack = false
    /// How much of the log stays on the disk, needed or not: segments that hold nothing any more are written over.
    public var logRoomBytes: Int

    // Reading: Reads.swift
    var positions: Positions
    var reads = Reads()

    var failed = false

    /// Takes up where recovery left off. `log` was made from the same `Recovered`.
    public init(_ recovered: borrowing Recovered, on log: borrowing WriteAheadLog, limits: StorageLimits = StorageLimits()) {
        self.limits = limits
        member = recovered.identity.member
        disk = log.shared
        lastWritten = recovered.lastIndex
        nextIndex = recovered.lastIndex.next
        runs = [LogShape.Run(first: recovered.firstIndex.previous, term: recovered.baseTerm)] + recovered.runs
        hardState = recovered.hardState
        slot = recovered.slot
        committed = recovered.committed
        positions = recovered.positions
        snapshot = recovered.snapshot
        snapshots = recovered.snapshot.map { [SnapshotFile(index: $0.index, bytes: SnapshotHeader.contentStart + $0.length)] } ?? []
        staleSnapshots = recovered.staleSnapshots
        firstIndex = recovered.firstIndex
        spans = recovered.spans
        logRoomBytes = log.logBytes
        let covered = recovered.snapshot?.index ?? 0
        writtenBeforeSnapshot = -spans.reduce(0) { $1.last > covered ? $0 + $1.bytes : $0 }
        // The files say otherwise still: the next frame tells them, before anything else comes.
        if recovered.restarts, limits.sabotage != .gapAfterRestart { backlog.restart(at: nextIndex) }
    }

    /// Looks at what the log has done since the last turn.
    public mutating func startTurn(_ log: borrowing WriteAheadLog, into events: inout [StorageEvent]) {
        let wasFull = isFull
        disk = log.shared
        if let failure = log.failure {
            fail(failure, into: &events)
        } else {
            if let writing, writing.batch <= disk.writtenBatch { wasWritten(writing, into: &events) }
            if let full = disk.full, !wasFull { events.append(.full(full)) }
            if wasFull, !isFull { events.append(.spaceReturned) }
        }
    }

    /// What may start now beside the log's own operations, appended to `operations`.
    public mutating func nextOperations(_ log: inout WriteAheadLog, into operations: inout [DiskOperation]) {
        guard !failed else { return }
        disk = log.shared
        forgetSegments()
        startSnapshotJobs(&log, into: &operations)
        startReads(&log, into: &operations)
    }

    /// An operation ended. False: it was none of its own.
    public mutating func completed(_ id: UInt64, _ result: DiskResult, into events: inout [StorageEvent]) -> Bool {
        failed || snapshotJobEnded(id, result, into: &events) || readEnded(id, result, into: &events)
    }

    /// Ends Storage: the process must stop.
    mutating func fail(_ failure: StorageFailure, into events: inout [StorageEvent]) {
        guard !failed else { return }
        failed = true
        events.append(.failed(failure))
    }

    /// Commands are refused: there is no room for another segment.
    public var isFull: Bool { if case .some = disk.full { true } else { false } }

    /// How long a packed entry may be.
    public var maxEntryBytes: Int { limits.maxEntryBytes }
}
