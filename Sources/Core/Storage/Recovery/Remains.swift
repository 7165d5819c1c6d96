import Base
import Consensus
import LogFormat

/// A damaged data directory: what can still be read of it, and how a whole snapshot and a whole log take its place. Blocking.
///
/// Nothing is written over. New files get their names when they are durable, and damaged ones go after that, so a crash at any point
/// leaves at least as much as there was. Only a full disk makes an exception: `discardData`.
public struct Remains {
    public let identity: Identity
    public let bootstrap: Configuration?
    public var log: LogRemains
    /// Ascending. The header is nil when it is damaged, or when the file has another length.
    public private(set) var snapshots: [(index: Index, header: SnapshotHeader?)]
    /// The directory has lost its term and vote, or has another member's files. No peer can mend that, and nothing may be written.
    public private(set) var irreparable: Damage?

    private let directory: any DirectoryImage
    private let limits: StorageLimits
    private var segments: [UInt64]
    private let nextSegment: UInt64
    private var state: StateSlot

    /// Throws when the identity is lost. Nil for a directory without a member.
    public init?(_ directory: some DirectoryImage, limits: StorageLimits = StorageLimits()) throws(RecoveryFailure) {
        let reader = try RecoveryReader(directory, limits)
        guard let identity = try reader.readIdentity() else { return nil }
        self.identity = identity
        self.directory = directory
        self.limits = limits
        bootstrap = try reader.bootstrap(identity)
        var slot: StateSlot?
        var stateDamage: Damage?
        do { slot = try reader.readState(of: identity.member).slot } catch { stateDamage = try error.damage() }
        log = try LogRemains(reader, member: identity.member, salt: slot?.salt)
        segments = reader.segments.map(\.number)
        nextSegment = (segments.last ?? 0) + 1
        snapshots = reader.snapshots.map { ($0.index, try? reader.snapshotHeader($0.index, size: $0.bytes, of: identity.member)) }
        let lastTerm = max(log.stretches.last?.term ?? 0, snapshots.last?.header?.term ?? 0)
        state = slot ?? StateSlot(number: 1, member: identity.member, term: lastTerm, votedFor: nil)
        do { try state.check(lastTerm: lastTerm) } catch { stateDamage = try error.damage() }
        irreparable = stateDamage ?? log.foreignSegment
    }

    public var term: Term { state.term }
    public var hasPeers: Bool { state.hasPeers }

    /// Everything up to this index is known to be committed, and none of it has a later term.
    public var commitHint: LogPosition {
        var hint = log.commitHint
        for case (let index, let header?) in snapshots where index > hint.index { hint = LogPosition(index: index, term: header.term) }
        return LogPosition(index: hint.index, term: hint.term > 0 ? hint.term : term)
    }

    /// A piece of a snapshot's content as it is, damaged or not; empty when there is no such snapshot.
    public func readSnapshot(_ index: Index, offset: Int) throws(DiskError) -> Bytes {
        guard snapshots.contains(where: { $0.index == index }) else { return Bytes() }
        return try directory.readAroundErrors(
            .snapshot(index.rawValue), offset: SnapshotHeader.contentStart + offset, count: Fetch.pieceBytes)
    }

    public mutating func scanLogAgain() throws(RecoveryFailure) { try log.scanAgain(directory) }

    // MARK: Writing

    /// Adds checked content to the draft of a snapshot. Offset 0 begins the draft.
    public func draftSnapshot(_ index: Index, _ bytes: Bytes, at offset: Int) throws(DiskError) {
        let draft = DiskFile.snapshotDraft(index.rawValue)
        if offset == 0 { try directory.perform(try removalOfDrafts() + [.create(draft, size: 0)]) }
        try directory.perform([.write(draft, offset: SnapshotHeader.contentStart + offset, slices: [bytes])])
    }

    public mutating func finishSnapshot(_ position: LogPosition, length: Int) throws(DiskError) {
        try enter(position.term)
        let header = SnapshotHeader(index: position.index, term: position.term, member: identity.member, length: length)
        let (draft, file) = (DiskFile.snapshotDraft(position.index.rawValue), DiskFile.snapshot(position.index.rawValue))
        try directory.perform([.write(draft, offset: 0, slices: [header.encode()]), .sync(draft), .rename(draft, to: file), .syncDirectory])
        snapshots.removeAll { $0.index == position.index }
        snapshots.insert((position.index, header), at: snapshots.count { $0.index < position.index })
    }

    /// The snapshot at `base` is intact, so older ones make room.
    public mutating func draftLog(behind base: LogPosition) throws(DiskError) -> LogDraft {
        try makeRoom(keepingSnapshotsFrom: base.index)
        return try LogDraft(
            behind: base, in: directory, segment: nextSegment, after: log.sequence, member: identity.member, salt: state.salt,
            committed: commitHint.index, limits: limits)
    }

    public mutating func emptyLog() throws(DiskError) { try replaceLog(with: try draftLog(behind: .start)) }

    /// Leaves nothing in the directory but this log and the snapshot before it.
    public mutating func replaceLog(with draft: consuming LogDraft) throws(DiskError) {
        let base = draft.base
        try enter(draft.end.term)
        var steps = StateFile.steps(renewing: .state, state, try draft.finish())
        steps += segments.map { .remove(.segment($0)) }
        steps += snapshots.filter { $0.index > base.index }.map { .remove(.snapshot($0.index.rawValue)) }
        try directory.perform(steps + [.syncDirectory])
        log.forgetEntries()
    }

    public mutating func makeRoom(keepingSnapshotsFrom oldest: Index) throws(DiskError) {
        try directory.perform(try removalOfDrafts() + snapshots.filter { $0.index < oldest }.map { .remove(.snapshot($0.index.rawValue)) })
        snapshots.removeAll { $0.index < oldest }
    }

    /// Removes the log and the snapshots; false when there are none. A start that finds the state's witness without its frame repairs.
    public mutating func discardData() throws(DiskError) -> Bool {
        guard !segments.isEmpty || !snapshots.isEmpty, let witness = log.newestWitness else { return false }
        try directory.perform(try removalOfDrafts() + StateFile.steps(renewing: .state, state, witness))
        try directory.perform(segments.reversed().map { .remove(.segment($0)) } + [.syncDirectory])
        segments = []
        log.forgetEntries()
        try makeRoom(keepingSnapshotsFrom: .last)
        return true
    }

    /// A term is durable before any entry of it. The one that was read may be only in the kernel's memory, so it is always written.
    private mutating func enter(_ term: Term) throws(DiskError) {
        if term > state.term {
            state.number = state.number + 1
            state.term = term
            state.votedFor = nil
        }
        try directory.perform(StateFile.steps(renewing: .state, state, segments.isEmpty ? log.newestWitness : log.stateWitness))
    }

    private func removalOfDrafts() throws(DiskError) -> [DiskStep] { try directory.list().filter(\.file.isDraft).map { .remove($0.file) } }
}

extension RecoveryFailure {
    /// Throws any other failure.
    fileprivate func damage() throws(RecoveryFailure) -> Damage {
        guard case .damaged(let damage) = self else { throw self }
        return damage
    }
}

extension DirectoryImage {
    /// Like `read`, but a block that the disk cannot read comes back filled with ones: damage like any other.
    func readAroundErrors(_ file: DiskFile, offset: Int, count: Int) throws(DiskError) -> Bytes {
        do {
            return try read(file, offset: offset, count: count)
        } catch {
            guard error.isUnreadable else { throw error }
        }
        var bytes = ByteWriter(capacity: count)
        while bytes.count < count {
            let start = offset + bytes.count
            let wanted = min(count - bytes.count, Format.blockBytes - start % Format.blockBytes)
            do {
                let block = try read(file, offset: start, count: wanted)
                bytes.write(block)
                if block.count < wanted { break }
            } catch {
                guard error.isUnreadable else { throw error }
                bytes.write(Bytes(repeatElement(0xff, count: wanted)))
            }
        }
        return bytes.finish()
    }

    /// Removes all snapshots, as their content is wrong. The next start replays the log, or fetches a snapshot.
    public func removeSnapshots() throws(DiskError) {
        for case (.snapshot(let index), _) in try list() { try perform([.remove(.snapshot(index))]) }
        try perform([.syncDirectory])
    }
}
