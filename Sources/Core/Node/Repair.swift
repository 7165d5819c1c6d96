@_spi(Sabotage) public import Base
public import Consensus
import Keyspace
public import LogFormat
@_spi(Sabotage) public import Storage

/// A member whose start found damage. It runs no Raft, and so neither votes nor counts, until its directory again holds all that it may
/// have acknowledged (protocol-aware recovery: Alagappan et al., FAST'18). Meanwhile it gives its whole records to other damaged members.
///
/// It works in rounds: ask every member what it holds, make a plan, copy the snapshot, copy the entries. A call that fails ends the round.
/// Its owner carries `questions` and brings the answers. It reads and writes the directory itself, blocking, as the rest of a start does.
public struct Repair {
    public struct Question: Sendable {
        public let call: CallID
        public let peer: Configuration.Member
        public let fetch: Fetch
    }

    /// What a repair has done.
    public struct Report: Sendable, Equatable {
        public var fetchedEntries = 0
        public var fetchedSnapshotBytes = 0
        /// The log's new end.
        public var lastIndex: Index = 0
    }

    enum Phase {
        case pausing(until: Instant)
        case asking
        case searching(HeadSearch)
        case copying(Copy)
    }

    /// Set at the end. After a success the member starts as usual.
    public internal(set) var result: Result<Report, RecoveryFailure>?
    /// Why the last round came to nothing, or why this one waits, for the operator.
    public private(set) var obstacle: String?
    /// It has run out of patience, and the members that answer cannot repair it. It goes on asking.
    public private(set) var isStuck = false

    var remains: Remains
    public internal(set) var own: Holdings
    var phase = Phase.pausing(until: .zero)
    var report = Report()
    var now: Instant
    private let limits: NodeLimits
    private let began: Instant

    /// The members of every configuration that it has heard of.
    private var known: [Configuration.Member] = []
    /// The newest in its identity and in the snapshot heads that it has read.
    var settled: PlacedConfiguration
    /// The index of the newest of those snapshots.
    var newestHead: Index = 0
    /// What each member last answered, and under id 0 what the last caller said. Members tell only what their own disks hold, and take
    /// it back if it turns out to be overwritten.
    private var told: [(member: MemberID, placed: PlacedConfiguration)] = []
    /// Of this round.
    var answers: [(peer: Configuration.Member, holdings: Holdings)] = []
    var unusableSnapshots: [Index] = []
    var searchedHeads: [Index] = []
    /// How often each member did not send what it had offered. Its disk may hang, so the others are asked first.
    var failedFetches: [MemberID: Int] = [:]
    private var unsent: [Question] = []
    private var unanswered: [Question] = []
    private var lastCall: CallID = 0
    private var lastCallAt = Instant.zero
    /// The end of the first leader that answered. It stays good enough, so a repair need not outrun a busy leader.
    private var leadersEnd: LogPosition?
    /// When rounds first and last found that nobody has these records.
    private var verdict: (loss: Loss, first: Instant, last: Instant)?
    /// The start could not load this file's content.
    var rejectedSnapshot: DiskFile?
    /// The disk was full. Rounds then wait for all answers, which tell whether this member may give up its copies.
    var lacksRoom = false

    /// Throws unless `failure` is damage, and the directory still tells its member and its cluster.
    public init(
        _ failure: RecoveryFailure, in directory: some DirectoryImage, storageLimits: StorageLimits = StorageLimits(),
        limits: NodeLimits = NodeLimits(), now: Instant
    ) throws(RecoveryFailure) {
        guard failure.isDamage, let remains = try Remains(directory, limits: storageLimits), let first = remains.bootstrap
        else { throw failure }
        self.remains = remains
        self.limits = limits
        self.now = now
        began = now
        rejectedSnapshot = if case .damaged(let damage) = failure, damage.offset >= SnapshotHeader.contentStart { damage.file } else { nil }
        own = Holdings(
            .repairing, term: remains.term, committed: remains.commitHint.index, configuration: .init(index: 0, configuration: first),
            snapshots: [], stretches: remains.log.stretches)
        own.witnessed = remains.log.witnessedEntry
        settled = own.configuration
        for (index, header) in remains.snapshots {
            let head: SnapshotHead?
            do { head = SnapshotHead(beginning: try remains.readSnapshot(index, offset: 0)) } catch { throw .disk(error) }
            own.snapshots.append(LogPosition(index: index, term: header?.term ?? (head?.index == index ? head?.term : nil) ?? 0))
            if let head { adopt(head) }
        }
        reviewOwnConfiguration()
    }

    var sabotage: Sabotage? { limits.sabotage }
    public var identity: Identity { remains.identity }
    /// With such damage the repair never succeeds, and writes nothing.
    public var irreparable: Damage? { remains.irreparable }
    public var configuration: Configuration {
        told.reduce(own.configuration) { $1.placed.index >= $0.index ? $1.placed : $0 }.configuration
    }
    private var peers: [Configuration.Member] {
        let newest = configuration
        return known.filter { !newest.removed.contains($0.id) }.map { newest[$0.id] ?? $0 }
    }
    /// No other voter holds what this member acknowledged.
    public var isAlone: Bool { configuration.voters == [identity.member] && !remains.hasPeers }

    /// Takes in a configuration that another member has told of.
    public mutating func learn(_ placed: PlacedConfiguration, from member: MemberID = 0) {
        guard !placed.configuration.members.isEmpty else { return }
        told = told.filter { $0.member != member } + [(member, placed)]
        noteMembers()
    }

    mutating func reviewOwnConfiguration() {
        let logged = remains.log.configuration(beside: answers.flatMap(\.holdings.stretches))
        own.configuration = logged.flatMap { $0.index > settled.index ? $0 : nil } ?? settled
        noteMembers()
    }

    private mutating func noteMembers() {
        let new = configuration.members.filter { member in member.id != identity.member && !known.contains { $0.id == member.id } }
        known = (known + new).suffix(Configuration.maxMembers)
    }

    /// The answer to another member's question.
    public mutating func answer(_ fetch: Fetch) throws(DiskError) -> Fetched {
        // It cannot list all that it has acknowledged, so no other repair may count it as heard.
        if let irreparable { throw DiskError(call: "pread", file: irreparable.file, code: 5, message: irreparable.reason, isFull: false) }
        switch fetch {
        case .holdings(let configuration):
            learn(configuration)
            return .holdings(own)
        case .entries(let first, let last): return .entries(remains.log.entries(from: first, through: last))
        case .snapshot(let index, let offset): return .snapshot(try remains.readSnapshot(index, offset: offset))
        }
    }

    // MARK: Rounds

    /// The calls to make now. Each must be answered by `heard`.
    public mutating func questions(now: Instant) -> [Question] {
        self.now = now
        if result == nil, remains.log.isStale, case .pausing = phase { scanAgain() }
        if result == nil, case .pausing(let until) = phase, now >= until {
            (phase, answers, unusableSnapshots) = (.asking, [], [])
            searchedHeads = []
            for peer in peers { ask(peer, .holdings(own.configuration)) }
            if peers.isEmpty { decide() }
        }
        if case .copying = phase, let slow = unanswered.first?.peer, now >= lastCallAt + limits.repairPatience {
            obstacle = "waiting for records from \(slow.name): its disk or the network is slow"
        }
        defer { unsent = [] }
        return unsent
    }

    private mutating func scanAgain() {
        do { try remains.scanLogAgain() } catch { result = .failure(error) }
        own.stretches = remains.log.stretches.suffix(Holdings.maxStretches)
    }

    /// `answer` is nil when the call failed.
    public mutating func heard(_ answer: Fetched?, to call: CallID, now: Instant) {
        guard result == nil, let place = unanswered.firstIndex(where: { $0.call == call }) else { return }
        self.now = now
        let peer = unanswered.remove(at: place).peer
        if case .searching(let search) = phase {
            if case .snapshot(let piece) = answer { return advance(search, with: piece) }
            failedFetches[peer.id, default: 0] += 1
            return advance(search)
        }
        guard case .asking = phase else { return take(answer, from: peer) }
        if case .holdings(let holdings) = answer {
            answers.append((peer, holdings))
            learn(holdings.configuration, from: peer.id)
            reviewOwnConfiguration()
        }
        if unanswered.isEmpty || leader != nil && !lacksRoom && failedFetches.isEmpty { decide() }
    }

    mutating func ask(_ peer: Configuration.Member, _ fetch: Fetch) {
        lastCall += 1
        lastCallAt = now
        unsent.append(Question(call: lastCall, peer: peer, fetch: fetch))
        unanswered.append(unsent[unsent.count - 1])
    }

    mutating func endRound(_ obstacle: String, isCostly: Bool = false) {
        // With TLS, the others give no records to a removed member.
        let isRemoved = configuration.removed.contains(identity.member)
        let removal = "this member was removed from its cluster: stop it, or move its data aside and join with an empty data directory"
        self.obstacle = isRemoved ? removal : obstacle
        phase = .pausing(until: now + (isCostly ? limits.repairPatience : limits.repairPause))
    }

    // MARK: Which log is good enough

    /// A leader of this member's term or a later one.
    private var leader: Holdings? { answers.first { $0.holdings.activity == .leading && $0.holdings.term >= own.term }?.holdings }

    /// A learner may have been promoted by an entry that the others lost, so it is awaited too, but only for `repairPatience`.
    private var awaitedMembers: [Configuration.Member] {
        let awaitsLearners = now < began + limits.repairPatience && sabotage != .repairSkipsLearners
        return configuration.members.filter { member in
            (member.isVoter || awaitsLearners) && member.id != identity.member && !answers.contains { $0.peer.id == member.id }
        }
    }

    /// False while the member knows none of its peers: the entries that named them may be destroyed.
    private var hasHeardAll: Bool { isAlone || awaitedMembers.isEmpty && !answers.isEmpty }

    mutating func decide() {
        unanswered = []
        if let irreparable { return awaitRecovery(from: irreparable) }
        // Of two sides of a fork, the one without a quorum stops. Neither copies from the other.
        let opponents = answers.filter { replaced(by: $0.holdings) != nil }
        // The old copy of a founder leads, too, but in a configuration from before this member joined.
        let hasLeader = opponents.contains {
            $0.holdings.activity == .leading && $0.holdings.configuration.configuration[identity.member] != nil
        }
        if hasLeader || opponents.count(where: \.peer.isVoter) >= configuration.quorum,
            let entries = opponents.first.flatMap({ replaced(by: $0.holdings) })
        {
            result = .failure(.forked(entries))
            return
        }
        answers.removeAll { answer in opponents.contains { $0.peer.id == answer.peer.id } }
        answers.sort { failedFetches[$0.peer.id, default: 0] < failedFetches[$1.peer.id, default: 0] }
        leadersEnd = leadersEnd ?? leader?.end
        if leader == nil, let index = snapshotWithUnknownHead { return advance(HeadSearch(index: index)) }
        isStuck = false
        let inventory = Inventory(own: own, others: answers.map(\.holdings), unusable: unusableSnapshots)
        for (end, committed) in safeEnds(inventory) {
            if let plan = inventory.plan(to: end), plan.end.index >= committed { return begin(plan) }
        }
        wait(inventory)
    }

    /// A leader can replace this member. Without one, its readable data may be the best copy, so it stays up to offer it for a rebuild.
    private mutating func awaitRecovery(from damage: Damage) {
        isStuck = true
        // A leader that has just lost its quorum needs a moment to step down.
        let hasWaited = now >= began + limits.repairPatience
        if hasWaited, leader != nil {
            result = .failure(.damaged(damage))
        } else if hasWaited, isAlone {
            result = .failure(.lost(Loss(damage)))
        }
        endRound("no other member can repair \(damage.summary). This member never votes again in this cluster")
    }

    /// This member's committed entries that another member went on without.
    private func replaced(by other: Holdings) -> ClosedRange<Index>? {
        let hint = remains.commitHint
        var log = remains.log
        let begunTwice = other.succession.starts.first { start in
            let own = log.entries(from: LogPosition(index: start.index, term: start.term), through: min(start.index, hint.index))
            return own.contains { Succession.Start($0) != start }
        }
        return begunTwice.map { $0.index...hint.index } ?? other.replaced(ofCommitted: hint.index) { _ in hint.term }
    }

    /// Ends of logs that hold every committed entry which this member acknowledged, each with the index that such a log must reach.
    private func safeEnds(_ inventory: Inventory) -> [(end: LogPosition, committed: Index)] {
        if sabotage == .repairDropsCommitted { return [(inventory.bestEnd(droppingAbove: 0), 0)] }
        if sabotage == .repairTrustsOwnEnd { return [(own.end, 0)] }
        // Leader completeness (3.6.3).
        var ends = [leadersEnd, leader?.end].compactMap { $0 }.map { ($0, own.committed) }
        // Each committed entry is whole on some voter, and the most up-to-date log holds them all (3.6.1).
        if hasHeardAll, !isAlone { ends.append((inventory.bestEnd(droppingAbove: inventory.committed), mayBeCommitted(inventory))) }
        // The log that it had. This trusts the damaged disk to have kept its last frame, so the other voters get some time first.
        if let end = remains.log.end, isAlone || remains.log.isEndWitnessed && now >= began + limits.repairPatience {
            ends.append((end, own.committed))
        }
        return ends
    }

    /// Commit hints can vanish with the end of a log. An entry that a quorum has witnessed may be committed all the same.
    private func mayBeCommitted(_ inventory: Inventory) -> Index {
        let best = inventory.bestEnd(droppingAbove: inventory.committed)
        let beyond = ([own] + answers.map(\.holdings)).map(\.witnessed).filter { $0 > best }.map(\.index).sorted(by: >)
        return max(inventory.committed, beyond.dropFirst(configuration.quorum - 1).first ?? 0)
    }

    /// No plan. It gives up only when every voter has answered for a while, and then answers a little longer: the others
    /// need it for the same verdict.
    private mutating func wait(_ inventory: Inventory) {
        isStuck = now >= began + limits.repairPatience
        let last = isAlone ? max(inventory.committed, own.end.index, remains.log.end?.index ?? 0) : mayBeCommitted(inventory)
        let loss = Loss(
            entries: inventory.missing(through: last), behind: remains.log.end == nil ? last : nil,
            snapshots: unusableSnapshots, isAlone: isAlone)
        // A running member has its store in memory, and replaces a damaged snapshot by itself.
        let hasHope = answers.contains {
            $0.holdings.activity != .repairing && $0.holdings.committed >= loss.entries.first?.lowerBound ?? 0
        }
        if hasHeardAll {
            verdict = hasHope ? nil : (loss, verdict?.first ?? now, now)
        } else if let (_, first, last) = verdict, (last - first).nanoseconds < limits.repairPatience.nanoseconds / 3 {
            verdict = nil
        }
        if let verdict, now >= verdict.first + limits.repairPatience { result = .failure(.lost(verdict.loss)) }
        if hasHeardAll { return endRound("no intact copy yet of \(loss.summary)") }
        let silent = awaitedMembers.map(\.name).sorted().joined(separator: ", ")
        guard silent.isEmpty else { return endRound("waiting for a leader, or for \(silent)") }
        endRound(
            "waiting for another member to call. If the cluster does not list this member, move its data aside and join with an empty data "
                + "directory")
    }
}
