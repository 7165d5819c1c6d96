import Archive
@_spi(Sabotage) public import Base
public import Consensus
import LogFormat
import Node
import Storage

/// Decides how a member starts: which data it uses, which cluster it belongs to, and whether it may serve. The daemon and the simulator
/// only carry out its orders. docs/internals/decisions/start.md has the rules and their reasons.
///
/// It prepares the directory, finds a cluster if the member has none, has the node built, and then leaves the verdict to `Vigil`. It goes
/// on beside the running node, because evidence may come late.
public struct Start: Sendable {
    /// What a member that is loading its data answers to any call.
    public static let loadingMessage = "this member is starting"

    public internal(set) var verdict = StartVerdict.wait
    /// Why the member cannot serve, and the way out. The log, `status` and `/readyz` all show this text.
    public private(set) var obstacle: String?

    let settings: StartSettings
    var dice: SplitMix64
    var now = Instant.zero
    var wallMs: UInt64 = 0
    var orders: [StartOrder] = []
    /// The first is under way if `isWorking`.
    var agenda: [StartWork] = [.open]
    private var isWorking = false

    var directory = DirectoryFacts()
    var place: StartPlace?
    var log: LogSummary?
    /// The force flag, until it has acted or was found to be spent.
    var force: StartSettings.Force?
    private var hasRepaired = false
    var search: Search?
    /// This start has founded, joined, restored or forced the cluster.
    var hasChosenCluster = false
    /// From when the node is built.
    var vigil: Vigil?

    public init(_ settings: StartSettings, seed: UInt64) {
        (self.settings, force, dice) = (settings, settings.force, SplitMix64(seed: seed))
    }

    var sabotage: Sabotage? { settings.limits.sabotage }
    var isAutomatic: Bool { settings.mode == .auto }

    /// Call it for each event, and several times a second. Once the verdict is `run`, use `step(_:beside:)`.
    public mutating func step(_ input: StartInput) -> [StartOrder] {
        (now, wallMs) = (max(now, input.now), input.wallMs)
        vigil.update { [now] in ($0.now, $0.wallMs) = (now, input.wallMs) }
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
        return exchange(&orders, with: [])
    }

    /// The answer to a greeting until the node runs. Nil: the call fails with `loadingMessage`.
    public func hello(to peer: MemberID) -> Hello? { search?.method.hello(to: peer) ?? (isAutomatic ? vigil?.hello(to: peer) : nil) }

    private mutating func take(_ event: StartEvent) {
        switch event {
        case .finished(let result):
            isWorking = false
            if !agenda.isEmpty { finish(agenda.removeFirst(), with: result) }
        case .answered(let call, let answer):
            if let place = call.place { heard(answer, from: place) } else { vigil?.heard(answer, to: call) }
        case .greeted(let hello):
            search?.method.greeted(by: hello)
            vigil?.greeted(by: hello)
        case .listed(let answer): vigil?.listed(answer)
        }
    }

    private mutating func finish(_ work: StartWork, with result: WorkResult) {
        switch result {
        case .done: break
        case .opened(let facts): opened(facts)
        case .listening(let found): place = found
        case .recovered(let summary, let record):
            (log, directory.record) = (summary, record ?? directory.record)
            if case .rewrite = work { search?.method.didSave() }
            if case .force(let record) = work { finishForcing(record) }
        case .inspected(let contents, let folder): inspected(contents, setAside: folder)
        case .damaged(let failure):
            guard !hasRepaired, failure.isDamage else { return verdict = .fail(failure) }
            guard force == nil else { return refuseForcingDamage() }
            (hasRepaired, agenda) = (true, [.repair(failure), .recover(loadsStore: true)])
        case .loaded(let report): loaded(report)
        }
    }

    /// Adds the next work to the agenda. The first step that has something to do ends it.
    private mutating func plan() {
        guard vigil == nil else { return judge() }
        guard let log else { return _ = createMember() }
        if adoptName(log) || leaveEmptyCluster(log) || refuseSeparateRestores(log) || beginForcing(log) { return }
        if log.first == nil { findCluster(for: log.identity) } else { agenda = [.load] }
    }

    mutating func report(_ note: StartNote) { orders.append(.report(note)) }

    /// Logs a new obstacle, unless the node has done so.
    mutating func show(obstacle text: String?, isLogged: Bool = false) {
        if let text, text != obstacle, !isLogged { report(.warning(text)) }
        obstacle = text
    }

    /// The stored record, if it is that of the member's present cluster.
    func record(of cluster: ClusterID) -> StartRecord {
        directory.record.flatMap { $0.cluster == cluster ? $0 : nil } ?? StartRecord(cluster: cluster)
    }
}
