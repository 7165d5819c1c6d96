import Archive
@_spi(Sabotage) import Base
import Consensus
import Node

/// Gathers the evidence on whether a member's data is still that of the cluster which its operator means. It runs before the data is
/// repaired or converted, before the node runs, and then beside the node.
struct ClusterCheck: Sendable {
    /// How long a caller that this member does not know is called back.
    private static let callersKept = Interval.seconds(10)

    let settings: StartSettings
    /// Nil without `--bootstrap auto`.
    let owner: String?
    let beganAt: Instant
    let beganMs: UInt64
    /// This start has founded, joined, restored or forced the cluster, or is the first after `swiftwater restore`.
    private let isNew: Bool
    let process: UInt64
    /// The last entry that the start found on disk, and that may be a client's write.
    let storedWrite: Index
    var now: Instant
    var wallMs: UInt64
    private(set) var own: DataSummary
    var record: StartRecord
    /// The member has been allowed to go on.
    var hasPassed = false
    var notes: [StartNote] = []
    /// Where the marker is that makes the member ignore its force flag.
    var forceMarker = ""
    /// Its own repair may still succeed.
    var isRepairing = false
    var hasRebuildFailed = false
    /// Where the member asks to be admitted, if the flags do not say.
    var joinedAt: String?

    var roster = Roster()
    /// From the last listing that succeeded.
    private(set) var relatives: Relatives?
    /// When the last listing ended, and whether it succeeded.
    private(set) var listedAt: Instant?
    private(set) var isArchiveReadable = false
    /// `.never` while a listing is under way.
    var listAt: Instant
    private(set) var restoreObstacle: String?
    var activity: Activity
    /// Until then it asks every member, because one has restarted. Rolled-back ones may elect a second leader for the present term.
    private var asksAllUntil = Instant.zero
    /// The members of its configuration that have greeted it, and when each last did.
    private(set) var callers: [(name: String, at: Instant)] = []

    /// Set when a member that has served hears of its removal.
    var rejoinAt: Instant?
    var rivals: String?
    /// The last successor that a member without `--bootstrap auto` has warned of, and the last replacement.
    var warnedOf: (successor: ClusterID?, replacement: ClusterID?)

    /// `log` is nil unless the data is intact.
    init(
        _ settings: StartSettings, _ stored: StartRecord, _ own: DataSummary, _ log: LogSummary?, owner: String?, isNew: Bool,
        process: UInt64,
        now: Instant, wallMs: UInt64
    ) {
        self.settings = settings
        self.own = own
        self.process = process
        self.now = now
        self.wallMs = wallMs
        record = stored
        beganAt = now
        beganMs = wallMs
        self.isNew = isNew || stored.lineage.beganMs == 0
        self.owner = settings.mode == .auto ? owner : nil
        storedWrite = log.map { $0.lastWrite?.index ?? $0.unreadThrough } ?? own.heldThrough
        activity = Activity(saved: stored, lastLedAt: now)
        listAt = settings.archive == nil ? .never : now
        // After `swiftwater restore`, the old cluster may run until the new one starts.
        if record.lineage.beganMs == 0, !record.lineage.ancestors.isEmpty { record.lineage.begin(atMs: wallMs) }
        record.lineage.note(writeAt: log?.lastWrite?.index ?? 0)
        // A stop may touch the log's file long after its last entry.
        if storedWrite <= stored.activeThrough, stored.activeMs > 0 { self.own.copy.writtenMs = min(own.copy.writtenMs, stored.activeMs) }
        recallActivity(lastWriteMs: log?.lastWrite?.timeMs ?? 0)
    }

    var isAutomatic: Bool { settings.mode == .auto }
    var limits: StartLimits { settings.limits }
    var cluster: ClusterID { record.cluster }
    /// The other members of its own cluster.
    var fellows: [PeerAnswer] { roster.answers.filter { $0.belongs(to: cluster) && $0.hello.from != own.id } }
    /// The members of other clusters, and those among them that have this one's owner.
    var strangers: [PeerAnswer] { roster.answers.filter { $0.cluster != 0 && $0.cluster != cluster } }
    var rivalsOfOwner: [PeerAnswer] { strangers.filter { !isAutomatic || $0.hello.features.owner == owner } }
    /// The same with those that are busy, and tell only their ancestry.
    var witnesses: [PeerAnswer] {
        rivalsOfOwner + roster.busyAnswers.filter { $0.cluster != cluster && (!isAutomatic || $0.hello.features.owner == owner) }
    }

    /// A member of an unrelated cluster that answers in the place of another name. It shows only that an address has changed hands.
    func isBystander(_ stranger: PeerAnswer) -> Bool {
        let isRelated = stranger.record?.lineage.forkMs(from: cluster) != nil || record.lineage.forkMs(from: stranger.cluster) != nil
        return stranger.hello.name != stranger.name && !isRelated
    }

    /// Takes the running node's summary, which does not know the times of its disk.
    mutating func follow(_ next: DataSummary) {
        let last = own.copy
        own = next
        own.copy.writtenMs = next.copy.end == last.end ? last.writtenMs : wallMs
        own.copy.committed = max(next.copy.committed, last.committed)
        if next.isAheadOfDisk { own.copy.revision = last.revision }
    }

    // MARK: What it tells

    func announce(in features: inout HelloFeatures) {
        features.record = record
        features.isWaking = !activity.isAwake
        features.copy = own.copy
        features.needsAdministrator = own.hasUsers && !(isAutomatic && settings.hasPeerListener)
        features.sources = settings.archive == nil ? .directory : .archive
    }

    func hello(to peer: MemberID) -> Hello {
        var hello = own.hello
        hello.to = peer
        announce(in: &hello.features)
        if !hasPassed || own.form != .intact { hello.features.startingProcess = process }
        return hello
    }

    /// Its cluster was rebuilt or restored, and has never had as many members as its flags name. A force removes the others instead, and
    /// a copy runs at another address than the one that is listed for it.
    var awaitsFollowers: Bool {
        guard hasPassed, !isAutomatic, !record.lineage.ancestors.isEmpty, own.configuration.removed.isEmpty else { return false }
        let isCopy = settings.founders.contains { $0.name == own.name && !$0.sharesAddress(with: own.hello) }
        return !isCopy && own.configuration[own.id] != nil && own.configuration.members.count <= settings.peers(of: own.name).count
    }

    // MARK: Asking

    /// Under `--bootstrap auto` the list comes first, because the original of a copied cluster may run at the recorded addresses. Other
    /// lists go stale, and are used only to find a member that the data records or may have lost.
    private func places() -> [Roster.Place] {
        let recorded = own.recorded.filter { $0.id != own.id }
        let isUnplaced = own.configuration[own.id] == nil || settings.followCode.map(isReplaced) == true
        let asksAllListed = isAutomatic || own.form != .intact || isUnplaced || awaitsFollowers
        var listed = settings.founders.filter { founder in
            founder.name != own.name && (asksAllListed || recorded.contains { $0.name == founder.name })
        }
        if own.form == .damaged, limits.sabotage == .repairsAtOldAddresses { listed = [] }
        let replacesRecord = isAutomatic && own.form != .etcd
        let kept = recorded.filter { member in !replacesRecord || !listed.contains { $0.name == member.name } }
        // This also runs beside the node. Parsing addresses is costly, and most are spelled alike.
        listed.removeAll { founder in kept.contains { $0.endpoints == founder.endpoints } }
        let added = listed.filter { founder in !kept.contains { $0.sharesAddress(with: founder) } }.map { founder in
            let member = recorded.first { $0.name == founder.name }
            return (founder.name, founder.endpoints.map { member?.endpoint(at: $0) ?? $0 })
        }
        let known: [Roster.Place] = added + kept.map { ($0.name.isEmpty ? "\($0.id)" : $0.name, $0.endpoints) }
        guard isUnplaced || awaitsFollowers, let other = joinedAt ?? settings.join?.description else { return known }
        let isKnown = known.contains { $0.endpoints.contains { $0.endpointAddress == other.endpointAddress } }
        return known + (isKnown ? [] : [(other.endpointAddress, [other])])
    }

    mutating func ask() -> [StartOrder] {
        roster.expect(places())
        let isWaking = !activity.isAwake
        let asksAll = isAutomatic ? isWaking || !own.isSettled || now < asksAllUntil : !own.isLed
        let calls = roster.calls(now: now) { [own, isAutomatic] contact in
            if asksAll || contact.role != .expected { return true }
            guard !isAutomatic else { return !own.reached.contains(contact.name) }
            return own.refused.contains(contact.name) || own.configuration[name: contact.name] == nil
        }
        var orders = calls.map { call in
            var greeting = hello(to: 0)
            greeting.features.takesBusyAnswer = true
            return StartOrder.greet(call, greeting)
        }
        if !own.isLeader { restoreObstacle = nil }
        if now >= listAt, listedAt == nil || isWaking || isAutomatic && own.isLeader {
            listAt = .never
            let ancestors = isNew || !isWaking || !isAutomatic ? [] : record.lineage.unchangedAncestors
            let forecast = isAutomatic && own.isLeader && mayArchive ? RestoreRequest(owner: owner, choice: settings.choice) : nil
            orders.append(.list(ArchiveQuestion(cluster: cluster, owner: owner, ancestors: ancestors, forecast: forecast)))
        }
        return orders
    }

    /// Calls back a caller that counts this member as its own, but that this member does not know, or knows at another address.
    mutating func greeted(by caller: Hello) {
        let isFellow = caller.cluster == cluster && caller.from != own.id
        if isFellow, caller.features.isWaking { asksAllUntil = now + Self.callersKept }
        if let name = own.configuration[caller.from]?.name { callers = callers.filter { $0.name != name } + [(name, now)] }
        if caller.cluster != cluster, caller.continues(cluster) { roster.hurry(caller.name, nowIn: caller.cluster) }
        guard caller.cluster != 0, owner == nil || caller.features.owner == owner, let known = caller.configuration?.configuration,
            Configuration.isName(caller.name), HostPort(caller.address) != nil, !caller.sharesAddress(with: own.hello)
        else { return }
        let isUnknown = caller.cluster != cluster || isAutomatic && isFellow && own.configuration[caller.from] == nil
        // A running node finds moved peers by itself.
        let mayHaveMoved = isFellow && own.form == .damaged && !isAutomatic && known[own.id] != nil
        guard mayHaveMoved || isUnknown && known.members.contains(where: own.hello.sharesAddress) else { return }
        roster.mention((caller.name, [caller.endpoint(at: caller.address)]), until: now + Self.callersKept)
    }

    mutating func heard(_ outcome: Result<Hello, CallFailure>, to call: StartCall) {
        // Evidence matters most at first, and a failed call is cheap. A conversion waits for its peers' answers to change.
        let hasFailed = (try? outcome.get()) == nil || outcome.busyHello != nil
        let isUrgent = own.form == .etcd || hasFailed && !activity.isAwake && now < beganAt + limits.urgency
        guard let fellow = roster.heard(outcome, to: call, now: now, pause: isUrgent ? Roster.pause : .seconds(1)),
            fellow.belongs(to: cluster)
        else { return }
        if let theirs = fellow.record, theirs.cluster == cluster {
            record.lineage.merge(theirs.lineage)
            noteActivity(atMs: theirs.activeMs, orUpTo: forks.map(\.forkMs).max() ?? 0)
        }
        guard fellow.configurationIndex > own.hello.configuration?.index ?? 0 else { return }
        // The cluster may have grown beyond this member's list.
        for member in fellow.configuration.members
        where member.name != own.name && member.id != own.id
            && !roster.contacts.contains(where: { $0.role == .expected && $0.name == member.name })
        {
            roster.mention((member.name, member.endpoints), until: now + Self.callersKept)
        }
    }

    mutating func listed(_ answer: ArchiveAnswer) {
        guard answer.cluster == cluster else { return }
        let pause =
            answer.relatives == nil && (relatives == nil || !own.isLed) ? .zero : Interval(nanoseconds: (now - beganAt).nanoseconds / 4)
        listedAt = now
        isArchiveReadable = answer.relatives != nil
        listAt = now + min(max(pause, .seconds(1)), limits.listingPause)
        relatives = answer.relatives ?? relatives
        if let text = answer.restoreObstacle, restoreObstacle == nil {
            notes.append(.warning("an automatic restore would be blocked: \(text)"))
        }
        restoreObstacle = answer.restoreObstacle
    }

    /// Without `--bootstrap auto` no rule reads the archive, and a member that is plainly down is not waited for as long.
    var hasAskedEnough: Bool {
        if now >= beganAt + limits.firstAnswers { return true }
        guard !isAutomatic else { return roster.haveAllAnswered && (listedAt != nil || settings.archive == nil) }
        return roster.haveAllAnswered
            || now >= beganAt + limits.lateStarters && roster.haveAllCallsEnded
                && !roster.contacts.contains { $0.failure?.cause == .starting }
    }

    /// Where a repair calls this member.
    func endpoint(of member: Configuration.Member) -> String {
        guard limits.sabotage != .repairsAtOldAddresses else { return member.endpoint }
        let named = roster.contacts.filter { $0.name == member.name }
        let found = fellows.first { $0.hello.from == member.id }?.endpoint ?? named.first(where: \.isBusy)?.endpoint
        return found ?? (isAutomatic ? named.first?.endpoint : nil) ?? member.endpoint(at: member.address)
    }

    mutating func takeNotes() -> [StartNote] { exchange(&notes, with: []) }
}
