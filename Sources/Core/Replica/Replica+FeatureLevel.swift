@_spi(Sabotage) import Base
import Consensus
import Keyspace
import Storage

/// What a peer says of itself each time that a connection to it is opened; and that the connection is gone.
public struct Greeting: Sendable, Equatable {
    public var member: MemberID
    /// Up to which feature level it can follow; nil when it is not connected any more: whoever comes back may be of another
    /// version.
    public var level: FeatureLevel?
    /// The largest store that it can hold; nil when it names none.
    public var quota: Int?

    public init(member: MemberID, level: FeatureLevel?, quota: Int? = nil) {
        self.quota = quota
        self.member = member
        self.level = level
    }
}

// The cluster's feature level rises when everybody can follow. Above `lastAutomatic` an existing cluster waits for its operator, so
// that members can still go back to the previous release.
extension Replica {
    mutating func note(_ greetings: inout [Greeting]) {
        for greeting in greetings {
            greeted.removeAll { $0.member == greeting.member }
            if greeting.level != nil { greeted.append(greeting) }
        }
        greetings.clear()
    }

    private var automaticLevel: FeatureLevel {
        isFounder && keyspace.featureLevel == .first ? limits.featureLevel : min(limits.featureLevel, .lastAutomatic)
    }

    /// The level to which a leader can take the cluster; nil when that is where it is, or as long as some member has not said
    /// what it can. Learners count: they apply the same entries, and may vote one day.
    var raisableLevel: FeatureLevel? {
        // Its own keyspace knows the log's level when it has applied an entry of its term.
        guard raft.role == .leader, keyspace.featureLevel < automaticLevel, !storage.isFull,
            raft.term(at: keyspace.appliedIndex) == raft.term
        else { return nil }
        var shared = automaticLevel
        for member in raft.configuration.members where member.id != id {
            let level = greeted.first { $0.member == member.id }?.level
            if limits.sabotage == .levelRaisedUnasked, level == nil { continue }
            shared = min(shared, level ?? .first)
        }
        return shared > keyspace.featureLevel ? shared : nil
    }

    /// Proposes a higher level, and again when it is not committed in time.
    mutating func raiseFeatureLevel() {
        guard now >= raisesLevelAt, let level = raisableLevel else { return }
        raisesLevelAt = now + limits.levelRetry
        input.proposals.append(Proposal(kind: .featureLevel, data: level.encode()))
        // In the same batch: a new cluster's first writes follow at once.
        if level >= .quotas, let settings = wantedSettings { propose(settings) }
    }

    /// The answer to `finalizeUpgrade` when no entry is to be proposed. Followers ask this too, since their leader may be the older one.
    func answerWithoutFinalizing(_ proposal: Proposal) -> Answer.Result? {
        if let refusal = keyspace.refusal(of: .administer, to: proposal.caller) { return .failed(refusal.failure) }
        guard proposal.version == 1, proposal.data == limits.featureLevel.encode() else { return .failed(.noRequest) }
        guard keyspace.featureLevel < limits.featureLevel else { return .outcome(Outcome(revision: keyspace.revision, result: .none)) }
        var obstacles: [String] = []
        for member in raft.configuration.members where member.id != id {
            let level = greeted.first { $0.member == member.id }?.level
            guard level ?? .first < limits.featureLevel else { continue }
            obstacles.append(member.name + (level == nil ? " is unreachable" : " runs an older version"))
        }
        guard !obstacles.isEmpty else { return nil }
        let remedy = "start every member with this version, or remove it"
        return .failed(Failure(.failedPrecondition, "cannot finalize the upgrade: \(obstacles.joined(separator: ", ")); \(remedy)"))
    }
}

extension Request.Body {
    /// Raises the cluster to the newest feature level. Answered with an outcome without a result.
    public static var finalizeUpgrade: Request.Body {
        .propose(Proposal(kind: .featureLevel, data: FeatureLevel.newest.encode()), isForwarded: false)
    }
}
