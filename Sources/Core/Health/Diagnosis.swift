public import Base
public import Consensus

/// Why a member does not serve, and what its operator can do. Programs decide by the fields, and only show the texts.
public struct Diagnosis: Equatable, Sendable {
    /// The numbers travel, so they never change.
    public enum Cause: UInt32, Sendable, CaseIterable {
        /// Nothing keeps the member from serving. It may still have remedies for other members.
        case none
        /// It is loading its data, or waiting briefly for the others.
        case starting
        case held
        case removed
        case noQuorum
        /// Some voters' addresses lead to other members of this cluster, so those voters may be running.
        case misdirected
        /// It is empty, and has yet to found or join a cluster.
        case noCluster
        case converting
        case repairing
        case rebuilding

        /// In JSON.
        public var name: String {
            switch self {
            case .none: "none"
            case .starting: "starting"
            case .held: "held"
            case .removed: "removed"
            case .noQuorum: "no_quorum"
            case .misdirected: "misdirected"
            case .noCluster: "no_cluster"
            case .converting: "converting"
            case .repairing: "repairing"
            case .rebuilding: "rebuilding"
            }
        }
    }

    /// One thing that an operator can do.
    public struct Step: Equatable, Sendable {
        /// The numbers travel, so they never change.
        public enum Kind: UInt32, Sendable, CaseIterable {
            case other, wait, start, rebuild, follow, unset, restore, chooseTimeline, clearEarlierData, promote
            /// Only in a verdict, which promises that consistent reads work.
            case read
            case correctCertificates, correctClock
            /// The follow steps after it are alternatives, if they lead to different clusters.
            case backUp
            /// Only in a verdict.
            case replace

            /// In JSON.
            public var name: String {
                switch self {
                case .other: "other"
                case .wait: "wait"
                case .start: "start"
                case .rebuild: "rebuild"
                case .follow: "follow"
                case .unset: "unset"
                case .restore: "restore"
                case .chooseTimeline: "choose_timeline"
                case .clearEarlierData: "clear_earlier_data"
                case .promote: "promote"
                case .read: "read"
                case .correctCertificates: "correct_certificates"
                case .correctClock: "correct_clock"
                case .backUp: "back_up"
                case .replace: "replace"
                }
            }
        }

        public var kind: Kind
        /// The members on which to act.
        public var members: [String]
        /// Values for `--recovery-choice`.
        public var codes: [String]
        /// The cluster whose data a follow code gives up; 0 for other steps.
        public var replaced: ClusterID
        /// For steps of the kinds `follow` and `unset`.
        public var joining: Joining?
        /// Whole sentences. Empty if the explanation says it all.
        public var text: String

        public init(_ kind: Kind, members: [String] = [], codes: [String] = [], replaced: ClusterID = 0, text: String) {
            self.kind = kind
            self.members = members
            self.codes = codes
            self.replaced = replaced
            self.text = text
        }
    }

    /// The facts from which a step with a follow code is worded.
    public struct Joining: Equatable, Sendable {
        /// The cluster to join.
        public var cluster: ClusterID
        public var code: String
        /// Members that need the code too, but do not answer.
        public var missing: [String] = []
        /// The members whose names that cluster has given to other data. An administrator must remove those first.
        public var namesakes: [String] = []
        /// The arguments of each `add-server` that an administrator must run afterwards.
        public var admissions: [String] = []
        /// The members have writes that the cluster lacks.
        public var losesWrites = false
        /// False if the two clusters have no history in common.
        public var isRelative = true

        public init(cluster: ClusterID, code: String) {
            self.cluster = cluster
            self.code = code
        }
    }

    /// What a serving member holds, for the choice between rivals.
    public struct Copy: Equatable, Sendable {
        public var member: String
        public var cluster: ClusterID
        public var revision: UInt64
        /// About when its cluster last took a write, in milliseconds since 1970; 0 if it is not known to have taken any.
        public var writtenMs: UInt64

        public init(member: String, cluster: ClusterID, revision: UInt64, writtenMs: UInt64) {
            self.member = member
            self.cluster = cluster
            self.revision = revision
            self.writtenMs = writtenMs
        }
    }

    /// A member of another cluster that answers in the place of a present or former member, or counts this member as its own.
    public struct Rival: Equatable, Sendable {
        public var name: String
        public var cluster: ClusterID
        /// A held member serves nobody.
        public var isHeld: Bool

        public init(name: String, cluster: ClusterID, isHeld: Bool) {
            self.name = name
            self.cluster = cluster
            self.isHeld = isHeld
        }
    }

    /// The member's name. Empty until it has read its directory.
    public var member = ""
    public var deployment = Deployment.flags
    /// The cluster whose data the member has, or which it is to join; 0 if there is none.
    public var cluster: ClusterID = 0
    public var cause = Cause.none
    /// The cause in words. Empty if there is none.
    public var explanation = ""
    /// The harmless one comes first.
    public var steps: [Step] = []
    public var rivals: [Rival] = []
    /// This member's and its rivals', while it offers a choice between their clusters.
    public var copies: [Copy] = []
    /// Why a member without a leader cannot tell what the archive holds of its cluster. Empty if it can, or has no archive.
    public var archiveProblem = ""

    public init() {}

    /// The steps as one paragraph.
    public var remedy: String? { steps.paragraph.isEmpty ? nil : Assessment.Remedy(cluster: cluster, steps: steps).paragraph }

    /// The explanation and the remedy, for the log, probes and refused clients.
    public var obstacle: String? {
        guard cause != .none else { return nil }
        return remedy.map { "\(explanation). \($0)" } ?? explanation
    }
}

extension Diagnosis.Step {
    static func other(_ text: String) -> Self { Self(.other, text: text) }

    /// `members` are both ends of each link that fails.
    public static func correctingCertificates(of members: [String]) -> Self {
        let names = members.distinct.sorted()
        let text = "TLS fails between \(names.listed): correct their certificates, revocation lists, trusted authorities or peer secrets."
        return Self(.correctCertificates, members: names, text: text)
    }

    /// `FollowPlan` gives it its text.
    public static func following(_ joining: Diagnosis.Joining, replacing replaced: ClusterID, by members: [String]) -> Self {
        var step = Self(.follow, members: members, codes: [joining.code], replaced: replaced, text: "")
        step.joining = joining
        return step
    }

    /// The members have a follow code whose cluster does not answer them.
    public static func unsetting(_ joining: Diagnosis.Joining, on members: [String], _ deployment: Deployment) -> Self {
        let setting = deployment == .chart ? "recoveryChoice" : "the recovery choice"
        let text = """
            Start the members of cluster \(joining.cluster), which \(joining.code) names, or list them if they run at other addresses. \
            If that cluster is gone for good, unset \(setting), and restart \(members.listed).
            """
        var step = Self(.unset, members: members, text: text)
        step.joining = joining
        return step
    }
}

extension [Diagnosis.Step] {
    public var paragraph: String { map(\.text).filter { !$0.isEmpty }.joined(separator: " ") }
}

extension Array where Element: Equatable {
    /// Each element once, in the order of its first occurrence. O(n²).
    package var distinct: [Element] { reduce(into: []) { if !$0.contains($1) { $0.append($1) } } }
}
