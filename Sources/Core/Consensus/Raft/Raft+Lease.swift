@_spi(Sabotage) import Base

/// Reads by a lease (6.4.1): no messages at all, at the price of an assumption about clocks.
///
/// "Once the leader's heartbeats were acknowledged by a majority of the cluster, the leader would extend its lease to
/// start + election timeout / clock drift bound, since the followers shouldn't time out before then." Here nobody counts on
/// another's timers, which may be set otherwise there: while clients read by lease, each message of the leader asks for silence
/// of a length that it names (`AppendEntries.silence`). Whoever hears it votes for nobody for that long, whatever else it hears
/// or forgets (`promisedUntil`), and says so in its answer. So nobody else can be elected before the round's start plus that
/// time, as far as clocks run alike. Only a TimeoutNow ends the promise, and with it the leader's leases of that term.
///
/// We assume: while one member's clock tells a lease's length, no other's tells more than `Parameters.maxClockDrift` of it more
/// or less; the clock goes on while a process is stopped, and does not leap. A read by lease is as good as that; a linearizable
/// one does not look at a clock.
extension Raft {
    /// The index that a read by lease may use at once at `instant`; nil when it needs a round.
    public func leaseReadIndex(at instant: Instant) -> Index? {
        holdsLease(at: instant) && commitIndex >= leading.termStart ? commitIndex : nil
    }

    /// Whether nobody else can be elected at `instant`, as far as clocks can be trusted.
    package func holdsLease(at instant: Instant) -> Bool { role == .leader && instant < leading.leaseUntil }

    /// Somebody reads by lease: from the next round on all messages ask for silence.
    mutating func wantLease() {
        leading.leaseWantedUntil = now + parameters.leaseDemand
        if leading.silentSince == nil, !leading.toldToCampaign { leading.silentSince = leading.round + 1 }
    }

    /// What the leader's messages ask for (`AppendEntries.silence`). Where nobody reads by lease they ask for none, so that the
    /// next leader need not wait when this one dies.
    var silenceAsked: Interval {
        leading.silentSince == nil || sabotage == .leaseUnasked ? .zero : parameters.silence
    }

    /// A round with the heartbeats, as long as somebody reads by lease: so that the next one begins before the last
    /// lease ends.
    mutating func startLeaseRound() {
        guard now < leading.leaseWantedUntil, !leading.toldToCampaign else {
            // Whoever comes in while the last lease runs owes silence like the others.
            if now >= leading.leaseUntil { leading.silentSince = nil }
            return
        }
        // One that is on its way is waited for as long as its answers are worth anything.
        if let round = leading.leaseRound, now < round.start + parameters.leaseDuration { return }
        leading.round += 1
        leading.leaseRound = (leading.round, now)
        confirmLease()
    }

    mutating func confirmLease() {
        guard let round = leading.leaseRound, extendLease(by: round.number, from: round.start) else { return }
        leading.leaseRound = nil
    }

    /// Takes what the answers to a round are worth; false when a quorum has not yet answered it and promised silence.
    @discardableResult
    mutating func extendLease(by round: UInt64, from start: Instant) -> Bool {
        // One that was told to campaign may be elected while the lease runs: from then on there is none in this term.
        guard now < leading.leaseWantedUntil, !leading.toldToCampaign, isSilent(since: round) else { return false }
        let start = sabotage == .leaseOnArrival ? now : start
        leading.leaseUntil = max(leading.leaseUntil, start + parameters.leaseDuration)
        return true
    }

    private func isSilent(since round: UInt64) -> Bool {
        if sabotage == .leaseUnasked { return hasQuorum(for: round) }
        guard let first = leading.silentSince, round >= first else { return false }
        return hasQuorum(for: round, silent: true)
    }

    /// Before TimeoutNow leaves: its receiver may disrupt this leader at any time from now on (3.10).
    mutating func renounceLease() {
        if sabotage == .leaseOutlivesTransfer { return }
        leading.toldToCampaign = true
        leading.leaseUntil = .zero
        leading.leaseRound = nil
        leading.silentSince = nil
    }

    // MARK: Those who answer

    /// This member has heard the leader of its term, and keeps the silence that it asks for.
    mutating func promiseSilence(asked: Interval) {
        following.silence = min(asked, parameters.longestSilence)
        let silence = sabotage == .ownSilence ? parameters.electionTimeout.lowerBound : following.silence
        promisedUntil = max(promisedUntil, now + silence)
    }

    /// Until when a member that starts owes its silence to a leader that it may have heard before. One that was always
    /// alone has heard none.
    static func promise(of restored: borrowing RestoredState, _ parameters: Parameters) -> Instant {
        let newest = restored.configurations[restored.configurations.count - 1]
        let wasAlwaysAlone = newest.index == 0 && newest.configuration.members.map(\.id) == [restored.identity]
        guard restored.hardState.term > 0, !wasAlwaysAlone, parameters.sabotage != .promiseForgotten else {
            return restored.now
        }
        return restored.now + max(parameters.longestSilence, parameters.electionTimeout.lowerBound)
    }
}
