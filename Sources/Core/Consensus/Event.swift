import Base

/// What happened inside a member: the one vocabulary of logs, golden tests, the dashboard and the simulator.
public enum Event: Sendable, Equatable {
    /// Nobody led for an election timeout.
    case electionTimedOut
    /// The leader's connection to this member has ended.
    case leaderHungUp(MemberID)
    /// Asks whether it would be elected in `term` (9.6).
    case preCampaign(term: Term)
    case campaign(term: Term, transfer: Bool)
    case voteGranted(to: MemberID, term: Term, preVote: Bool)
    case voteRefused(to: MemberID, term: Term, preVote: Bool, VoteRefusal)
    case voteReceived(from: MemberID, granted: Bool, preVote: Bool)
    case becameLeader(term: Term)
    case becameFollower(term: Term, leader: MemberID?)
    case steppedDown(term: Term, StepDownReason)
    /// The step came so late that nothing heard from the leader may mean that this member slept: one more wait.
    case sleptThroughDeadline
    case appended(first: Index, last: Index)
    case truncated(from: Index)
    case durable(through: Index)
    /// This leader's disk has finished nothing for too long, and another's has.
    case diskHangs
    /// This leader finds a member, perhaps itself, much slower than another.
    case slow(MemberID, Slowness)
    case quickAgain(MemberID)
    /// This member's disk has no room for more of the log.
    case diskFull
    case spaceReturned
    /// This member's disk had no room for its own snapshot. The log may still have room.
    case snapshotLacksSpace(index: Index)
    /// This member's disk gave back other bytes than were written, at this place.
    case damageFound(String)
    case damageMended
    case committed(through: Index)
    /// This follower's log disagrees with the leader's at `index`.
    case conflict(at: Index, term: Term)
    /// The leader looks for where a follower's log agrees with its own.
    case probing(MemberID, next: Index)
    case replicating(MemberID, next: Index)
    /// A follower's disk lost entries that it had acknowledged, up to this one. Until it has them again it counts for no more
    /// than it has.
    case lostEntries(MemberID, through: Index)
    case regainedEntries(MemberID, through: Index)
    /// This member is that follower.
    case toldOfLoss(through: Index)
    /// This member has lost entries, and waits for a leader that holds them.
    case awaitsHolder(through: Index)
    case readRoundStarted(UInt64, readIndex: Index)
    case readRoundConfirmed(UInt64, readIndex: Index)
    case configurationAdopted(index: Index)
    case configurationRolledBack(to: Index)
    /// A newcomer has all that the leader had when this round began (4.2.1).
    case caughtUp(MemberID, round: Int)
    /// The leader makes a newcomer a voter.
    case promoting(MemberID)
    /// A configuration without this member is committed: it campaigns no more.
    case removed(at: Index)
    /// A removed member was told, or cannot be reached.
    case tookLeave(of: MemberID)
    /// The log begins behind this entry now.
    case compacted(through: Index)
    case sendingSnapshot(to: MemberID, index: Index)
    /// Fast writers wait for a member that is catching up from a snapshot.
    case pacingWrites(for: MemberID)
    case tooSlowToCatchUp(MemberID)
    /// A snapshot from another member has taken the place of what was applied here.
    case installed(index: Index, term: Term)
    case transferStarted(to: MemberID)
    case timeoutNowSent(to: MemberID)
    case transferEnded(TransferOutcome)
    /// An entry of another member's that was not let into the log, nor any behind it.
    case entryRefused(index: Index, from: MemberID, EntryObjection)
    /// The cluster's feature level has risen.
    case featureLevelRaised(FeatureLevel)
    /// A message that was not obeyed.
    case ignored(from: MemberID, kind: MessageKind, IgnoreReason)
}

public enum VoteRefusal: String, Sendable, Equatable {
    case staleTerm = "its term is over"
    case alreadyVoted = "voted for another"
    case logBehind = "its log is behind"
    case hasLeader = "heard from a leader"
    case electionUnderWay = "an election is under way"
}

public enum StepDownReason: String, Sendable, Equatable {
    case higherTerm = "a higher term"
    case noQuorum = "no word from a quorum"
    case removed = "no longer a voter"
    case diskHangs = "its disk does not finish"
    case othersFull = "the others have no room for its log"
}

public enum IgnoreReason: String, Sendable, Equatable {
    case wrongCluster = "of another cluster"
    case wrongGroup = "of another group"
    case notForMe = "for another member"
    case fromMyself = "from myself"
    case staleTerm = "of an earlier term"
    case notAMember = "from no member"
    case malformed = "malformed"
    case notExpected = "not waited for"
    case hasLeader = "a leader was heard"
    case secondLeader = "from a second leader of the term"
    case contradictsCommitted = "it would replace entries that are committed here: these logs are not of one cluster any more"
}

public enum MessageKind: String, Sendable, Equatable {
    case requestVote = "RequestVote"
    case requestVoteReply = "RequestVoteReply"
    case appendEntries = "AppendEntries"
    case appendEntriesReply = "AppendEntriesReply"
    case readIndex = "ReadIndex"
    case readIndexReply = "ReadIndexReply"
    case timeoutNow = "TimeoutNow"

    init(_ body: Message.Body) {
        switch body {
        case .requestVote: self = .requestVote
        case .requestVoteReply: self = .requestVoteReply
        case .appendEntries: self = .appendEntries
        case .appendEntriesReply: self = .appendEntriesReply
        case .readIndex: self = .readIndex
        case .readIndexReply: self = .readIndexReply
        case .timeoutNow: self = .timeoutNow
        }
    }
}
