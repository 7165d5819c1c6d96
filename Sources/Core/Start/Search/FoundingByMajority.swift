@_spi(Sabotage) import Base
import Consensus
import LogFormat
import Node

/// Finds the place that a running cluster has reserved for this member, or founds the cluster with a majority. Only founders with the
/// same token count each other, and a member without a token never founds.
///
/// Each founder may *pledge* itself, once and on disk, to a founder whose name sorts before its own. Pledges form disjoint trees. Only
/// the root of a tree that holds a majority writes the first configuration, and it never pledges afterwards, so there is at most one.
/// Roots that meet merge their trees, so no pledge has to be taken back. Absent founders get reservations.
struct FoundingByMajority: FoundingRule {
    /// How long a majority waits for the other founders, so that founders that start together all vote from the beginning.
    private static let grace = Interval.seconds(1)
    /// How long it waits before it believes bad news: a peer may not have heard of a change yet, or may start a little later.
    private static let patience = Interval.seconds(2)

    private var majoritySince = Instant.never
    private var unwelcomeSince = Instant.never

    func introduce(_ hello: inout Hello, in search: ClusterSearch) {
        hello.founders = search.listed.texts
        if search.token != nil { hello.features.pledge = search.pledge ?? "" }
        if search.abstains { hello.abstain() }
        search.advertisement.add(to: &hello)
    }

    mutating func decide(in search: ClusterSearch) -> ClusterSearch.Step {
        // A peer that has shown a cluster rules out founding, also when it no longer answers. With a new token, an operator asks for a
        // new cluster, even while members of the old one run at the listed addresses.
        let settled = search.roster.contacts.compactMap(\.lastHello).filter { $0.cluster != 0 && !search.advertisement.contradicts($0) }
        if settled.isEmpty { unwelcomeSince = .never }
        if let step = settled.isEmpty ? found(in: search) : join(settled, in: search) { return step }
        let isPatient = search.now < search.beganAt + Self.patience
        return .wait(
            for: search.roster.contacts.compactMap { contact in
                if let failure = contact.failure { return isPatient ? nil : (contact, "cannot be reached yet: \(failure.reason)") }
                guard let hello = contact.hello, !settled.contains(hello), !isPatient || !hello.abstains else { return nil }
                return search.objection(to: hello, as: contact.name).map { (contact, $0) }
            })
    }

    private mutating func join(_ answers: [Hello], in search: ClusterSearch) -> ClusterSearch.Step? {
        let known = answers.compactMap { hello in hello.configuration.map { (cluster: hello.cluster, placed: $0) } }
        guard let newest = known.filter({ !$0.placed.configuration.members.isEmpty }).max(by: { $0.placed.index < $1.placed.index })
        else { return nil }
        guard let refusal = search.refusal(by: newest.placed.configuration) else { return search.joining(newest.cluster, newest.placed) }
        if search.sabotage == .foundsBesideCluster { return found(in: search) }
        unwelcomeSince = min(unwelcomeSince, search.now)
        return search.now >= unwelcomeSince + Self.patience ? .refuse(refusal) : nil
    }

    private mutating func found(in search: ClusterSearch) -> ClusterSearch.Step? {
        guard search.token != nil else { return nil }
        let others = search.roster.answers.filter { search.objection(to: $0.hello, as: $0.name) == nil }.map(\.hello)
        let present = (others + [search.hello(to: 0)]).sorted { $0.name < $1.name }
        let majority = (search.others.count + 1) / 2 + (search.sabotage == .minorityFounds ? 0 : 1)
        majoritySince = present.count >= majority ? min(majoritySince, search.now) : .never
        // A founder that has not had the time to answer may belong to a cluster.
        let hasWaited = search.now >= majoritySince + Self.grace && search.roster.haveAllCallsEnded
        guard search.pledge == nil, others.count == search.others.count || hasWaited else { return nil }
        var tree = [search.own.name]
        for other in present where other.features.pledge.map(tree.contains) == true { tree.append(other.name) }
        if tree.count >= majority { return search.founding([search.own] + search.others, present: present) }
        guard let root = present.first(where: { $0.features.pledge == "" }), root.name < search.own.name else { return nil }
        var pledged = search.identity
        pledged.cluster = search.pledgeMark(for: root.name)
        return .pledge(pledged)
    }
}

extension ClusterSearch {
    fileprivate var token: String? { advertisement.token }
    fileprivate var listed: Founders { Founders([own] + others) }

    /// A hash of the token, the list of founders and a name.
    fileprivate func pledgeMark(for name: String) -> ClusterID {
        ClusterID(Bytes(utf8: (listed.texts.sorted() + [token ?? "", name]).joined(separator: "\n")).identifyingHash)
    }

    /// The founder that this one is pledged to. Until an identity has a configuration, its cluster field holds that founder's
    /// `pledgeMark`: so a pledge lapses when the operator changes the token or the list.
    fileprivate var pledge: String? {
        let receiver = roster.contacts.first { identity.cluster != 0 && pledgeMark(for: $0.name) == identity.cluster }
        return sabotage == .pledgeIgnored && receiver?.failure != nil ? nil : receiver?.name
    }

    fileprivate func objection(to hello: Hello, as name: String) -> String? {
        guard token != nil else { return "belongs to no cluster yet" }
        if advertisement.contradicts(hello) { return "was started with a different --cluster-token" }
        guard hello.name == name else { return "is '\(hello.name)', not '\(name)': check the list of founders on both" }
        if hello.abstains { return Hello.abstention }
        if let difference = listed.difference(from: Founders(texts: hello.founders), there: hello.name) {
            return "has a different list of founders: \(difference)"
        }
        return hello.features.pledge == nil ? "was started with a different --bootstrap" : nil
    }

    func refusal(by cluster: Configuration) -> StartRefusal? {
        guard cluster[identity.member] == nil else { return nil }
        if let bound = cluster.members.first(where: { $0.sharesAddress(with: own) }) ?? cluster[name: own.name] {
            return .identity(
                """
                member \(String(bound.listedID.rawValue, radix: 16)) has already been bootstrapped, as '\(bound.name)' at \
                \(bound.endpoint), with another data directory. Start it with that directory; if that is lost, remove the member and add \
                it again. \(Obstacle.withoutQuorum)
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
}
