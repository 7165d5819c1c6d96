@_spi(Sabotage) import Base
import Consensus
import LogFormat

extension Storage {
    /// Reads a data directory: what it holds, or why that cannot be told. A refusal changes nothing on disk. Otherwise
    /// a torn tail is taken away, drafts are removed, and everything is synced: a member that was killed may have
    /// left in the kernel's memory what it now finds, and its peers will be told of it at once.
    ///
    /// `salt` is a random number, which the directory keeps if it has none yet (`StateSlot.salt`).
    public static func recover(
        from directory: some DirectoryImage, limits: StorageLimits = StorageLimits(), salt: UInt32 = 0, replayer: (any LogReplayer)? = nil
    ) throws(RecoveryFailure) -> Recovery {
        guard let (recovered, healing) = try RecoveryReader(directory, limits, salt: salt).read(replayer) else { return .blank }
        do { try directory.perform(healing.repairs) } catch { throw .disk(error) }
        do { try directory.perform(healing.copies) } catch { if !error.isFull { throw .disk(error) } }
        return .member(recovered)
    }

    /// The member that a directory belongs to, without reading its log. Nil if there is none.
    public static func identity(in directory: some DirectoryImage) throws(RecoveryFailure) -> Identity? {
        try RecoveryReader(directory, StorageLimits()).readIdentity()
    }

    /// What makes a blank directory a member's: run it, then `recover`. The identity comes last: without one there
    /// is no member yet, and whatever a crash left behind is made anew.
    public static func format(_ identity: Identity, limits: StorageLimits = StorageLimits()) -> DiskOperation {
        let slot = StateSlot(number: 1, member: identity.member, term: 0, votedFor: nil)
        var steps = [.create(.stateDraft, size: Format.stateBytes)] + StateFile.steps(writing: slot, to: .stateDraft)
        steps += [.sync(.stateDraft), .rename(.stateDraft, to: .state)]
        steps += WriteAheadLog.steps(preparing: 1, size: min(limits.leastSegmentBytes, limits.segmentBytes), member: identity.member)
        steps += Self.steps(replacing: identity)
        return DiskOperation(id: 0, lane: .log, steps: steps)
    }

    /// Makes a blank directory a member's.
    public static func make(
        _ identity: Identity, in directory: some DirectoryImage, limits: StorageLimits = StorageLimits(), salt: UInt32 = 0
    ) throws(RecoveryFailure) -> Recovered {
        do { try directory.perform(format(identity, limits: limits).steps) } catch { throw .disk(error) }
        guard case .member(let recovered) = try recover(from: directory, limits: limits, salt: salt) else {
            preconditionFailure("a directory that was just made a member's is none")
        }
        return recovered
    }

    /// Changes what a directory holds before its member runs. Gives what it holds once all of that is durable.
    public static func rewrite(
        _ recovered: Recovered, in directory: some DirectoryImage, limits: StorageLimits = StorageLimits(),
        _ change: (inout Storage) -> Void
    ) throws(RecoveryFailure) -> Recovered {
        var disk = LoneStorage(recovered, limits: limits)
        change(&disk.storage)
        try disk.settle(in: directory)
        guard case .member(let changed) = try recover(from: directory, limits: limits) else {
            preconditionFailure("a member's directory is blank after a write")
        }
        return changed
    }
}

/// One reading of a data directory.
struct RecoveryReader<Image: DirectoryImage> {
    let directory: Image
    let files: [(file: DiskFile, size: Int)]
    let limits: StorageLimits
    let freshSalt: UInt32

    init(_ directory: Image, _ limits: StorageLimits, salt: UInt32 = 0) throws(RecoveryFailure) {
        freshSalt = salt
        self.directory = directory
        self.limits = limits
        do { files = try directory.list() } catch { throw .disk(error) }
    }

    /// The segments that are there, ascending.
    var segments: [OpenSegment] {
        files.compactMap { file, size in
            if case .segment(let number) = file { OpenSegment(number: number, size: size, offset: Format.framesStart) } else { nil }
        }.sorted { $0.number < $1.number }
    }

    /// The snapshots that are there, ascending.
    var snapshots: [SnapshotFile] {
        files.compactMap { file, size in
            if case .snapshot(let index) = file { SnapshotFile(index: Index(index), bytes: size) } else { nil }
        }.sorted { $0.index < $1.index }
    }

    func size(of file: DiskFile) -> Int? { files.first { $0.file == file }?.size }

    func bytes(_ file: DiskFile, _ offset: Int, _ count: Int) throws(RecoveryFailure) -> Bytes {
        do { return try directory.readAroundErrors(file, offset: offset, count: count) } catch { throw .disk(error) }
    }

    /// The member and what is to be done before it may start; nil when there is none.
    func read(_ replayer: (any LogReplayer)? = nil) throws(RecoveryFailure) -> (Recovered, Healing)? {
        guard let identity = try readIdentity() else { return nil }
        var (state, stateDamage) = try readState(of: identity.member)
        if state.salt == 0 { state.salt = freshSalt }
        let (snapshot, olderSnapshots) = try readSnapshotHeaders(of: identity.member)
        var healing = Healing(harmless: stateDamage.map { [$0] } ?? [])
        checkCopies(of: identity, &healing)
        let segments = try findSegments(of: identity.member, mayBeginLater: snapshot != nil, &healing)
        let covered = snapshot?.index ?? 0
        var log = LogReader(
            directory, member: identity.member, segments: segments,
            superfluous: try superfluous(of: segments, member: identity.member, behind: covered),
            scan: LogScan(covered: covered, limits: limits, replayer: replayer), healing: healing)
        replayer?.begin(after: snapshot, in: directory)
        try log.read()
        try checkEnd(of: log, identity.member)
        let (scan, bootstrap) = (log.scan, try bootstrap(identity))
        let start = try LogStart(scan, snapshot, sabotage: limits.sabotage)
        try state.check(lastTerm: max(scan.lastTerm, snapshot?.term ?? 0))
        let recovered = Recovered(
            identity: identity, bootstrap: bootstrap, cut: log.cut, harmless: log.healing.harmless, segments: log.segments,
            segment: log.current, spares: log.spares, sequence: log.sequence, lastFrame: log.lastFrame, witnessed: log.witnessed,
            witnessTurn: log.witnessTurn, hardState: state.hardState, runs: start.runs, firstIndex: start.firstIndex,
            baseTerm: start.baseTerm, snapshot: snapshot, staleSnapshots: olderSnapshots, restarts: start.restarts, spans: scan.spans,
            lastIndex: start.lastIndex, committed: start.restarts ? covered : min(max(covered, log.committed), start.lastIndex),
            configurations: start.restarts ? [] : scan.configurations.filter { $0.index >= start.firstIndex },
            termStarts: start.restarts ? [] : scan.termStarts,
            tail: start.restarts ? [] : scan.ownTail.filter { $0.index >= start.firstIndex }, slot: state, positions: scan.positions)
        healing = log.healing
        healing.repairs += repairs(after: log, state)
        return (recovered, healing)
    }

    /// The witness in the state file shows whether the last segments are missing.
    func checkEnd(of log: LogReader<Image>, _ member: MemberID) throws(RecoveryFailure) {
        if let witness = try readStateWitness(of: member), witness.sequence > log.sequence {
            throw .damaged(
                .segment(witness.segment), at: witness.offset,
                "the end of the log is missing: it continued here with entry \(witness.firstIndex)")
        }
    }

    /// Everything that was found is made durable, and what was on its way is removed.
    private func repairs(after log: LogReader<Image>, _ state: StateSlot) -> [DiskStep] {
        var steps = [DiskStep.sync(.segment(log.current.number))]
        if let last = log.lastFrame, last.segment != log.current.number { steps.append(.sync(.segment(last.segment))) }
        var witness = log.lastFrame
        witness.update { $0.committed = log.committed }
        let isWhole = size(of: .state) == Format.stateBytes
        let renewal = StateFile.steps(renewing: isWhole ? .state : .stateDraft, state, witness)
        steps += isWhole ? renewal : [.create(.stateDraft, size: Format.stateBytes)] + renewal + [.rename(.stateDraft, to: .state)]
        for (file, _) in files where file.isDraft { steps.append(.remove(file)) }
        steps.append(.syncDirectory)
        return steps
    }

    /// From its file, or else from the copy.
    func readIdentity() throws(RecoveryFailure) -> Identity? {
        if size(of: .identity) == nil, size(of: .identityCopy) == nil, try holdsNoMember() { return nil }
        do {
            return try readIdentity(in: .identity)
        } catch {
            guard error.isDamage, let copy = try? readIdentity(in: .identityCopy) else { throw error }
            return copy
        }
    }

    private func readIdentity(in file: DiskFile) throws(RecoveryFailure) -> Identity {
        guard let size = size(of: file) else {
            throw .damaged(file, at: 0, "the file is missing, but the directory contains other member files")
        }
        let bytes = try bytes(file, 0, min(size, Identity.maxBytes + 1))
        do {
            return try Identity(decoding: bytes)
        } catch {
            throw RecoveryFailure(error, "the member's identity", in: file, at: 0)
        }
    }

    /// Notes which of the two files with the identity must be written anew.
    private func checkCopies(of identity: Identity, _ healing: inout Healing) {
        for file in [DiskFile.identity, .identityCopy] {
            do {
                if try readIdentity(in: file) == identity { continue }
            } catch {
                // The copy is made here, also for a new member.
                if case .damaged(let damage) = error, file == .identity || size(of: file) != nil { healing.harmless.append(damage) }
            }
            healing.copies += [.remove(file)] + Storage.steps(replacing: identity, in: file)
        }
    }

    /// Without an identity there may be what a crash left of `Storage.format`: no vote, no term, no entry.
    private func holdsNoMember() throws(RecoveryFailure) -> Bool {
        for (file, size) in files {
            if case .snapshot = file { return false }
            if file == .state {
                guard size == Format.stateBytes else { return false }
                let slot = try readState(of: nil).slot
                guard slot.hardState == HardState(), slot.number == 1 else { return false }
            }
            guard case .segment(let number) = file else { continue }
            var window = LogWindow(directory, file, size: size)
            guard number == 1, try window.firstWritten(from: Format.framesStart) == nil else { return false }
        }
        return true
    }

    func bootstrap(_ identity: Identity) throws(RecoveryFailure) -> Configuration? {
        guard !identity.configuration.isEmpty else { return nil }
        do {
            return try Configuration(decoding: identity.configuration)
        } catch {
            throw .damaged(.identity, at: 0, "its first configuration cannot be decoded")
        }
    }
}
