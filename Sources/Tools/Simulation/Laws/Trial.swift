import Base
import Consensus
import Keyspace
import Node
import Replica
import Storage

/// Some members fall ill at the same moment, and stay so. Runs that differ in one member show whether two laws hold:
///
/// 1. A sick member never hurts the others more than a dead one would.
/// 2. Healing one member never reduces service.
///
/// Illnesses that begin at different times are not compared, since chance then decides who leads when the quorum goes.
struct Trial: Sendable {
    enum Condition: CaseIterable {
        case dead, frozen, hungDisk, slowDisk, fullDisk, starved, hungDiskAndShortOfMemory
        /// It hears nobody, or nobody hears it.
        case deaf, mute
    }

    /// For the leader at the onset, and the members after it.
    var conditions: [Condition?]
    /// The member that the other runs have dead or healthy, by its place in `conditions`.
    let subject: Int
    /// The time of a slow sync. A starved member's turn takes an eighth of it.
    let delay: Interval
    /// Whether the subject recovers later, and the service is measured again.
    var heals = true

    static let onset = Interval.seconds(4)
    static let window = Interval.seconds(4)

    /// A slow leader hands over only after many reviews.
    var settling: Interval { .seconds(isSlowToSettle ? 17 : 9) }
    private let isSlowToSettle: Bool

    init(_ conditions: [Condition?], _ dice: inout SplitMix64) {
        self.conditions = conditions
        subject = dice.pick(conditions.indices.filter { conditions[$0] != nil })
        delay = dice.milliseconds(100...400)
        isSlowToSettle = conditions.contains { $0 == .slowDisk || $0 == .starved }
    }

    func variant(_ condition: Condition?) -> Trial {
        var other = self
        other.conditions[subject] = condition
        other.heals = false
        return other
    }

    /// The services that another run must match. A full disk takes writes only until its segments are used up, unless a snapshot
    /// that was under way frees some. Writes whose quorum needs such a disk therefore succeed by chance.
    private var dependableServices: [ServiceRecord.Service] {
        let writers = conditions.count { $0 == nil || $0 == .slowDisk || $0 == .starved }
        return 2 * writers > conditions.count ? ServiceRecord.Service.allCases : [.read, .renewal]
    }

    /// What the first run did worse than it may. `dead` and `healthy` are the runs of the variants.
    func breach(in sick: ServiceRecord, dead: ServiceRecord?, healthy: ServiceRecord) -> String? {
        let others = conditions.indices.filter { conditions[$0] == nil }
        let who = "member \(subject) of \(conditions.map { $0.map { "\($0)" } ?? "well" }.joined(separator: ", "))"
        if let dead, let loss = sick.periods[0].shortfall(from: dead.periods[0], at: others, of: variant(.dead).dependableServices) {
            return "\(who) hurts more than if it were dead: \(loss)"
        }
        if let loss = healthy.periods[0].shortfall(from: sick.periods[0], at: others + [subject], of: dependableServices) {
            return "\(who) does better sick than well: \(loss)"
        }
        if let loss = sick.periods[1].shortfall(from: sick.periods[0], at: others + [subject], of: dependableServices) {
            return "healing \(who) reduces service: \(loss)"
        }
        // Reads without a quorum that can write depend on who led before. Writes do not.
        let writes = variant(nil).dependableServices.filter { $0 == .write }
        let lasting = sick.periods[1].shortfall(from: healthy.periods[0], at: others, of: writes)
        return lasting.map { "\(who) still does harm after it is healed: \($0)" }
    }
}

extension Plan {
    /// Nil: one to three sick members are drawn.
    mutating func addTrial(_ given: [Trial.Condition?]? = nil) {
        var dice = SplitMix64(seed: Stream.swarm.seed(of: seed, 2))
        var conditions = [Trial.Condition?](repeating: nil, count: members)
        let shared = dice.pick(Trial.Condition.allCases)
        for _ in 0..<dice.number(1...members) {
            // Members often share a cause, such as their storage.
            let place = dice.oneIn(3) ? 0 : dice.number(0...members - 1)
            conditions[place] = dice.oneIn(2) ? shared : dice.pick(Trial.Condition.allCases)
        }
        trial = Trial(given ?? conditions, &dice)
        storm = .seconds(120)
        oldLevel = nil
        checksCopies = false
        copiesOnWrite = dice.oneIn(2)
        workload.rate = 2
        workload.transferEvery = 0
        workload.hasSideClients = false
        history = HistoryLimits(ageMs: 600_000, bytes: 128 << 10)
        // A frame of one or two writes would defeat group commit, and a slow disk would fall behind without limit.
        storageLimits.maxFrameBytes = 8 << 10
        // A turn that proposes a single write would do the same.
        if (given ?? conditions).contains(.slowDisk) { replicaLimits.proposeBytesPerTurn = 16 << 10 }
        replicaLimits.memoryBytes = 1 << 20
        replicaLimits.maxRequests = 1_024
        replicaLimits.leaderWait = ReplicaLimits().leaderWait
        replicaLimits.recentHistory = .seconds(1)
        replicaLimits.keptLogBytesForOthers = 1 << 40
        nodeLimits.scheduler = SchedulerLimits()
        parameters.maxInflightBytes = dice.pick([256, 16 << 10, Parameters().maxInflightBytes])
        parameters.maxUncommittedBytes = 64 << 10
        parameters.maxWaitingReads = 64
    }
}
