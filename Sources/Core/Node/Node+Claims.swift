@_spi(Sabotage) import Base
import Consensus
import LogFormat
import Replica

/// A member's attempt to take the place that is reserved for it.
struct Claim {
    /// The endpoints that the operator named.
    let contacts: [String]
    /// False beside an `Enrolment`, which needs no reservation.
    let isRequired: Bool
    /// When it first reports what holds it up.
    let patientUntil: Instant
    /// The newest configuration that a contact has told of.
    var known: PlacedConfiguration?
    var asking: [String] = []
    var complaint = ""
    var deadline = Instant.zero
}

// The claimant greets every member until a committed configuration has it. The leader calls back at the reserved address, and gives the
// reservation to the disk that answers there. Nothing of this is on the claimant's disk, so after a crash it simply starts over.
extension Node {
    /// Does nothing for a member that has its place.
    public mutating func claimReservation(through contacts: [String]) {
        guard !isCommittedMember else { return }
        claim = Claim(contacts: contacts, isRequired: enrolment == nil, patientUntil: now + limits.callPatience)
    }

    /// `--bootstrap auto`. This member greets the others until it follows a leader, because its data may be that of a removed member.
    /// The leader publishes a new address that the list gives it, so it does not ask for that.
    public mutating func keepPlaceAutomatically(among listed: [Founder]) {
        isAutomatic = true
        if limits.sabotage != .movesNotPublished { relocation.listed = listed }
        if listed.contains(where: { $0.name == identity.name && $0.address == address }) { enrolment = nil }
        let contacts = listed.filter { $0.name != identity.name }.flatMap(\.endpoints)
        claim = Claim(contacts: contacts, isRequired: true, patientUntil: now + limits.callPatience)
    }

    /// Why this member is not in its cluster yet, as it has last logged.
    public var whyNotEnrolled: String? {
        guard replica.configuration[identity.member] == nil else { return nil }
        return [enrolment?.complaint, claim?.complaint].compactMap(\.self).first { !$0.isEmpty }
    }

    /// With `--bootstrap auto`: it has followed a leader as a committed member, however briefly.
    public var hasHadPlace: Bool { isAutomatic && claim == nil }

    private var isClaimOver: Bool {
        guard isAutomatic else { return replica.isRemoved || isCommittedMember }
        return isCommittedMember && !replica.isRemoved && replica.leader != nil && !replica.isWarmingUp
    }

    private var isCommittedMember: Bool {
        replica.configuration[identity.member] != nil && replica.configurationIndex <= replica.logEnds.committed
    }

    mutating func pursueClaim(into effects: inout NodeEffects) {
        if isAutomatic, claim != nil, isClaimOver { claim = nil }
        guard var current = claim, current.deadline <= now else { return }
        guard !isClaimOver else { return claim = nil }
        current.deadline = now + limits.enrolmentPause
        let members = (current.known?.configuration ?? replica.configuration).members.filter { $0.id != identity.member }
        for endpoint in current.contacts + members.map(\.endpoint) where !current.asking.contains(endpoint) {
            current.asking.append(endpoint)
            effects.orders.append(.introduce(introductions.add(.ownClaim(endpoint: endpoint)), name: nil, address: endpoint, hello(to: 0)))
        }
        if current.isRequired, now >= current.patientUntil, let complaint = obstacle(to: current), complaint != current.complaint {
            current.complaint = complaint
            effects.notes.append(.notEnrolled(complaint))
        }
        claim = current
    }

    private func obstacle(to claim: Claim) -> String? {
        guard !replica.isRemoved, replica.configuration[identity.member] == nil else { return nil }
        guard let known = claim.known?.configuration else {
            // A member that has joined by a name has no contacts, and may hear its leader long before it has a configuration.
            return claim.contacts.isEmpty && replica.leader != nil ? nil : "no member of cluster \(identity.cluster) answers"
        }
        guard known[identity.member] == nil else { return nil }
        guard !isAutomatic else { return "waiting for a leader that can connect to this member at \(address)" }
        guard let reservation = known.reservations(for: hello(to: 0)).first else {
            return "the cluster no longer expects a new member at \(address): add it again"
        }
        if known[name: identity.name] != nil { return "another member is called '\(identity.name)'" }
        return "waiting for a leader that can connect to this member at \(reservation.endpoint)"
    }

    mutating func claimAnswered(_ answer: Result<Hello, CallFailure>, by endpoint: String, _ turn: inout Turn) {
        claim?.asking.removeAll { $0 == endpoint }
        guard case .success(let hello) = answer, hello.cluster == identity.cluster, let placed = hello.configuration else { return }
        if hello.isReceiverRemoved { turn.removedAt = placed.index }
        if !placed.configuration.members.isEmpty, placed.index >= claim?.known?.index ?? 0 { claim.update { $0.known = placed } }
    }

    // MARK: The leader's side

    mutating func verifyClaim(of claimant: Hello, into effects: inout NodeEffects) {
        guard replica.role == .leader, claimant.cluster == identity.cluster, replica.configuration[claimant.from] == nil else { return }
        for reservation in replica.configuration.reservations(for: claimant) {
            for endpoint in reservation.endpoints where introductions.count < limits.maxIntroductions {
                let call = introductions.add(.claimant(reservation: reservation.id))
                effects.orders.append(.introduce(call, name: claimant.name, address: endpoint, hello(to: 0)))
            }
        }
    }

    mutating func grant(_ reservation: MemberID, to hello: Hello) {
        guard hello.from != 0, Configuration.isName(hello.name), objection(to: hello, as: hello.name) == nil else { return }
        replica.begin(own: .claim(reservation, by: hello.sender))
    }
}
