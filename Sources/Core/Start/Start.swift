import Archive
@_spi(Sabotage) public import Base
import Consensus
public import Health
import LogFormat
import Node
import Storage

/// Decides how a member starts: which data it uses, which cluster it belongs to, and whether it may serve. The daemon and the simulator
/// only carry out its orders. docs/internals/decisions/start.md has the rules and their reasons.
///
/// It opens the directory, and finds a cluster if the member has none. `ClusterCheck` then asks the others before any data is repaired,
/// converted or served. It goes on beside the running node, because evidence may come late.
public struct Start: Sendable {
    public internal(set) var verdict = StartVerdict.wait
    /// A member that serves may have some too, for other members.
    public private(set) var remedies: [Remedy] = []
    private var shown = Diagnosis()

    let settings: StartSettings
    var dice: SplitMix64
    var now = Instant.zero
    var wallMs: UInt64 = 0
    var orders: [StartOrder] = []
    /// The first is under way if `isWorking`.
    var agenda: [StartWork] = [.open(WorkReply { $0.opened($1) })]
    private var isWorking = false

    var directory = DirectoryFacts()
    var place: StartPlace?
    var log: LogSummary?
    /// `--force-new-cluster` has yet to act, and is not spent.
    var mustForce: Bool
    /// It stays `finished`, so that damage is repaired only once.
    var repair = RepairPhase.unneeded
    var rebuild = RebuildPhase.undecided
    var search: ClusterSearch?
    var conversion: Conversion?
    var hasForcedConversion = false
    /// This start has founded, joined, restored or forced the cluster.
    var hasChosenCluster = false
    /// While the member knows what data it has.
    var check: ClusterCheck?

    enum RepairPhase { case unneeded, due, running, stuck, finished }

    public init(_ settings: StartSettings, seed: UInt64) {
        self.settings = settings
        mustForce = settings.forcesNewCluster
        dice = SplitMix64(seed: seed)
    }

    var sabotage: Sabotage? { settings.limits.sabotage }
    var isAutomatic: Bool { settings.mode == .auto }

    /// Call it for each event, and several times a second. Once the verdict is `run`, use `step(_:beside:)`.
    public mutating func step(_ input: StartInput) -> [StartOrder] {
        now = max(now, input.now)
        wallMs = input.wallMs
        check.update { [now] in ($0.now, $0.wallMs) = (now, input.wallMs) }
        search.update { [now] in $0.now = now }
        if let event = input.event { take(event) }
        switch verdict {
        case .wait, .hold: if agenda.isEmpty { plan() }
        // A save that hangs must not delay a hold.
        case .run: judge()
        case .refuse, .fail, .startOver: agenda = []
        }
        if !isWorking, let work = agenda.first {
            isWorking = true
            orders.append(.work(work))
        }
        assert(sabotage != nil || brokenInvariant == nil, "\(brokenInvariant ?? "")")
        return exchange(&orders, with: [])
    }

    private mutating func take(_ event: StartEvent) {
        switch event {
        case .finished(let result):
            isWorking = false
            guard !agenda.isEmpty else { return }
            agenda.removeFirst()
            result.deliver(&self)
        case .answered(let call, let outcome):
            search?.heard(outcome, to: call)
            check?.heard(outcome, to: call)
        case .greeted(let hello):
            search?.greeted(by: hello)
            conversion?.greeted(by: hello, now: now)
            check?.greeted(by: hello)
        case .listed(let answer): check?.listed(answer)
        case .repairing(let isStuck): if repair == .running || repair == .stuck { repair = isStuck ? .stuck : .running }
        case .repaired(let failure?):
            if case .lost = failure, let best = check?.rebuilds.first { show(obstacle: "no repair is possible", [.rebuild(best)]) }
            verdict = .fail(failure)
        case .repaired:
            endCheck()
            repair = .finished
            agenda.append(.recover(loadsStore: true))
        }
    }

    mutating func recovered(_ summary: LogSummary?) {
        log = summary
        if let identity = summary?.identity { search.update { $0.identity = identity } }
    }

    mutating func found(_ failure: RecoveryFailure) {
        guard repair == .unneeded, failure.isDamage else {
            verdict = .fail(failure)
            return
        }
        guard !mustForce else { return refuseForcingDamage() }
        repair = .due
        agenda = [.examine(failure, WorkReply { $0.beginCheck(of: $1) })]
    }

    /// Adds the next work to the agenda. The first step that has something to do ends it.
    private mutating func plan() {
        guard check == nil else { return judge() }
        guard let log else {
            _ = createMember()
            return
        }
        if adoptName(log) || leaveEmptyCluster(log) || refuseSeparateRestores(log) || beginForcing(log) { return }
        if log.first == nil { findCluster(for: log.identity) } else { agenda = [.loadNode()] }
    }

    mutating func report(_ note: StartNote) { orders.append(.report(note)) }

    /// Logs what is new, unless the node has done so. `cluster` is needed only while the member has none.
    mutating func show(obstacle cause: String?, _ offered: [Remedy] = [], for cluster: ClusterID = 0, isLogged: Bool = false) {
        let before = obstacle ?? shown.remedy
        remedies = offered
        shown.cluster = check?.cluster ?? cluster
        shown.steps = offered.steps(settings)
        shown.explanation = cause ?? ""
        shown.cause = cause == nil ? .none : currentCause
        if let text = obstacle ?? shown.remedy, text != before, !isLogged { report(.warning(text)) }
    }

    private var currentCause: Diagnosis.Cause {
        guard let check else { return .noCluster }
        if isHeld { return .held }
        if isAskedToRebuild { return .rebuilding }
        if check.own.wasRetired { return .removed }
        return check.misdirections.isEmpty ? .noQuorum : .misdirected
    }

    /// Why the member cannot serve, and the remedy. The log, `status` and `/readyz` all show this text.
    public var obstacle: String? { shown.obstacle }

    public var diagnosis: Diagnosis {
        var diagnosis = shown
        diagnosis.rivals = check?.rivalMembers ?? []
        return diagnosis
    }

    /// The stored record, if it is that of the member's present cluster.
    func record(of cluster: ClusterID) -> StartRecord {
        directory.record.flatMap { $0.cluster == cluster ? $0 : nil } ?? StartRecord(cluster: cluster)
    }
}
