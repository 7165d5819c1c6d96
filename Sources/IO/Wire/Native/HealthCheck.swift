import Base
import Consensus

/// The rules for the verdict that `status`, `health` and the dashboard show. Each member applies them to what it knows, and the command
/// line applies them on behalf of an older member.
public struct HealthCheck: Sendable {
    /// Why another member does not help to commit writes. Reads as a sentence after "NAME is".
    public enum PeerProblem: String, CaseIterable, Sendable {
        case unreachable
        /// For example, it is held or loading its data.
        case notServing = "running but not serving"
        case behind = "not up to date"
        case diskFull = "out of disk space"
    }

    /// A leader knows most, but only a follower knows some of its own problems. The numbers travel, so they never change.
    private enum Priority: UInt32 {
        case removed = 10
        case leaderless = 20
        case follower = 30
        case healthyLeader = 40
        case ownProblem = 50
        case leader = 60
        case rival = 70
    }

    public var status: Wire.Status
    /// By name. This member is listed only if its disk is full.
    public var problems: [String: PeerProblem] = [:]
    /// It has had no leader for longer than an election takes.
    public var hasLostLeader = false
    public var whyNotReady: String?

    private static let archivePatienceMs: UInt64 = 60_000
    private static let localReads = "Local reads still work but may be stale."

    public init(_ status: Wire.Status) { self.status = status }

    public var verdict: ClusterHealth {
        var verdict = condition
        verdict.reason = ([verdict.reason] + status.warnings).joined(separator: "; ")
        return verdict
    }

    private var condition: ClusterHealth {
        let own = status.isRemoved ? removed : hasMajority ? withMajority : withoutMajority
        guard !status.rivals.isEmpty else { return own }
        return verdict(
            own.level == .down ? .down : .degraded, "Rival cluster", "\(status.name) reports that \(status.rivals)",
            "Clients may reach either cluster and see different data. Back up both before you choose: see docs/operate/recovery.md.", .rival
        )
    }

    private var isLeader: Bool { status.role == .leader }
    private var voters: [String] { status.members.filter(\.isVoter).map(\.name) }
    private var quorum: Int { voters.count / 2 + 1 }
    private var hasEnoughVoters: Bool { voters.count(where: isPresent) >= quorum }
    /// A follower cannot count the leader's other followers. Without a majority, the leader steps down (dissertation 6.2).
    private var hasMajority: Bool { isLeader ? hasEnoughVoters : !status.leader.isEmpty && isPresent(status.leader) }

    private func isPresent(_ name: String) -> Bool { problems[name] != .unreachable && problems[name] != .notServing }
    private func names(with problem: PeerProblem?) -> [String] { status.members.map(\.name).filter { problems[$0] == problem }.sorted() }

    private var removed: ClusterHealth {
        verdict(.down, "Removed", "\(status.name) was removed from its cluster", "Stop it, and ask a current member.", .removed)
    }

    private var withoutMajority: ClusterHealth {
        let facts = ([attendance] + findings).joined(separator: "; ")
        if hasEnoughVoters, !hasLostLeader, status.obstacle.isEmpty {
            let advice = "Writes and consistent reads wait for the next leader. \(Self.localReads) Check again in a few seconds."
            return verdict(.down, "Electing", "no leader; \(facts)", advice, .leaderless)
        }
        let steps = problems.isEmpty ? "Check the network between the members, and their logs." : remedies
        let advice =
            "Writes and consistent reads fail on \(status.name) until \(quorum) of \(Self.count(voters.count, "voter")) can reach each "
            + "other. \(Self.localReads) \(steps) If a majority is lost for good, see docs/operate/recovery.md."
        return verdict(.down, "No majority", "no leader with a quorum; \(facts)", advice, isLeader ? .leader : .leaderless)
    }

    private var withMajority: ClusterHealth {
        let lead = "\(status.leader) leads in term \(status.term)"
        let facts = ([lead, attendance] + findings).joined(separator: "; ")
        let priority: Priority = isLeader ? .leader : .follower
        let hasFullDisk = problems.values.contains(.diskFull)
        if hasFullDisk, voters.count(where: { isPresent($0) && problems[$0] != .diskFull }) < quorum {
            return verdict(.down, "Disk full", facts, "Reads work, but writes need a majority with disk space. \(remedies)", priority)
        }
        if status.isStoreFull {
            let advice = "Reads and deletes work. Writes that grow the store fail until you delete keys or raise the quota."
            return verdict(.degraded, "Store full", "\(facts); the store is at its quota", advice, priority)
        }
        if !problems.isEmpty {
            let advice = "Reads and writes work through \(Self.list(names(with: nil))). \(margin) \(remedies)"
            return verdict(.degraded, hasFullDisk ? "Disk full" : "Degraded", facts, advice, priority)
        }
        if !status.lossyLinks.isEmpty {
            let advice = "Writes that need this link are slow or fail. Lower the MTU on both hosts, or repair the path between them."
            return verdict(.degraded, "Lossy link", lead, advice, isLeader ? .leader : .ownProblem)
        }
        if let (title, fact, advice) = lesserProblem { return verdict(.degraded, title, "\(lead); \(fact)", advice, priority) }
        if let whyNotReady {
            let advice = "If this lasts, read the log of \(status.name)."
            return verdict(.degraded, "Degraded", "\(lead); \(status.name) is not ready: \(whyNotReady)", advice, .ownProblem)
        }
        guard isLeader else {
            return verdict(.healthy, "Healthy", "\(lead); \(status.name) follows it", "Reads and writes work.", priority)
        }
        return verdict(.healthy, "Healthy", facts, "Reads and writes work. \(margin)", .healthyLeader)
    }

    private var lesserProblem: (title: String, fact: String, advice: String)? {
        if !status.slowMembers.isEmpty {
            let facts = Self.list(status.slowMembers.map { "\($0.name) \($0.slowness.text)" })
            let hosts = Self.list(status.slowMembers.map(\.name))
            return ("Slow member", facts, "Reads and writes work, at full speed while the other voters are a majority. Check \(hosts).")
        }
        guard isLeader, let archive = status.archive else { return nil }
        let isFailing = !archive.problem.isEmpty
        let fact = isFailing ? "the archive reports: \(archive.problem)" : "the archive is \(archive.lagMs / 1_000) s behind"
        if archive.lagMs > (isFailing ? 0 : Self.archivePatienceMs &+ archive.intervalMs) {
            return (
                "Archive behind", fact, "Reads and writes work, but a restore would lack the latest writes. Check the archive's storage."
            )
        }
        return isFailing ? ("Archive failing", fact, "Reads and writes work. Check the archive's storage.") : nil
    }

    private var attendance: String {
        let total = status.members.count
        let responding = total - names(with: .unreachable).count
        if responding < total { return "\(responding) of \(Self.count(total, "member")) responding" }
        if !problems.isEmpty { return "\(total - problems.count) of \(Self.count(total, "member")) ready" }
        if total == 1 { return "it is the only member" }
        return isLeader ? "all \(total) members responding" : "\(status.name) is connected to the others"
    }

    private var margin: String {
        let spare = voters.count { problems[$0] == nil } - quorum
        return spare > 0 ? "The cluster can lose \(Self.count(spare, "voter"))." : "Losing a voter would cause an outage."
    }

    private var findings: [String] {
        PeerProblem.allCases.filter(problems.values.contains).map { problem in
            let names = names(with: problem)
            return "\(Self.list(names)) \(names.count == 1 ? "is" : "are") \(problem.rawValue)"
        }
    }

    private var remedies: String {
        PeerProblem.allCases.filter(problems.values.contains).map { problem in
            let names = Self.list(names(with: problem))
            return switch problem {
            case .unreachable: "Start \(names), or check the network."
            case .notServing: "Read the log of \(names) for the cause."
            case .behind: "Wait for \(names) to catch up."
            case .diskFull: "Free disk space on \(names)."
            }
        }.joined(separator: " ")
    }

    private func verdict(
        _ level: ClusterHealth.Level, _ title: String, _ reason: String, _ advice: String, _ priority: Priority
    ) -> ClusterHealth {
        ClusterHealth(level, title: title, reason: reason, advice: advice, priority: priority.rawValue)
    }

    private static func count(_ number: Int, _ noun: String) -> String { "\(number) \(noun)\(number == 1 ? "" : "s")" }

    private static func list(_ items: [String]) -> String {
        guard let last = items.last, items.count > 1 else { return items.joined() }
        return items.dropLast().joined(separator: ", ") + " and " + last
    }
}
