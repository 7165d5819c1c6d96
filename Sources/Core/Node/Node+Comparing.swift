import Base
import Consensus
import LogFormat
import Replica

/// When a member next compares itself with the other voters.
struct Comparing {
    var at = Instant.never
    /// Doubles while too few others have a snapshot at the same index.
    var pause = Interval.zero
    /// The member's own newest digest, and the others'.
    var digest: StoreDigest?
    var others: [(member: MemberID, digest: StoreDigest)] = []
    /// The last term whose leader was asked.
    var term: Term = 0
    /// The last stranger that was asked, and from when on another one may be.
    var stranger: MemberID?
    var strangerAt = Instant.zero
}

// Checksums cannot tell that a disk was put back, or that memory has changed: only a comparison with other members can. A member
// stops for the answers to its own questions alone, never for a message that anybody could have sent.
extension Node {
    mutating func compare(into effects: inout NodeEffects) {
        if replica.digest != comparing.digest {
            (comparing.digest, comparing.pause) = (replica.digest, limits.comparisonPause)
            comparing.at = min(comparing.at, now + comparing.pause)
        }
        if effects.group.isContradicted { comparing.at = min(comparing.at, now + limits.greetingPause) }
        if replica.damagedIndex != nil {
            comparing.pause = .zero
            comparing.at = min(comparing.at, now + limits.greetingPause)
        }
        // A new leader's snapshot would replace committed entries unseen: it waits for the leader's answer.
        if comparing.term != replica.term, let leader = replica.leader {
            comparing.term = replica.term
            if let address = peer(leader)?.address {
                replica.installsFrom = now + limits.repairPatience
                survey(leader, at: address, into: &effects)
            }
        }
        guard now >= comparing.at else { return }
        comparing.pause = comparing.pause + comparing.pause
        comparing.at = comparing.pause == .zero ? .never : now + comparing.pause
        comparing.others = []
        for voter in replica.configuration.members where voter.isVoter && voter.id != identity.member {
            survey(voter.id, at: voter.endpoint, into: &effects)
        }
    }

    private func survey(_ member: MemberID, at address: String, into effects: inout NodeEffects) {
        let placed = PlacedConfiguration(index: replica.configurationIndex, configuration: replica.configuration)
        effects.orders.append(.survey(member, address: route(to: address), placed))
    }

    /// A founder whose directory is from when it was the only voter leads at once, and knows nobody to compare itself with. So it asks
    /// a caller who names it in a later configuration, and whose committed log contradicts its own.
    mutating func greeted(by hello: Hello, into effects: inout NodeEffects) {
        guard replica.configuration.voters == [identity.member], hello.cluster == identity.cluster, now >= comparing.strangerAt,
            hello.configuration?.configuration[identity.member] != nil, hello.configuration?.index ?? 0 > replica.configurationIndex,
            replica.succession.entries(contradictedBy: hello.succession) != nil
        else { return }
        (comparing.stranger, comparing.strangerAt) = (hello.from, now + limits.greetingPause)
        survey(hello.from, at: hello.endpoint(at: hello.address), into: &effects)
    }

    /// Of two sides of a fork, the one without a quorum stops.
    mutating func note(_ member: MemberID, contradicts entries: ClosedRange<Index>?, into effects: inout NodeEffects) {
        update(member) { $0.isForked = entries != nil }
        guard let entries else { return }
        let configuration = replica.configuration
        let opponents = peers.count { $0.isForked && configuration[$0.id]?.isVoter == true }
        guard member == replica.leader || member == comparing.stranger || opponents >= configuration.quorum else { return }
        effects.group.failure = .forked(entries)
    }

    mutating func surveyed(_ member: MemberID, _ holdings: Holdings, into effects: inout NodeEffects) {
        note(member, contradicts: replica.entries(replacedBy: holdings), into: &effects)
        if member == replica.leader { replica.installsFrom = .zero }
        // A delta that another member has applied is sound, so the fault is here.
        if let index = replica.damagedIndex, holdings.applied >= index {
            effects.group.failure = effects.group.failure ?? .diverged(at: index)
        }
        guard let own = comparing.digest, let theirs = holdings.digest, theirs.index == own.index else { return }
        comparing.others = comparing.others.filter { $0.member != member } + [(member, theirs)]
        let agreeing = comparing.others.count { $0.digest == theirs }
        if theirs == own {
            if agreeing + 1 >= replica.configuration.quorum { (comparing.at, comparing.pause) = (.never, .zero) }
        } else if agreeing >= replica.configuration.quorum {
            effects.group.failure = effects.group.failure ?? .diverged(at: own.index)
        } else {
            effects.notes.append(.differs(member, at: own.index))
        }
    }
}
