public import Base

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

    /// A member of another cluster that answers in the place of one of this cluster's, or counts this member as its own.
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

    /// The cluster whose data the member has, or which it is to join; 0 if there is none.
    public var cluster: ClusterID = 0
    public var cause = Cause.none
    /// The cause in words. Empty if there is none.
    public var explanation = ""
    /// The harmless one comes first.
    public var steps: [Step] = []
    public var rivals: [Rival] = []
    /// Why a member without a leader cannot tell what the archive holds of its cluster. Empty if it can, or has no archive.
    public var archiveProblem = ""

    public init() {}

    /// The steps as one paragraph.
    public var remedy: String? { steps.paragraph.isEmpty ? nil : "Remedy for cluster \(cluster): \(steps.paragraph)" }

    /// The explanation and the remedy, for the log, probes and refused clients.
    public var obstacle: String? {
        guard cause != .none else { return nil }
        return remedy.map { "\(explanation). \($0)" } ?? explanation
    }
}

extension Diagnosis.Step {
    static func other(_ text: String) -> Self { Self(.other, text: text) }
}

extension [Diagnosis.Step] {
    public var paragraph: String { map(\.text).filter { !$0.isEmpty }.joined(separator: " ") }
}
