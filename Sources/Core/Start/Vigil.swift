import Archive
@_spi(Sabotage) import Base
import Consensus
import Node

/// Gathers the evidence on whether a member's data is still that of the cluster which its operator means.
///
/// A cluster without a leader is *waking*. It is *awake* once it takes a client's write, or the listed members and the archive have shown
/// no successor. Only a waking member gives way to a successor; an awake one outlives it.
struct Vigil: Sendable {
    /// The call to this member's recorded address, where another process may have its identity.
    enum Original: Equatable {
        case absent
        case sought(at: String)
        case running(at: String)
    }

    let settings: StartSettings
    let log: LogSummary
    /// Nil without `--bootstrap auto`.
    let owner: String?
    let beganAt: Instant
    let beganMs: UInt64
    /// This start has founded, joined, restored or forced the cluster, or is the first after `swiftwater restore`.
    private let isNew: Bool
    private let startingFeature: String
    var now: Instant
    var wallMs: UInt64
    var node: NodeReport
    var record: StartRecord
    var isRunning = false
    var notes: [StartNote] = []

    private(set) var canvass = Canvass()
    private(set) var original = Original.absent
    /// From the last listing that succeeded.
    private(set) var relatives: Relatives?
    private var hasListed = false
    /// `.never` while a listing is under way.
    private var listAt: Instant
    private(set) var restoreObstacle: String?

    private(set) var isAwake = false
    private(set) var lastLedAt: Instant
    /// Since when it has had a leader, apart from short gaps.
    private var ledSinceMs = UInt64.max
    /// Until then it asks every member, because one has restarted. Rolled-back ones may elect a second leader for the present term.
    private var asksAllUntil = Instant.zero
    private var notedWrite: Index = 0
    private var saved: StartRecord
    private var saveAt = Instant.zero
    /// Set when a member that has served hears of its removal.
    var rejoinAt: Instant?
    var rivals: String?
    /// The last successor that a member without `--bootstrap auto` has warned of, and the last replacement.
    var warnedOf: (successor: ClusterID?, replacement: ClusterID?)

    init(
        _ settings: StartSettings, _ stored: StartRecord, _ log: LogSummary, _ node: NodeReport, isNew: Bool, nonce: UInt64, now: Instant,
        wallMs: UInt64
    ) {
        (self.settings, self.log, self.node, self.now, self.wallMs) = (settings, log, node, now, wallMs)
        (record, saved, beganAt, lastLedAt) = (stored, stored, now, now)
        (beganMs, self.isNew) = (wallMs, isNew || stored.lineage.beganMs == 0)
        owner = settings.mode == .auto ? node.hello.owner : nil
        startingFeature = "\(Hello.startingFeature)\(nonce)"
        listAt = settings.archive == nil ? .never : now
        // After `swiftwater restore`, the old cluster may run until the new one starts.
        if record.lineage.beganMs == 0, !record.lineage.ancestors.isEmpty { record.lineage.begin(atMs: wallMs) }
        record.lineage.note(writeAt: log.lastWrite?.index ?? 0)
        // The log's time skips outages, so it is at most the wall time.
        record.activeMs = max(record.activeMs, record.lineage.beganMs, min(log.lastWrite?.timeMs ?? 0, wallMs))
        if !isAutomatic { record.hold = nil }
    }

    var isAutomatic: Bool { settings.mode == .auto }
    var limits: StartLimits { settings.limits }
    var cluster: ClusterID { record.cluster }
    /// The other members of its own cluster.
    var fellows: [Testimony] { canvass.testimonies.filter { $0.cluster == cluster && $0.hello.from != node.hello.from } }
    /// The members of other clusters, and those among them that have this one's owner.
    var strangers: [Testimony] { canvass.testimonies.filter { $0.cluster != 0 && $0.cluster != cluster } }
    var kin: [Testimony] { strangers.filter { !isAutomatic || $0.hello.owner == owner } }

    // MARK: What it tells

    func announcing(_ features: [String]) -> [String] {
        features.filter { !$0.hasPrefix(Testimony.recordFeature) && $0 != Testimony.wakingFeature }
            + [Testimony.recordFeature + record.text] + (isAwake ? [] : [Testimony.wakingFeature])
    }

    func hello(to peer: MemberID) -> Hello {
        var hello = node.hello
        (hello.to, hello.features) = (peer, announcing(hello.features) + (isRunning ? [] : [startingFeature]))
        return hello
    }

    /// An entry or idle mark in the archive would make a waking cluster seem to have outlived its descendants.
    var mayArchive: Bool {
        guard isAutomatic, !isAwake else { return true }
        return relatives?.descendants.allSatisfy { hasOutlived(forkMs: $0.lineage.forkMs(from: cluster) ?? 0) } ?? false
    }

    // MARK: Asking

    mutating func lookForOriginal(at endpoint: String) -> StartOrder {
        original = .sought(at: endpoint)
        return .greet(StartCall(name: nil, endpoint: endpoint), hello(to: 0))
    }

    mutating func ask(isForcing: Bool) -> [StartOrder] {
        let listed = isAutomatic || isForcing ? settings.founders.map { (name: $0.name, endpoint: $0.endpoint) } : []
        let recorded = node.configuration.members.filter { member in !isAutomatic || !listed.contains { $0.name == member.name } }
        canvass.expect((listed + recorded.map { ($0.name, $0.endpoint) }).filter { $0.name != node.hello.name })
        let asksAll = isForcing || isAutomatic && (!isAwake || !node.isSettled || now < asksAllUntil)
        let calls = canvass.calls(now: now) { [node, isAutomatic] in
            asksAll || !$0.isExpected || (isAutomatic ? !node.reached.contains($0.name) : node.refused.contains($0.name))
        }
        var orders = calls.map { StartOrder.greet($0, hello(to: 0)) }
        if !node.isLeader { restoreObstacle = nil }
        if now >= listAt, !hasListed || isAutomatic && (!isAwake || node.isLeader) {
            listAt = .never
            let ancestors = isNew || isAwake || !isAutomatic ? [] : record.lineage.unchangedAncestors
            orders.append(
                .list(
                    ArchiveQuestion(
                        cluster: cluster, owner: owner, ancestors: ancestors, wantsForecast: isAutomatic && node.isLeader && mayArchive)))
        }
        return orders
    }

    /// Calls back a caller that counts this member as its own, but that this member does not know.
    mutating func greeted(by caller: Hello) {
        if caller.cluster == cluster, caller.features.contains(Testimony.wakingFeature) { asksAllUntil = now + .seconds(10) }
        guard caller.cluster != 0, owner == nil || caller.owner == owner, let members = caller.configuration?.configuration.members,
            caller.cluster != cluster || isAutomatic && node.configuration[caller.from] == nil && caller.from != node.hello.from,
            members.contains(where: node.hello.sharesAddress), Configuration.isName(caller.name), HostPort(caller.address) != nil,
            !caller.sharesAddress(with: node.hello)
        else { return }
        canvass.callBack(caller.name, at: caller.endpoint(at: caller.address), now: now)
    }

    mutating func heard(_ answer: Result<Hello, CallFailure>, to call: StartCall) {
        if call.name == nil, original == .sought(at: call.endpoint) {
            let other = (try? answer.get()).flatMap { $0.features.contains(startingFeature) ? nil : $0 }
            return original = other?.from == node.hello.from && other?.cluster == cluster ? .running(at: call.endpoint) : .absent
        }
        // Evidence matters most at first, and a failed call is cheap.
        let isUrgent = (try? answer.get()) == nil && !isAwake && now < beganAt + limits.silence
        let pause: Interval = isUrgent ? .milliseconds(100) : .seconds(1)
        guard let fellow = canvass.heard(answer, to: call, askAgainAt: now + pause), fellow.cluster == cluster else { return }
        if let theirs = fellow.record {
            record.lineage.merge(theirs.lineage)
            record.activeMs = max(record.activeMs, theirs.activeMs)
        }
        guard fellow.configurationIndex > node.hello.configuration?.index ?? 0 else { return }
        // The cluster may have grown beyond this member's list.
        for member in fellow.configuration.members
        where member.name != node.hello.name && !canvass.contacts.contains(where: { $0.isExpected && $0.name == member.name }) {
            canvass.callBack(member.name, at: member.endpoint, now: now)
        }
    }

    mutating func listed(_ answer: ArchiveAnswer) {
        guard answer.cluster == cluster else { return }
        let pause = answer.relatives == nil && relatives == nil ? .zero : Interval(nanoseconds: (now - beganAt).nanoseconds / 4)
        (hasListed, listAt) = (true, now + min(max(pause, .seconds(1)), limits.listingPause))
        relatives = answer.relatives ?? relatives
        if let text = answer.restoreObstacle, restoreObstacle == nil {
            notes.append(.warning("an automatic restore would be blocked: \(text)"))
        }
        restoreObstacle = answer.restoreObstacle
    }

    var hasAskedEnough: Bool { now >= beganAt + limits.firstAnswers || canvass.haveAllAnswered && (hasListed || settings.archive == nil) }

    // MARK: Waking

    func hasOutlived(forkMs: UInt64) -> Bool { forkMs <= max(record.activeMs, relatives?.ownMs ?? 0) }

    /// Follows the running node.
    mutating func keepTime() {
        // This comes first, because a machine that was frozen still believes in its leader.
        if now >= lastLedAt + limits.leaderless { (isAwake, ledSinceMs) = (false, .max) }
        record.lineage.note(writeAt: node.lastWrite)
        let hasWritten = exchange(&notedWrite, with: node.lastWrite) != node.lastWrite && node.hasFreshWrite
        guard node.isLed else { return }
        (lastLedAt, ledSinceMs) = (now, min(ledSinceMs, wallMs))
        if hasWritten { record.activeMs = max(record.activeMs, wallMs) }
        let forks = forks
        let isAlone = canvass.haveAllAnswered && (relatives != nil || settings.archive == nil) && successor(among: forks) == nil
        isAwake = isAwake || hasWritten || isAlone || fellows.contains(where: \.isAwakeAndLed)
        for fork in forks where (isAwake || ledSinceMs < fork.forkMs) && record.activeMs < fork.forkMs {
            (record.activeMs, saveAt) = (fork.forkMs, now)
        }
    }

    /// A later time alone is saved only now and then, and only under `--bootstrap auto`, where a hold may depend on it.
    mutating func takeUnsaved() -> StartRecord? {
        let isUrgent = record.lineage != saved.lineage || record.hold != saved.hold
        guard isUrgent || isAutomatic && record != saved && now >= saveAt else { return nil }
        (saved, saveAt) = (record, now + limits.savePause)
        return record
    }

    mutating func takeNotes() -> [StartNote] { exchange(&notes, with: []) }
}
