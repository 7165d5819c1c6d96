@_spi(Sabotage) public import Base
public import Consensus
public import LogFormat

/// A bootstrap that does not need every listed member: it finds the place that a running cluster has reserved for this member, or
/// founds the cluster with a majority.
///
/// Each founder may *pledge* itself, once and on disk, to a founder whose name sorts before its own. Pledges form disjoint trees. Only
/// the root of a tree that holds a majority writes the first configuration, and it never pledges afterwards, so there is at most one.
/// Roots that meet merge their trees, so no pledge has to be taken back. Absent founders get reservations.
public struct Rendezvous: ClusterSearch {
    private struct Contact {
        let founder: Founder
        /// Its last answer.
        var hello: Hello?
        /// Whether it answered the last question; nil before the first outcome.
        var isAnswering: Bool?
        var failures = 0
        /// `.never` while it is being asked.
        var askAt = Instant.zero
        var complaint = ""
    }

    private static let pause = Interval.milliseconds(50)
    /// How long a majority waits for the other founders, so that founders that start together all vote from the beginning.
    private static let grace = Interval.seconds(1)
    /// How long it waits before it believes bad news: a peer may not have heard of a change yet, or may start a little later.
    private static let patience = Interval.seconds(2)
    static let tokenFeature = "token="
    static let pledgeFeature = "pledge="

    private var identity: Identity
    private let own: Founder
    private let clientURLs: [String]
    /// Nil: it never founds a cluster.
    private let token: String?
    private let version: String
    private var contacts: [Contact]
    private var majoritySince = Instant.never
    private var unwelcomeSince = Instant.never
    private var patientUntil = Instant.never
    public private(set) var unsaved: Identity?
    public private(set) var result: Result<Bootstrap.Found, Bootstrap.Refusal>?
    public var limits = NodeLimits()
    private var sabotage: Sabotage? { limits.sabotage }

    /// Only founders with the same `token` count each other. Without one, the member joins an existing cluster.
    public init(_ identity: Identity, as own: Founder, among others: [Founder], clientURLs: [String], token: String?, version: String = "")
    {
        (self.identity, self.own, self.clientURLs, self.token, self.version) = (identity, own, clientURLs, token, version)
        contacts = others.map { Contact(founder: $0) }
        decide(now: .zero)
    }

    public func hello(to peer: MemberID) -> Hello {
        let features = token == nil ? [] : [Self.pledgeFeature + (pledge ?? "")]
        var hello = Hello(
            cluster: 0, from: identity.member, to: peer, features: features, name: own.name, address: own.address, configuration: nil,
            version: version, founders: founders.texts)
        Advertisement(peerURLs: own.peerURLs, clientURLs: clientURLs, token: token).add(to: &hello)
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
        let complaint: String?
        switch answer {
        case .success(let hello):
            contacts[place].hello = hello
            contacts[place].isAnswering = true
            complaint = hello.cluster == 0 || hasOtherToken(hello) ? objection(to: hello, as: contacts[place].founder) : nil
        case .failure(let failure):
            contacts[place].isAnswering = false
            contacts[place].failures += 1
            complaint = now < patientUntil ? nil : "cannot be reached yet: \(failure.reason)"
        }
        contacts[place].askAt = now + (now < patientUntil ? Self.pause : Bootstrap.pause)
        decide(now: now)
        guard let complaint, complaint != contacts[place].complaint else { return nil }
        contacts[place].complaint = complaint
        return "\(contacts[place].founder.address) \(complaint)"
    }

    public mutating func didSave() { if let saved = unsaved.take() { identity = saved } }

    private mutating func decide(now: Instant) {
        guard unsaved == nil else { return }
        // A peer that has shown a cluster rules out founding, also when it no longer answers.
        let settled = contacts.compactMap(\.hello).filter { $0.cluster != 0 && !hasOtherToken($0) }
        guard settled.isEmpty else { return join(settled, now: now) }
        unwelcomeSince = .never
        if token != nil { found(now: now) }
    }

    // MARK: Joining

    private mutating func join(_ answers: [Hello], now: Instant) {
        let known = answers.compactMap { hello in hello.configuration.map { (cluster: hello.cluster, placed: $0) } }
        guard let newest = known.filter({ !$0.placed.configuration.members.isEmpty }).max(by: { $0.placed.index < $1.placed.index })
        else { return }
        guard let refusal = refusal(by: newest.placed.configuration) else {
            return result = .success(Bootstrap.Found(identity, joining: newest.cluster, newest.placed))
        }
        if sabotage == .foundsBesideCluster { return found(now: now) }
        unwelcomeSince = min(unwelcomeSince, now)
        if now >= unwelcomeSince + Self.patience { result = .failure(refusal) }
    }

    private func refusal(by cluster: Configuration) -> Bootstrap.Refusal? {
        guard cluster[identity.member] == nil else { return nil }
        if let bound = cluster.members.first(where: { $0.sharesAddress(with: own) }) ?? cluster[name: own.name] {
            return .identity(
                """
                member \(String(bound.listedID.rawValue, radix: 16)) has already been bootstrapped, as '\(bound.name)' at \(bound.endpoint), with another data \
                directory. Start it with that directory; if that is lost, remove the member and add it again
                """)
        }
        guard let reservation = cluster.reservations(for: own).first else {
            return .usage("the running cluster expects no member at \(own.endpoint): add it first, with etcdctl member add")
        }
        guard token == nil || reservation.name.isEmpty || reservation.id == own.listedID(token: token) else {
            return .usage("cluster ID mismatch: the running cluster was founded with another --cluster-token or other peer URLs")
        }
        return nil
    }

    // MARK: Founding

    private var founders: Founders { Founders(([own] + contacts.map(\.founder)).map(\.named)) }

    static func digest(of token: String) -> String { hexadecimal(Bytes(utf8: token).identifyingHash) }

    /// With a new token, an operator asks for a new cluster, even while members of the old one run at the listed addresses.
    private func hasOtherToken(_ hello: Hello) -> Bool { Advertisement(token: token).contradicts(hello) }

    /// A hash of the token, the list of founders and a name.
    private func pledgeMark(for name: String) -> ClusterID {
        let text = (founders.texts.sorted() + [token ?? "", name]).joined(separator: "\n")
        return ClusterID(Bytes(utf8: text).identifyingHash)
    }

    /// The founder that this one is pledged to. Until an identity has a configuration, its cluster field holds that founder's
    /// `pledgeMark`: so a pledge lapses when the operator changes the token or the list.
    private var pledge: String? {
        let receiver = contacts.first { pledgeMark(for: $0.founder.name) == identity.cluster }
        if sabotage == .pledgeIgnored, receiver?.isAnswering == false { return nil }
        return receiver?.founder.name
    }

    private func objection(to hello: Hello, as founder: Founder) -> String? {
        guard token != nil else { return "belongs to no cluster yet" }
        if hasOtherToken(hello) { return "was started with a different --cluster-token" }
        guard hello.name == founder.name else { return "is '\(hello.name)', not '\(founder.name)': check the list of founders on both" }
        if let difference = founders.difference(from: Founders(texts: hello.founders), there: hello.name) {
            return "has a different list of founders: \(difference)"
        }
        return hello.feature(Self.pledgeFeature) == nil ? "was started with a different --bootstrap" : nil
    }

    private mutating func found(now: Instant) {
        let others = contacts.compactMap { contact in
            contact.hello.flatMap { contact.isAnswering == true && objection(to: $0, as: contact.founder) == nil ? $0 : nil }
        }
        let present = (others + [hello(to: 0)]).sorted { $0.name < $1.name }
        let majority = (contacts.count + 1) / 2 + (sabotage == .minorityFounds ? 0 : 1)
        majoritySince = present.count >= majority ? min(majoritySince, now) : .never
        // A founder that has not had the time to answer may belong to a cluster.
        let hasWaited = now >= majoritySince + Self.grace && contacts.allSatisfy { $0.isAnswering != nil }
        guard pledge == nil, others.count == contacts.count || hasWaited else { return }
        var tree = [own.name]
        for other in present where other.feature(Self.pledgeFeature).map(tree.contains) == true { tree.append(other.name) }
        if tree.count >= majority { return begin(with: present) }
        guard let root = present.first(where: { $0.feature(Self.pledgeFeature) == "" }), root.name < own.name else { return }
        var pledged = identity
        pledged.cluster = pledgeMark(for: root.name)
        unsaved = pledged
    }

    private mutating func begin(with present: [Hello]) {
        result = Founder.cluster(of: [own] + contacts.map(\.founder), present: present, token: token, for: identity)
    }
}
