@testable import Archive
import Base
import Consensus
import Health
import LogFormat
import Node
import Replica
@testable import Start
import Storage
import VirtualDisk

/// Starts n1 of cluster 1 among peers that give fixed answers. The simulator covers what follows from the verdicts.
struct StartScene {
    static let wallMs: UInt64 = 1_000_000
    static let own = Advertisement(token: "production")

    var settings = StartSettings()
    var form = DataSummary.Form.intact
    var voters = [1, 2, 3]
    var learners: [Configuration.Member] = []
    var removed: [MemberID] = []
    var entries: [Entry.Kind] = []
    var entryMs: UInt64 = 1
    var facts = DirectoryFacts()
    /// By the number of the address.
    var answers: [Int: Hello] = [:]
    var failures: [Int: ErrorReason] = [:]
    /// After this many seconds, nobody answers any more.
    var silentFrom = Int.max
    /// These greet the member just before a rebuild's wait for them ends, and answer from two seconds later on.
    var latecomers: [Int] = []
    /// Nil: the archive hangs.
    var archived: Relatives?
    var archiveFailure: String?
    /// It goes on for so many seconds, even if the member may run.
    var lasting = 0
    var probeTime = Interval.zero
    var draftFailure: String?
    var afterDraft: (inout StartScene) -> Void = { _ in }
    /// TLS fails at these addresses.
    var refusing: [Int] = []
    private(set) var remedies: [Remedy] = []
    private(set) var diagnosis = Diagnosis()
    /// The record of the cluster that it has forced or rebuilt.
    private(set) var begun: StartRecord?
    private(set) var saved: StartRecord?
    private(set) var seconds = 0
    private(set) var obstacle = ""
    private(set) var notes: [StartNote] = []

    init(_ mode: BootstrapMode = .auto, listing count: Int = 3) {
        (settings.name, settings.mode) = ("n1", mode)
        settings.founders = (1...count).map { Founder(NamedAddress(name: "n\($0)", address: HostPort(host: "h", port: UInt16($0)))) }
    }

    var codes: [String] { diagnosis.steps.flatMap(\.codes) }
    var kinds: [Diagnosis.Step.Kind] { diagnosis.steps.map(\.kind) }
    var rebuild: Remedy.Rebuild? { remedies.lazy.compactMap { if case .rebuild(let offer) = $0 { offer } else { nil } }.first }

    static func members(_ numbers: [Int]) -> Configuration {
        Configuration(members: numbers.map { .init(id: MemberID(UInt64($0)), name: "n\($0)", address: "h:\($0)") })
    }

    /// Cluster 2, which began at 500.
    static func rival(of parent: ClusterID? = 1, hasWrites: Bool = true, hold: Hold? = nil) -> StartRecord {
        var record = StartRecord(cluster: 2, lineage: parent.map { Lineage().child(of: $0, after: 5) } ?? Lineage())
        record.lineage.begin(atMs: 500)
        record.lineage.note(writeAt: hasWrites ? 6 : 0)
        record.hold = hold
        return record
    }

    static func archive(through index: Index) -> Relatives {
        let end = ArchivePoint(index: index, term: 1, logMs: 1, wallMs: 1, revision: index.rawValue + 200)
        return Relatives(ownMs: 1, ownEnd: end, ownTimeline: Timeline(cluster: 1, keyID: nil, generation: 1))
    }

    mutating func add(
        _ numbers: [Int], in cluster: ClusterID, of voters: [Int], at index: Index = 0, _ state: HelloFeatures.AutoState? = .led,
        token: String = "production", telling record: StartRecord? = nil, _ change: (inout Hello) -> Void = { _ in }
    ) {
        var features = HelloFeatures()
        (features.auto, features.owner, features.record) = (state, Advertisement(token: token).owner, record)
        features.sources = .directory
        for number in numbers {
            var hello = Hello(
                cluster: cluster, from: MemberID(UInt64(number)), to: 1, features: features, name: "n\(number)", address: "h:\(number)",
                configuration: .init(index: index, configuration: Self.members(voters)), version: "")
            change(&hello)
            answers[number] = hello
        }
    }

    /// Members that have lost their volumes.
    mutating func empty(_ numbers: [Int]) { add(numbers, in: 0, of: [], .empty) { $0.from = 99 } }

    /// Sets the first code that the member offers.
    mutating func takeFirstCode() throws {
        _ = try outcome()
        settings.choice.code = codes.first
    }

    /// The verdict, or the first work that changes what the member is. "run" stands for repairing and converting too.
    mutating func outcome() throws -> String {
        let disk = VirtualDisk()
        var limits = StorageLimits()
        (limits.segmentBytes, limits.maxFrameBytes) = (64 << 10, 8 << 10)
        let first = Configuration(members: Self.members(voters).members + learners, removed: removed)
        let identity = Identity(member: 1, name: "n1", cluster: 1, configuration: first.encode())
        let log = entries.enumerated().map { Entry(term: 1, index: Index(UInt64($0 + 1)), kind: $1, timeMs: entryMs, data: Bytes()) }
        let found = try Storage.rewrite(Storage.make(identity, in: disk, limits: limits), in: disk, limits: limits) {
            $0.write(token: 1, hardState: HardState(term: 1), truncateFrom: nil, entries: log)
        }
        (facts.identity, facts.needsConversion, notes) = (identity, form == .etcd, [])
        var (start, events, now) = (Start(settings, seed: 1), [StartEvent](), Instant.zero)
        while now < .zero + .seconds(100) {
            if events.isEmpty {
                now = now + .milliseconds(250)
                if now == .zero + .seconds(19) { events = latecomers.compactMap { answers[$0] }.map(StartEvent.greeted) }
            }
            seconds = Int((now - .zero).milliseconds / 1_000)
            for order in start.step(StartInput(now: now, wallMs: Self.wallMs, events.isEmpty ? nil : events.removeFirst())) {
                switch order {
                case .work(.force(let record, _)):
                    begun = record
                    return "force"
                case .work(.convert(let plan, _)): return plan.identity.cluster == 1 ? "run" : "force"
                case .work(.draft(_, let reply)):
                    afterDraft(&self)
                    events.append(.finished(reply(draftFailure)))
                case .work(.save(let record, let reply)):
                    saved = record
                    events.append(.finished(reply(())))
                case .work(.emptyLog): return "leave"
                case .work(.examine(let damage, let reply)):
                    let repair = try Repair(damage, in: disk, storageLimits: limits, now: now)
                    events.append(.finished(reply(DataSummary(repair, readable: Salvage.end(of: disk)))))
                case .work(.load(let reply)):
                    let log = WriteAheadLog(found, limits: limits, now: now)
                    let replica = try Replica(found, on: log, from: disk, first: first, seed: 1, storageLimits: limits, now: now)
                    events.append(.finished(reply(.success(DataSummary(start.makeNode(replica, on: log, now: now))))))
                case .work(.refuseEtcd(_, let reply)):
                    now = now + probeTime
                    events.append(.finished(reply(())))
                case .work(let work): events.append(.finished(result(of: work, found)))
                case .greet(let call, _): events.append(.answered(call, answer(at: Int(HostPort(call.endpoint)?.port ?? 0))))
                case .list where archived != nil || archiveFailure != nil:
                    events.append(.listed(ArchiveAnswer(cluster: 1, relatives: archived, failure: archiveFailure ?? "")))
                case .list, .resolve: break
                case .report(let note): notes.append(note)
                case .repair: events.append(.repairing(isStuck: true))
                }
            }
            obstacle = start.obstacle ?? ""
            remedies = start.remedies
            diagnosis = start.diagnosis
            switch start.verdict {
            case .wait, .run: if start.phase.check?.evidence.hasPassed == true, events.isEmpty, seconds >= lasting { return "run" }
            case .hold(let hold): if seconds >= lasting { return hold.cause.rawValue }
            case .refuse, .fail: return "refuse"
            case .startOver(.rebuild(_, let record, _)):
                begun = record
                return "rebuild"
            case .startOver(.follow): return "follow"
            case .startOver: return "set aside"
            }
        }
        return "wait"
    }

    private func result(of work: StartWork, _ found: Recovered) -> WorkResult {
        switch work {
        case .open(let reply): return reply(facts)
        case .listen(_, let reply):
            return reply(
                StartPlace(listen: HostPort(host: "::", port: 1), address: HostPort(host: "h", port: 1), isAdvertised: false, Self.own))
        case .recover(_, let reply):
            return reply(form == .damaged ? .failure(.damaged(Damage(.segment(1), at: 0, ""))) : .success(LogSummary(found)))
        case .readEtcd(let reply):
            var members = Self.members(voters).members
            for place in members.indices { members[place].clientURLs = ["http://h:99"] }
            let end = LogPosition(index: Index(UInt64(entries.count)), term: 1)
            let copy = EtcdCopy(member: 1, end: end, committed: 0, stage: .used, voters: members.map(\.id))
            return reply(EtcdData(cluster: 1, copy: copy, members: members, leaving: [], removed: removed))
        case .survey(_, _, let reply): return reply([])
        default: return WorkResult { _ in }
        }
    }

    private func answer(at number: Int) -> Result<Hello, CallFailure> {
        if let hello = answers[number], seconds < silentFrom, seconds >= 21 || !latecomers.contains(number) { return .success(hello) }
        var failure = CallFailure("no answer", isUndone: true, cause: failures[number] ?? .other)
        failure.isOfTLS = refusing.contains(number)
        return .failure(failure)
    }
}
