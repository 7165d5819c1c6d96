@_spi(Sabotage) import Base
import Consensus
import DequeModule
import LogFormat

/// The batch that the log is writing.
struct PendingWrite {
    var batch: UInt64
    /// Durable when it is done.
    var token: UInt64?
    var frame: PlacedFrame?
}

extension Storage {
    /// Everything of one turn: term and vote, then the truncation or the restart, then the entries. `token` is larger than
    /// any before. `restartAfter`: no entry counts any more, the log goes on behind this index.
    ///
    /// Precondition: `entries` continue the log, after the truncation; none has a term above the hard state's (terms
    /// are durable before what depends on them); each is at most `maxEntryBytes` long.
    public mutating func write(
        token: UInt64, hardState: HardState?, truncateFrom: Index?, restartAfter: Index? = nil, entries: [Entry]
    ) {
        accept(token)
        if let hardState {
            precondition(hardState.term >= self.hardState.term, "a term went backwards")
            self.hardState = hardState
        }
        if let restartAfter {
            precondition(restartAfter <= snapshot?.index ?? 0 && truncateFrom == nil, "no snapshot for the log to follow")
            nextIndex = restartAfter.next
            firstIndex = nextIndex
            coveredSpans = 0
            runs = [LogShape.Run(first: restartAfter, term: snapshot?.term ?? 0)]
            writtenBeforeSnapshot = writtenBytes
            reads.void(before: .init(.max))
        }
        if let truncateFrom {
            precondition(truncateFrom > 0 && truncateFrom <= nextIndex, "a truncation beyond the end of the log")
            nextIndex = truncateFrom
            runs.removeAll { $0.first >= truncateFrom }
            reads.truncate(from: truncateFrom)
        }
        if let first = entries.first, let last = entries.last {
            precondition(
                first.index == nextIndex && last.index == first.index.advanced(by: entries.count - 1),
                "entries must follow the log without a gap")
            precondition(last.term <= self.hardState.term, "an entry of a term that is not durable")
            nextIndex = last.index.next
            if last.term != runs.last?.term {
                for entry in entries where entry.term != runs.last?.term { runs.append(LogShape.Run(first: entry.index, term: entry.term)) }
            }
        }
        backlog.add(
            token: token, hardState: hardState, truncateFrom: truncateFrom, restartAfter: restartAfter, entries: entries)
    }

    /// Writes both copies of term and vote anew, whatever has become of them.
    public mutating func rewriteHardState() { backlog.hardState = hardState }

    /// Lets a repair know that there are others to wait for, though the entries that name them are destroyed.
    public mutating func note(hasPeers: Bool) {
        guard hasPeers != slot.hasPeers else { return }
        slot.hasPeers = hasPeers
        rewriteHardState()
    }

    /// Replaces the identity, as one of the writes: the cluster and first configuration become known.
    public mutating func write(token: UInt64, identity: Identity) {
        precondition(identity.member == member, "a member does not change its id")
        accept(token)
        backlog.add(token: token, identity: identity)
    }

    private mutating func accept(_ token: UInt64) {
        precondition(token > lastToken, "tokens ascend")
        lastToken = token
    }

    /// Entries up to `index` are committed.
    public mutating func note(committed index: Index) { committed = max(committed, index) }

    /// Adds what has gathered to the log's next write, as far as that has room, and tells the log what must stay.
    public mutating func gather(into log: inout WriteAheadLog) {
        guard !failed else { return }
        // Not through `lastWritten`: a truncation may wait, and what it cuts off was never committed.
        log.note(committed: committed, written: durableIndex)
        if gaveSpaceBack { log.spaceMayHaveReturned() }
        gaveSpaceBack = false
        if log.takesWrites, !backlog.isEmpty { write(to: &log) }
        log.wishes = makeWishes()
    }

    /// Term and vote go first, with a sync of their own: an entry on disk never has a term that the disk does not know.
    private mutating func write(to log: inout WriteAheadLog) {
        let (newHardState, newIdentity) = backlog.takeState()
        if let newIdentity { log.batch.states += Self.steps(replacing: newIdentity) }
        if let newHardState {
            (slot.number, slot.hardState) = (slot.number + 1, newHardState)
            let copies = StateFile.steps(writing: slot, to: .state)
            log.batch.states += limits.sabotage == .olderStateSlot ? [copies[Int(slot.number & 1)]] : copies
            if limits.sabotage != .stateNotSynced { log.batch.states.append(.sync(.state)) }
        }
        let frame = takeFrame(&log)
        let token = backlog.takeToken()
        guard newIdentity != nil || newHardState != nil || frame != nil || token != nil else { return }
        log.batch.isWanted = true
        writing = PendingWrite(batch: log.batch.number, token: token, frame: frame)
    }

    /// An identity is replaced whole: a draft, synced, renamed, and the directory synced.
    static func steps(replacing identity: Identity, in file: DiskFile = .identity) -> [DiskStep] {
        let bytes = identity.encode()
        return DiskStep.make(file, from: .identityDraft, size: bytes.count, writing: bytes) + [.syncDirectory]
    }

    /// The next frame, with as many entries as it and the segment hold.
    private mutating func takeFrame(_ log: inout WriteAheadLog) -> PlacedFrame? {
        guard let first = backlog.first, let plan = planFrame(&log) else { return nil }
        let restarts = backlog.restarts
        let entries = backlog.take(plan.count)
        let (bytes, header) = Frame.encode(
            segment: log.segment.number, sequence: log.sequence + 1, firstIndex: first, entries: entries,
            payloadBytes: plan.payloadBytes, member: member, restarts: restarts,
            previousTerm: runs.last { $0.first < first }?.term ?? 0, committed: committed, salt: slot.salt)
        precondition(
            restarts || first <= lastWritten.next || limits.sabotage == .gapAfterRestart, "a gap between the frames of the log")
        log.batch.frame = (bytes, header)
        let frame = PlacedFrame(header: header, offset: log.segment.offset, supersedes: restarts || first <= lastWritten)
        writtenBytes += header.extent
        lastWritten = header.lastIndex
        return frame
    }

    /// How many of the waiting entries the frame takes; goes on to the spare segment when this one has no room
    /// for the first of them. Nil: nothing can be written before there is another segment.
    private func planFrame(_ log: inout WriteAheadLog) -> (count: Int, payloadBytes: Int)? {
        repeat {
            let plan = countFitting(log)
            if plan.count > 0 || (backlog.entries.isEmpty && log.roomInFrame >= 0) { return plan }
        } while log.goOn(for: bytesFirstWaitingTakes)
        return nil
    }

    /// How many of the waiting entries fit into this segment. While there is no spare, commands leave a reserve
    /// alone, so that a new leader's first entry and a configuration find room on a full disk.
    private func countFitting(_ log: borrowing WriteAheadLog) -> (count: Int, payloadBytes: Int) {
        let room = log.roomInFrame
        let roomForCommands = log.spares.isEmpty ? room - limits.reserve(ofSegment: log.segment.size) : room
        var count = 0
        var payloadBytes = 0
        for entry in backlog.entries {
            let after = payloadBytes + Frame.size(of: entry)
            guard after <= (entry.kind == .command ? roomForCommands : room) else { break }
            guard count == 0 || after <= limits.maxFrameBytes else { break }
            payloadBytes = after
            count += 1
        }
        return (count, payloadBytes)
    }

    /// Bytes of a frame with nothing but the first entry that waits.
    var bytesFirstWaitingTakes: Int {
        backlog.entries.first.map { FrameHeader.extent(payloadBytes: Frame.size(of: $0)) } ?? 0
    }

    mutating func wasWritten(_ written: PendingWrite, into events: inout [StorageEvent]) {
        writing = nil
        if let frame = written.frame {
            positions.note(frame.header, at: frame.offset, supersedes: frame.supersedes)
            spans.note(frame.header)
        }
        if let token = written.token { events.append(.durable(token: token)) }
    }

    /// Entries handed in that are not durable yet, in bytes. It grows as far as its owner lets it: past a limit of its
    /// own choosing the owner takes no more commands.
    public var backlogBytes: Int { backlog.bytes + (writing?.frame?.header.payloadBytes ?? 0) }

    /// The last index that `read` can serve: durable, and not truncated since.
    public var durableIndex: Index {
        var last = lastWritten
        if let frame = writing?.frame { last = min(last, frame.header.firstIndex.previous) }
        if let first = backlog.first { last = min(last, first.previous) }
        return last
    }

    /// Whether a full disk still takes commands for a while: they leave a quarter of the last segment alone, and the reserve in it.
    public var hasRoomInHand: Bool {
        !disk.refusesWrites && disk.segment.room - backlog.bytes >= disk.segment.size / 4 + limits.reserve(ofSegment: disk.segment.size)
    }
}
