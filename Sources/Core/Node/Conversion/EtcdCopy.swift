public import Base
public import Consensus

/// Describes the data directory of one stopped etcd member.
public struct EtcdCopy: Sendable, Equatable {
    public enum Stage: UInt64, Sendable {
        /// `etcdutl snapshot restore` wrote it, and it has seen no election.
        case restored
        /// It has seen an election since the restore, but no entry.
        case restoredAndStarted
        case used
    }

    public var member: MemberID
    /// The log's last entry.
    public var end: LogPosition
    /// May lag behind acknowledged writes.
    public var committed: Index
    public var stage: Stage
    /// A voter counts from when it is added until its removal is known to be committed.
    public var voterCount: Int
    /// The voters that this copy must be compared with, its own member included.
    public var awaited: [MemberID]

    /// Voters that never started have no copy, and are not awaited if the others are a stable majority.
    public init(
        member: MemberID, end: LogPosition, committed: Index, stage: Stage, voters: [MemberID], unstarted: [MemberID] = [],
        isChangePending: Bool = false
    ) {
        (self.member, self.end, self.committed, self.stage, voterCount) = (member, end, committed, stage, voters.count)
        let started = voters.filter { !unstarted.contains($0) }
        awaited = !isChangePending && started.contains(member) && 2 * started.count > voters.count ? started : voters
    }

    var isVoter: Bool { awaited.contains(member) }
}

/// Which copy a cluster was converted from.
public struct ConversionOrigin: Sendable, Equatable {
    public var end: LogPosition
    /// The members whose logs went no further at that time.
    public var compared: [MemberID]

    public init(end: LogPosition, compared: [MemberID]) { (self.end, self.compared) = (end, compared) }
}

/// What a member that started on etcd's files tells its peers, as one of the features in its `Hello`.
public enum ConversionClaim: Sendable, Equatable {
    case holds(EtcdCopy)
    case converted(ConversionOrigin)

    /// `cluster` is etcd's id for the cluster.
    public func feature(in cluster: ClusterID) -> String {
        var numbers: [UInt64]
        switch self {
        case .holds(let copy):
            numbers = [0, copy.end.index.rawValue, copy.end.term.rawValue, copy.member.rawValue, copy.committed.rawValue]
            numbers += [copy.stage.rawValue, UInt64(copy.voterCount)]
            numbers += copy.awaited.map(\.rawValue)
        case .converted(let origin):
            numbers = [1, origin.end.index.rawValue, origin.end.term.rawValue]
            numbers += origin.compared.map(\.rawValue)
        }
        return Self.prefix(cluster) + numbers.map { String($0, radix: 16) }.joined(separator: ",")
    }

    /// Nil if no feature is a valid claim about this cluster.
    public init?(features: [String], in cluster: ClusterID) {
        let prefix = Self.prefix(cluster)
        guard let fields = features.first(where: { $0.hasPrefix(prefix) })?.dropFirst(prefix.count).split(separator: ",") else {
            return nil
        }
        let numbers = fields.compactMap { UInt64($0, radix: 16) }
        guard numbers.count == fields.count, numbers.count >= 3 else { return nil }
        let end = LogPosition(index: Index(numbers[1]), term: Term(numbers[2]))
        if numbers[0] == 1 {
            self = .converted(ConversionOrigin(end: end, compared: numbers[3...].map { MemberID($0) }))
            return
        }
        guard numbers[0] == 0, numbers.count >= 7, let stage = EtcdCopy.Stage(rawValue: numbers[5]) else { return nil }
        var copy = EtcdCopy(
            member: MemberID(numbers[3]), end: end, committed: Index(numbers[4]), stage: stage, voters: numbers[7...].map { MemberID($0) })
        copy.voterCount = Int(clamping: numbers[6])
        self = .holds(copy)
    }

    private static func prefix(_ cluster: ClusterID) -> String { "etcd-\(cluster)=" }
}
