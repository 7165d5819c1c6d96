@_spi(Sabotage) public import Base
public import Consensus
public import LogFormat

/// How an empty member with `--bootstrap auto` founds a cluster, joins one, or takes its own place again.
///
/// It greets the others until one of them shows a configuration with its id, which a leader brings about (`Node+Applicants`). Until then
/// it stays empty, so it never keeps a lost cluster from being restored. A cluster is founded only by the founder whose name sorts first,
/// and only while every founder answers that it is empty and knows of no earlier data.
public struct AutoBootstrap: ClusterSearch {
    /// What is left of earlier clusters, in the archive or beside the member's files.
    public enum EarlierData: Sendable, Equatable {
        case nothing
        case restorable
        /// No cluster may be founded, for this reason.
        case blocking(String)
    }

    private struct Contact {
        let founder: Founder
        /// False for a member that only a configuration names.
        let isListed: Bool
        var answer: Result<Hello, CallFailure>?
        var failures = 0
        /// `.never` while it is being asked.
        var askAt = Instant.zero

        var hello: Hello? { try? answer?.get() }
    }

    private static let pause = Interval.milliseconds(200)
    /// Before it says why it waits, and between two looks at earlier data that blocks it.
    private static let patience = Interval.seconds(2)

    private let identity: Identity
    private let own: Founder
    private let founders: [Founder]
    private let advertisement: Advertisement
    private let version: String
    private var contacts: [Contact]
    /// Nil unless it was inspected after all founders had answered that they are empty.
    private var earlier: EarlierData?
    private var inspectAt = Instant.zero
    /// Members that the flags do not list get this long to call, before a cluster is founded.
    private let listensUntil: Instant
    private var patientUntil = Instant.never
    private var complaint = ""
    public private(set) var result: Result<Bootstrap.Found, Bootstrap.Refusal>?
    /// The cluster in `result` must begin with the archive's data.
    public private(set) var mustRestore = false
    public var limits = NodeLimits()
    private var sabotage: Sabotage? { limits.sabotage }

    /// A member that is not among `founders` can only join.
    public init(
        _ identity: Identity, as own: Founder, founders: [Founder], _ advertisement: Advertisement, version: String = "", now: Instant
    ) {
        listensUntil = now + Self.patience
        (self.identity, self.own, self.advertisement, self.version) = (identity, own, advertisement, version)
        self.founders = founders.isEmpty ? [own] : founders
        contacts = founders.filter { $0.name != own.name }.map { Contact(founder: $0, isListed: true) }
    }

    public var unsaved: Identity? { nil }
    public func didSave() {}

    private var state: AutoState { earlier == .nothing ? .mayFound : earlier == .restorable ? .mayRestore : .empty }
    private var list: Founders { Founders(founders.map(\.named)) }

    public func hello(to peer: MemberID) -> Hello {
        var hello = Hello(
            cluster: 0, from: identity.member, to: peer, features: [state.feature], name: own.name, address: own.address,
            configuration: nil, version: version, founders: list.texts)
        advertisement.add(to: &hello)
        return hello
    }

    public func contact(_ place: Int) -> (name: String?, endpoint: String) {
        let founder = contacts[place].founder
        return (founder.name, founder.endpoints[contacts[place].failures % founder.endpoints.count])
    }

    public mutating func questions(now: Instant) -> [Int] {
        let due = contacts.indices.filter { contacts[$0].askAt <= now }
        for place in due { contacts[place].askAt = .never }
        return due
    }

    public mutating func heard(_ answer: Result<Hello, CallFailure>, from place: Int, now: Instant) -> String? {
        guard result == nil else { return nil }
        patientUntil = min(patientUntil, now + Self.patience)
        contacts[place].answer = answer.flatMap { hello in
            let name = contacts[place].founder.name
            guard hello.name == name else { return .failure(CallFailure("'\(hello.name)' answers at its address", isUndone: true)) }
            return advertisement.contradicts(hello) ? .failure(CallFailure("it has another --cluster-token", isUndone: true)) : answer
        }
        contacts[place].askAt = now + Self.pause
        if contacts[place].hello == nil { contacts[place].failures += 1 }
        if let hello = contacts[place].hello, hello.cluster != 0, let placed = hello.configuration { learn(placed, of: hello.cluster) }
        if !areAllEmpty { (earlier, inspectAt) = (nil, .zero) }
        foundIfAgreed()
        return now >= patientUntil ? newComplaint() : nil
    }

    // MARK: Joining

    private mutating func learn(_ placed: PlacedConfiguration, of cluster: ClusterID) {
        let known = placed.configuration
        // It may have been admitted and removed again before it heard of either. It then goes the way of any removed member.
        let isKnown = known[identity.member] != nil || known.removed.contains(identity.member)
        if isKnown || known[name: own.name] == nil && known.reservations.contains(where: own.sharesAddress) {
            return result = .success(Bootstrap.Found(identity, joining: cluster, placed))
        }
        addContacts(in: known)
    }

    /// The cluster may have grown beyond this member's list, and have a quorum without any of the listed members.
    public mutating func greeted(by hello: Hello) {
        guard let known = hello.configuration?.configuration, known[name: own.name] != nil, !advertisement.contradicts(hello) else {
            return
        }
        addContacts(in: known)
        if !areAllEmpty { earlier = nil }
    }

    private mutating func addContacts(in known: Configuration) {
        for member in known.members where member.name != own.name && !contacts.contains(where: { $0.founder.name == member.name }) {
            guard let address = HostPort(member.address), contacts.count < Configuration.maxMembers else { continue }
            let founder = Founder(NamedAddress(name: member.name, address: address), peerURLs: member.peerURLs)
            contacts.append(Contact(founder: founder, isListed: false))
        }
    }

    // MARK: Founding

    /// Why this contact keeps the others from founding a cluster.
    private func objection(of contact: Contact) -> String? {
        switch contact.answer {
        case nil: return "has not answered yet"
        case .failure(let failure): return sabotage == .emptyMajorityFounds ? nil : "cannot be reached: \(failure.reason)"
        case .success(let hello):
            guard hello.cluster == 0 else { return "belongs to cluster \(hello.cluster)" }
            guard AutoState(hello) != nil else { return "is converting or repairing its data, or has a different --bootstrap" }
            let difference = contact.isListed ? list.difference(from: Founders(texts: hello.founders), there: hello.name) : nil
            return difference.map { "has a different list of founders: \($0)" }
        }
    }

    private var areAllEmpty: Bool { contacts.allSatisfy { objection(of: $0) == nil } }

    public func needsInspection(now: Instant) -> Bool {
        result == nil && state == .empty && now >= max(inspectAt, listensUntil) && areAllEmpty
    }

    public mutating func inspected(_ found: EarlierData, now: Instant) -> String? {
        guard result == nil, areAllEmpty else { return nil }
        (earlier, inspectAt) = (sabotage == .foundsOverArchive ? .nothing : found, now + Self.patience)
        foundIfAgreed()
        return state == .empty ? newComplaint() : nil
    }

    private mutating func foundIfAgreed() {
        let others = contacts.filter(\.isListed).compactMap(\.hello)
        guard result == nil, state != .empty, founders.map(\.name).min() == own.name, others.allSatisfy({ AutoState($0) == state })
        else { return }
        result = Founder.cluster(of: founders, present: others + [hello(to: 0)], token: advertisement.token, for: identity)
        mustRestore = state == .mayRestore
    }

    // MARK: Saying why it waits

    private mutating func newComplaint() -> String? {
        guard result == nil, let obstacle, obstacle != complaint else { return nil }
        complaint = obstacle
        return obstacle
    }

    private var obstacle: String? {
        let settled = contacts.compactMap(\.hello).filter { $0.cluster != 0 }
        if let led = settled.first(where: { AutoState($0) == .led }) { return obstacle(toJoining: led) }
        if let manual = settled.first(where: { AutoState($0) == nil }) {
            return "this member is empty, and \(manual.name) admits nobody by itself: start every member with --bootstrap auto"
        }
        if let survivor = settled.first {
            return """
                this member is empty, and cluster \(survivor.cluster) of \(settled.map(\.name).joined(separator: ", ")) has no quorum to \
                admit it. Bring back the lost data directories. If they are gone for good, restart the best survivor with \
                --force-new-cluster-on NAME (with Helm, forceNewClusterOn; see docs/operate/recovery.md)
                """
        }
        let objections = contacts.compactMap { contact in objection(of: contact).map { "\(contact.founder.name) \($0)" } }
        guard objections.isEmpty else { return "a new cluster needs every founder, but \(objections.joined(separator: "; "))" }
        if case .blocking(let reason) = earlier { return "not founding a new cluster: \(reason)" }
        let dissenter = earlier == nil ? nil : contacts.compactMap(\.hello).first { AutoState($0) != state }
        return dissenter.map { "waiting for \($0.name) to agree to a new cluster: see its log, and give it the same archive settings" }
    }

    private func obstacle(toJoining hello: Hello) -> String {
        let members = hello.configuration?.configuration.members ?? []
        guard let bound = members.first(where: { $0.name == own.name }) ?? members.first(where: own.sharesAddress) else {
            return "waiting for the leader to connect to \(own.endpoint), and add this member"
        }
        guard bound.name == own.name, bound.sharesAddress(with: own) else {
            return "the cluster has '\(bound.name)' at \(bound.endpoint), but this is '\(own.name)' at \(own.endpoint): remove that member"
        }
        return "this member is empty: waiting for the leader to connect to \(own.endpoint), and replace the lost member \(bound.id)"
    }
}
