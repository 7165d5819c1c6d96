@_spi(Sabotage) import Base

/// Linearizable reads without log entries (6.4): ReadIndex, on the leader and through it on followers. All reads that
/// wait share one round; no lease, no clock (that is Raft+Lease).
extension Raft {
    mutating func take(_ tokens: [ReadToken], into effects: inout Effects) {
        for token in tokens {
            if reads.count >= parameters.maxWaitingReads {
                effects.reads.append(ReadAnswer(token: token, outcome: .overloaded))
            } else {
                reads.gather(ReadQueue.Waiting(token: token.rawValue, follower: nil), now: now)
            }
        }
    }

    /// Whether this term has had no commit for `stallPatience`. No read is confirmed before the first.
    public var isFirstCommitOverdue: Bool {
        commitIndex == knownCommit && log.term(at: commitIndex) != term && now - termEnteredAt >= parameters.stallPatience
    }

    // MARK: Leader

    /// "If the leader has not yet marked an entry from its current term committed, it waits until it has done so";
    /// then "the leader saves its current commit index in a local variable readIndex" and "issues a new round of
    /// heartbeats and waits for their acknowledgments from a majority of the cluster" (6.4).
    mutating func startReadRound(isBusy: Bool, into effects: inout Effects) {
        guard !reads.gathering.isEmpty, reads.round == nil,
            commitIndex >= leading.termStart || sabotage == .readBeforeNoop
        else { return }
        leading.round += 1
        reads.startRound(leading.round, index: commitIndex, now: now)
        effects.noteRoutine(.readRoundStarted(leading.round, readIndex: commitIndex))
        // A quorum is enough, so a busy leader first asks only the voters that confirmed the last round
        // (docs/internals/decisions/consensus.md).
        let quick = peers.count { $0.isQuick && electorate.includes($0.id) }
        if isBusy, quick + (electorate.includesSelf ? 1 : 0) >= electorate.quorum {
            for place in peers.indices where peers[place].isQuick { peers[place].owesHeartbeat = true }
            leading.askAllAt = now + parameters.quickPatience
        } else {
            askAllVoters()
        }
        // A cluster of one has nobody to ask.
        confirmReads(into: &effects)
    }

    /// Sends the current round to each voter that has not answered it.
    mutating func askAllVoters() {
        leading.askAllAt = .never
        for place in peers.indices where electorate.includes(peers[place].id) && peers[place].round < leading.round {
            peers[place].owesHeartbeat = true
        }
    }

    /// Answers the batch once a quorum answered its round or a later one: nobody else led when they were asked.
    mutating func confirmReads(into effects: inout Effects) {
        guard role == .leader, let round = reads.round else { return }
        let isConfirmed = hasQuorum(for: round.number)
        guard isConfirmed || sabotage == .readWithoutRound else { return }
        effects.noteRoutine(.readRoundConfirmed(round.number, readIndex: round.index))
        leading.askAllAt = .never
        for place in peers.indices { peers[place].isQuick = peers[place].round >= round.number && electorate.includes(peers[place].id) }
        if isConfirmed { extendLease(by: round.number, from: round.start) }
        for waiting in reads.finish() { answer(waiting, .ready(round.index), into: &effects) }
    }

    /// Whether a quorum has answered this round or a later one. `silent`: with the promise to vote for nobody else.
    func hasQuorum(for round: UInt64, silent: Bool = false) -> Bool {
        let others = peers.indices.count {
            (silent ? peers[$0].silentRound : peers[$0].round) >= round && electorate.includes(peers[$0].id)
        }
        return others + (electorate.includesSelf ? 1 : 0) >= electorate.quorum
    }

    private func answer(_ waiting: ReadQueue.Waiting, _ outcome: ReadOutcome, into effects: inout Effects) {
        guard let follower = waiting.follower else {
            effects.reads.append(ReadAnswer(token: ReadToken(waiting.token), outcome: outcome))
            return
        }
        var index: Index?
        if case .ready(let confirmed) = outcome { index = confirmed }
        send(
            .readIndexReply(ReadIndexReply(requestID: waiting.token, readIndex: index)), to: follower,
            into: &effects)
    }

    /// A follower asks on behalf of all its reads.
    mutating func receive(_ request: ReadIndex, of message: Message, into effects: inout Effects) {
        guard configuration[message.from] != nil else {
            ignore(message, .notAMember, into: &effects)
            return
        }
        guard role == .leader else {
            send(
                .readIndexReply(ReadIndexReply(requestID: request.requestID, readIndex: nil)), to: message.from,
                into: &effects)
            return
        }
        reads.gatherOnly(ReadQueue.Waiting(token: request.requestID, follower: message.from), now: now)
    }

    /// Answers all that wait without an index: leadership ended before it could be confirmed, or patience did.
    mutating func failReads(_ outcome: ReadOutcome, into effects: inout Effects) {
        for waiting in reads.giveUp() { answer(waiting, outcome, into: &effects) }
    }

    // MARK: Follower

    /// One ReadIndex at a time for all that wait. It is repeated under the same id: on a long link the answer to the first
    /// one comes after the repeat, and must still count.
    mutating func askForReadIndex(into effects: inout Effects) {
        guard let leader, leader != id else { return reads.askAgain() }
        guard reads.request.map({ now >= $0.retryAt }) ?? !reads.gathering.isEmpty else { return }
        let request = reads.startRequest(
            retryAt: now + parameters.readRetryInterval, reusesNumber: sabotage == .readNumberReused)
        send(.readIndex(ReadIndex(requestID: request)), to: leader, into: &effects)
    }

    /// A leader that refuses (no index) is asked again later, or its successor is. One that answers tells us at the
    /// same time what is committed, so that the reads need not wait for its next AppendEntries to say it.
    mutating func receive(_ reply: ReadIndexReply, of message: Message, into effects: inout Effects) {
        guard role == .follower, let request = reads.request, request.id == reply.requestID else {
            ignore(message, .notExpected, into: &effects)
            return
        }
        guard let index = reply.readIndex else { return }
        advanceCommit(toward: index, into: &effects)
        for waiting in reads.finish() { answer(waiting, .ready(index), into: &effects) }
    }

    /// Reads that no leader answered in time.
    mutating func expireReads(into effects: inout Effects) {
        guard now >= reads.expiry(patience: parameters.readPatience) else { return }
        failReads(.noLeader, into: &effects)
    }
}
