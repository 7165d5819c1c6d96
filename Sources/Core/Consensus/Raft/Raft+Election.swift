@_spi(Sabotage) import Base

/// Leader election (3.4), the restriction on it (3.6.1), pre-vote (9.6) and what keeps a leader from being disrupted
/// (4.2.3).
extension Raft {
    // MARK: Time

    /// "Raft uses randomized election timeouts" (3.4): drawn anew each time the timer starts.
    mutating func resetElectionTimer() {
        electionDeadline = now + draw(from: parameters.electionTimeout)
        mayOversleep = true
    }

    /// If a leader exists after all, an early pre-vote does not disturb it (9.6).
    mutating func startElectionTimer() {
        let (first, usual) = (parameters.firstElectionTimeout, parameters.electionTimeout)
        electionDeadline = now + draw(from: term == 0 && first.lowerBound < usual.lowerBound ? first : usual)
        mayOversleep = true
    }

    /// A campaign came to nothing, or may. To ask for pre-votes again changes nothing (9.6), so that follows soon; each pause is
    /// twice the one before, up to an election timeout.
    private mutating func pauseBeforeNextCampaign() {
        let longest = parameters.electionTimeout
        let doubled = parameters.campaignPause.nanoseconds << UInt64(min(vainCampaigns, 16))
        let least = min(Interval(nanoseconds: doubled), longest.lowerBound)
        electionDeadline = now + draw(from: least...min(least + least, longest.upperBound))
        vainCampaigns += 1
    }

    private mutating func draw(from range: ClosedRange<Interval>) -> Interval {
        let spread = range.upperBound.nanoseconds - range.lowerBound.nanoseconds
        return range.lowerBound + Interval(nanoseconds: spread == 0 ? 0 : generator.next(below: spread + 1))
    }

    /// When this member campaigns if it hears nothing. Not while its disk writes a term or a vote: on a slow disk that takes
    /// longer than an election timeout, and the next campaign would end an election that only needs time.
    var campaignDeadline: Instant {
        mayCampaign && (isTermDurable || sabotage == .campaignsDoNotWait) ? electionDeadline : .never
    }

    /// When this member acts on its leader's silence. A learner cannot campaign, nor can a voter whose disk still writes its term: they
    /// only forget the leader, so that their clients move on. They wait two timeouts longer, as learners often stand behind slow links.
    var silenceDeadline: Instant {
        guard campaignDeadline == .never, leader != nil else { return campaignDeadline }
        return electionDeadline + parameters.electionTimeout.upperBound + parameters.electionTimeout.upperBound
    }

    /// The stream by which `member` sent entries has ended. If that is the leader, its process has most likely died: the kernel
    /// closes its connections at once, so that nobody need wait for an election timeout. Should it live, those who still hear it
    /// refuse their pre-votes.
    mutating func hungUp(_ member: MemberID, into effects: inout Effects) {
        guard role != .leader, following.heard == member else { return }
        following.trustedUntil = .zero
        guard leader == member else { return }
        effects.note(.leaderHungUp(member))
        // Nobody will tell it who leads now, and it campaigns no more.
        if isRemoved { return becomeFollower(term: term, leader: nil, into: &effects) }
        // The others notice at the same time: a little chance keeps them from parting the votes (3.4).
        let pause = draw(from: .zero...parameters.campaignPause)
        electionDeadline = min(electionDeadline, max(now, promisedUntil) + pause)
        mayOversleep = false
    }

    mutating func fireTimers(into effects: inout Effects) {
        expireReads(into: &effects)
        switch role {
        case .leader:
            checkQuorum(into: &effects)
            expireTransfer(into: &effects)
            if role == .leader { checkDisk(into: &effects) }
            if role == .leader { yieldToFullDisks(into: &effects) }
        case .follower, .preCandidate, .candidate:
            guard now >= silenceDeadline else { return }
            guard now >= campaignDeadline else { return becomeFollower(term: term, leader: nil, into: &effects) }
            if leader != nil, overslept(electionDeadline, into: &effects) {
                electionDeadline = now + parameters.heartbeatInterval
                return
            }
            guard !hasLostEntries else { return awaitHolder(into: &effects) }
            if vainCampaigns == 0, now - following.lastContact >= parameters.electionTimeout.lowerBound {
                effects.note(.electionTimedOut)
            }
            preCampaign(into: &effects)
        }
    }

    /// Whether its election timer counts.
    var mayCampaign: Bool { electorate.mayCampaign && !isRemoved || sabotage == .removedCampaigns }

    /// A step that comes more than a heartbeat after its deadline shows that this process slept; what the others
    /// said meanwhile may still be in its buffers. One more heartbeat's time is granted, once until the next word.
    mutating func overslept(_ deadline: Instant, into effects: inout Effects) -> Bool {
        guard mayOversleep, now - deadline > parameters.heartbeatInterval else { return false }
        mayOversleep = false
        effects.note(.sleptThroughDeadline)
        return true
    }

    /// "A leader steps down if an election timeout elapses without a successful round of heartbeats to a majority of
    /// its cluster" (6.2).
    private mutating func checkQuorum(into effects: inout Effects) {
        guard now >= leading.quorumDeadline, !peers.isEmpty else { return }
        var contacts: [Instant] = []
        for voter in electorate.voters {
            contacts.append(voter == id ? now : peer(voter).map { peers[$0].lastContact } ?? .zero)
        }
        let heard = Quorum.reached(by: electorate.quorum, of: &contacts) ?? .zero
        let deadline = heard + parameters.electionTimeout.upperBound
        if deadline > now {
            leading.quorumDeadline = deadline
            mayOversleep = true
        } else if overslept(leading.quorumDeadline, into: &effects) {
            leading.quorumDeadline = now + parameters.heartbeatInterval
        } else {
            stepDown(.noQuorum, into: &effects)
        }
    }

    // MARK: Campaigns

    /// Asks first whether it would be elected; until a quorum says so, its term stays (9.6).
    mutating func preCampaign(into effects: inout Effects) {
        if sabotage == .noPreVote { return campaign(transfer: false, into: &effects) }
        role = .preCandidate
        leader = nil
        awaitsElection = false
        preVotes = Ballot()
        pauseBeforeNextCampaign()
        effects.note(.preCampaign(term: term.next))
        // Its own answer changes nothing, so it need not be durable.
        preVotes.count(id, granted: true)
        if preVotes.outcome(in: electorate) == true { return campaignWhenFree(into: &effects) }
        let request = RequestVote(lastLogIndex: log.lastIndex, lastLogTerm: log.lastTerm, preVote: true)
        for voter in electorate.voters where voter != id {
            send(.requestVote(request), to: voter, term: term.next, into: &effects)
        }
    }

    /// A candidate votes for itself, and so must owe its silence to nobody. A timer that ran out on purpose, or the restart
    /// of an only voter, may bring it here too early: then it asks again when it is free.
    private mutating func campaignWhenFree(into effects: inout Effects) {
        guard now < promisedUntil else { return campaign(transfer: false, into: &effects) }
        role = .follower
        electionDeadline = promisedUntil
    }

    /// "Increments its current term and transitions to candidate state. It then votes for itself and issues
    /// RequestVote RPCs" (3.4), when its term and vote are durable.
    mutating func campaign(transfer: Bool, into effects: inout Effects) {
        setTerm(term.next)
        hardState.votedFor = id
        role = .candidate
        leader = nil
        mayWin = true
        awaitsElection = true
        resetElectionTimer()
        effects.note(.campaign(term: term, transfer: transfer))
        let request = RequestVote(
            lastLogIndex: log.lastIndex, lastLogTerm: log.lastTerm, preVote: false, disruptLeader: transfer)
        for voter in electorate.voters where voter != id {
            sendAfterWrite(.requestVote(request), to: voter, unless: .campaignNotDurable, into: &effects)
        }
    }

    /// A term or a vote became durable.
    mutating func hardStateBecameDurable(into effects: inout Effects) {
        // From now on others can answer: the timer starts here (`campaignDeadline`).
        if leader == nil, role != .leader, sabotage != .campaignsDoNotWait { resetElectionTimer() }
        guard role == .candidate else { return }
        // A candidate's vote for itself counts like any other: when it is durable.
        votes.count(id, granted: true)
        concludeElection(into: &effects)
    }

    private mutating func concludePreVote(into effects: inout Effects) {
        switch preVotes.outcome(in: electorate) {
        case true: campaignWhenFree(into: &effects)
        // It cannot win now: it waits as a follower until it asks again.
        case false: role = .follower
        case nil: break
        }
    }

    private mutating func concludeElection(into effects: inout Effects) {
        let missing = sabotage == .electMinusOne ? 1 : 0
        switch votes.outcome(in: electorate, missing: missing) {
        case true: becomeLeader(into: &effects)
        case false where role == .candidate:
            role = .follower
            awaitsElection = false
        default: break
        }
    }

    // MARK: Votes

    mutating func receive(_ request: RequestVote, of message: Message, into effects: inout Effects) {
        let refusal: VoteRefusal?
        if request.preVote {
            if sabotage == .preVoteRaisesTerm, message.term > term {
                becomeFollower(term: message.term, leader: nil, into: &effects)
            }
            refusal = preVoteRefusal(request, of: message.from, term: message.term)
        } else {
            if message.term > term {
                // "If a server receives a RequestVote request within the minimum election timeout of hearing from a
                // current leader, it does not update its term or grant its vote" (4.2.3).
                guard request.disruptLeader || !hasHeardFromLeader else {
                    ignore(message, .hasLeader, into: &effects)
                    return
                }
                becomeFollower(term: message.term, leader: nil, into: &effects)
            }
            refusal = voteRefusal(request, of: message)
        }
        let reply = Message.Body.requestVoteReply(
            RequestVoteReply(voteGranted: refusal == nil, preVote: request.preVote))
        if let refusal {
            effects.note(
                .voteRefused(to: message.from, term: message.term, preVote: request.preVote, refusal))
            send(reply, to: message.from, into: &effects)
            return
        }
        effects.note(.voteGranted(to: message.from, term: message.term, preVote: request.preVote))
        if request.preVote {
            // Changes neither term nor vote nor timer: it is an opinion.
            if sabotage == .preVoteTakesVote { (hardState.votedFor, hardStateChanged) = (message.from, true) }
            send(reply, to: message.from, term: message.term, into: &effects)
            if role == .preCandidate, electorate.hasPriorities { withdraw(for: message.from) }
        } else {
            if hardState.votedFor == nil {
                hardState.votedFor = message.from
                hardStateChanged = true
            }
            awaitsElection = true
            resetElectionTimer()
            sendAfterWrite(reply, to: message.from, unless: .voteNotDurable, into: &effects)
        }
    }

    private func preVoteRefusal(_ request: RequestVote, of candidate: MemberID, term asked: Term) -> VoteRefusal? {
        if asked <= term { return .staleTerm }
        if hasHeardFromLeader { return .hasLeader }
        if isElecting(besides: candidate) { return .electionUnderWay }
        if sabotage == .learnerRefusesVotes, !electorate.includesSelf { return .alreadyVoted }
        return isUpToDate(request) ? nil : .logBehind
    }

    /// Whether this member's vote may still elect somebody in this term, whom a campaign of `candidate` in the next one would
    /// depose. It asks after a vote that it was given only when that one is lost.
    private func isElecting(besides candidate: MemberID) -> Bool {
        guard awaitsElection, sabotage != .campaignsDoNotWait else { return false }
        return !isTermDurable || hardState.votedFor != candidate && now < electionDeadline
    }

    /// "Each server will vote for at most one candidate in a given term, on a first-come-first-served basis" (3.4).
    /// The sender need not be in our configuration, nor we voters in it: it may be older than the sender's (4.1).
    private func voteRefusal(_ request: RequestVote, of message: Message) -> VoteRefusal? {
        if message.term < term { return .staleTerm }
        if let other = hardState.votedFor, other != message.from, sabotage != .voteTwice { return .alreadyVoted }
        if leader != nil { return .hasLeader }
        // In this term without its candidate's having asked, by some other message. A vote that was given may be repeated.
        if hardState.votedFor == nil, hasHeardFromLeader, !request.disruptLeader { return .hasLeader }
        if sabotage == .learnerRefusesVotes, !electorate.includesSelf { return .alreadyVoted }
        return isUpToDate(request) ? nil : .logBehind
    }

    /// The restriction of 3.6.1: a vote only for a log at least as up-to-date as one's own.
    private func isUpToDate(_ request: RequestVote) -> Bool {
        if sabotage == .voteForShorterLog { return true }
        if sabotage == .voteByLength { return request.lastLogIndex >= log.lastIndex }
        let own = max(LogPosition(index: log.lastIndex, term: log.lastTerm), hardState.lostThrough)
        return LogPosition(index: request.lastLogIndex, term: request.lastLogTerm) >= own
    }

    /// Whether a leader may be there that must not be disturbed (4.2.3), or was promised silence (6.4.1). Not only one that is
    /// still known: a restart or a higher term makes one forget the leader.
    private var hasHeardFromLeader: Bool {
        (role == .leader || now < max(promisedUntil, following.trustedUntil)) && sabotage != .leaderNotProtected
    }

    mutating func receive(_ reply: RequestVoteReply, of message: Message, into effects: inout Effects) {
        guard configuration[message.from] != nil else {
            ignore(message, .notAMember, into: &effects)
            return
        }
        if reply.voteGranted && reply.preVote {
            // Speaks of the term that was asked about, which nobody has entered yet; every other answer speaks of
            // the voter's own term. It is never taken for a vote.
            if sabotage == .preVotesCounted, role == .candidate, message.term == term {
                return count(reply, of: message, into: &effects)
            }
        } else if message.term > term {
            becomeFollower(term: message.term, leader: nil, into: &effects)
            return
        }
        let counts =
            reply.preVote
            ? role == .preCandidate && (!reply.voteGranted || message.term == term.next)
            : mayWin && message.term == term && (role == .candidate || sabotage != .campaignsDoNotWait)
        guard counts else {
            ignore(message, .notExpected, into: &effects)
            return
        }
        count(reply, of: message, into: &effects)
    }

    private mutating func count(_ reply: RequestVoteReply, of message: Message, into effects: inout Effects) {
        effects.note(.voteReceived(from: message.from, granted: reply.voteGranted, preVote: reply.preVote))
        if reply.preVote, role == .preCandidate {
            preVotes.count(message.from, granted: reply.voteGranted)
            concludePreVote(into: &effects)
        } else {
            votes.count(message.from, granted: reply.voteGranted)
            // The votes are parted, perhaps: whoever was to decide it may be the leader that died.
            if !reply.voteGranted, role == .candidate { pauseBeforeNextCampaign() }
            concludeElection(into: &effects)
        }
    }

    // MARK: Changes of role

    /// Figure 3.1: a term is entered without a vote.
    private mutating func setTerm(_ new: Term) {
        precondition(new > term, "terms only rise")
        hardState = HardState(term: new, lostThrough: unmendedLoss)
        termEnteredAt = now
        hardStateChanged = true
        votes = Ballot()
        mayWin = false
        awaitsElection = false
        following.startTerm(committed: commitIndex)
    }

    mutating func becomeFollower(term new: Term, leader found: MemberID?, into effects: inout Effects) {
        if new > term {
            if role == .leader { stepDown(.higherTerm, into: &effects) }
            setTerm(new)
        } else if role == .follower, leader == found {
            return
        }
        if role != .follower { resetElectionTimer() }
        role = .follower
        if leader != found {
            leader = found
            reads.askAgain()
            if let found, electorate.hasPriorities { noteTenure(of: found) }
        }
        effects.note(.becameFollower(term: term, leader: found))
    }

    /// Leaves leadership. The term stays until a higher one is heard of.
    mutating func stepDown(_ reason: StepDownReason, into effects: inout Effects) {
        effects.note(.steppedDown(term: term, reason))
        failReads(.lostLeadership, into: &effects)
        if leading.transfer != nil { endTransfer(reason == .higherTerm ? .done : .timedOut, into: &effects) }
        role = .follower
        leader = nil
        // Until now it has heard from a leader all the time: itself.
        following.lastContact = now
        peers.clear()
        leading = Leading()
        resetElectionTimer()
    }

    /// "Once a candidate wins an election, it becomes leader. It then sends heartbeat messages to all" (3.4), and
    /// commits a no-op to learn what is committed (6.4).
    private mutating func becomeLeader(into effects: inout Effects) {
        role = .leader
        leader = id
        mayWin = false
        awaitsElection = false
        vainCampaigns = 0
        mayOversleep = true
        leading = Leading()
        leading.termStart = log.lastIndex.next
        leading.heartbeatDeadline = now
        leading.quorumDeadline = now + parameters.electionTimeout.upperBound
        leading.priorityDeadline = now + parameters.priorityInterval
        leading.priorityPause = parameters.priorityInterval
        if following.chosenFor == term { leading.chosenUntil = now + parameters.chosenTenure }
        effects.note(.becameLeader(term: term))
        adjustPeers()
        if sabotage != .noNoop {
            append(
                Entry(
                    term: term, index: log.lastIndex.next, kind: .noOperation, timeMs: entryTime(), sequence: parameters.nonce,
                    data: Bytes()))
            effects.noteRoutine(.appended(first: log.lastIndex, last: log.lastIndex))
        }
        reads.askAgain()
    }
}
