public import Base
public import Consensus
public import LogFormat

/// How a member that belongs to no cluster yet finds its own, before it has a `Node`: it asks others who they are (Hello), again and
/// again, until it knows. It knows no sockets and no clock either.
///
/// A cluster begins when each member has met all the others that `--initial-cluster` names. The bindings of names to ids are the first
/// configuration, and its hash is the cluster's identity: so all come to the same, or notice that they were told different names. No
/// member votes before, and a wiped disk cannot slip in as a fresh member (pitfall 23).
///
/// One that joins asks one member to which cluster that one belongs. To be let in is another matter (`Enrolment`).
public struct Bootstrap: Sendable {
    public struct Found: Sendable {
        public let cluster: ClusterID
        /// The first one; without members for one that joins, which takes what the log says.
        public let configuration: Configuration
        /// The member's, with both: to be written down before anything is said in the cluster's name.
        public let identity: Identity
    }

    /// Why the member must not start.
    public enum Refusal: Error, Equatable {
        case usage(String)
        /// The cluster knows its name under another id.
        case identity(String)
    }

    /// Somebody who is asked who it is.
    public struct Contact: Sendable {
        /// What it should be called; nil when that does not matter.
        public let name: String?
        public let address: HostPort
        /// From its last answer, if that will do.
        var id: MemberID?
        var metAt = Instant.zero
        /// `.never` while it is being asked.
        var askAt = Instant.zero
        var complaint = ""
    }

    /// Before the same member is asked again.
    static let pause = Interval.milliseconds(100)
    /// Before a founder that was met is asked again. It may have begun the cluster since, or have a new directory and so a new id.
    static let pauseOnceMet = Interval.seconds(1)
    /// How long a founder waits for the others before it says why they do not answer.
    private static let patience = Interval.seconds(5)
    private var patientUntil = Instant.never
    /// When the last founder was met; `.never` while one is missing.
    private var completeAt = Instant.never

    private let identity: Identity
    private let address: HostPort
    private let version: String
    private let founders: Founders
    public private(set) var contacts: [Contact]
    public private(set) var result: Result<Found, Refusal>?

    /// For one that begins a cluster; without founders it is a cluster of one.
    public init(_ identity: Identity, at address: HostPort, with founders: [NamedAddress], version: String = "") {
        self.identity = identity
        self.address = address
        self.version = version
        self.founders = Founders(founders.isEmpty ? [NamedAddress(name: identity.name, address: address)] : founders)
        contacts = founders.filter { $0.name != identity.name }.map { Contact(name: $0.name, address: $0.address) }
        finish(now: .zero)
    }

    /// For one that joins the cluster of the member at `other`.
    public init(_ identity: Identity, at address: HostPort, joining other: HostPort, version: String = "") {
        self.identity = identity
        self.address = address
        self.version = version
        founders = Founders([])
        contacts = [Contact(name: nil, address: other)]
    }

    /// What it says of itself meanwhile. `peer` is 0 where it is not known who answers.
    public func hello(to peer: MemberID) -> Hello {
        Hello(
            cluster: 0, from: identity.member, to: peer, name: identity.name, address: address.description,
            configuration: nil, version: version, founders: founders.texts)
    }

    /// Whom to ask now, by place in `contacts`. Each question is answered by `heard`.
    public mutating func questions(now: Instant) -> [Int] {
        let due = contacts.indices.filter { contacts[$0].askAt <= now }
        for place in due { contacts[place].askAt = .never }
        return due
    }

    /// Takes an answer. Gives what is wrong with it, for the log, unless it was so before.
    public mutating func heard(_ answer: Result<Hello, CallFailure>, from place: Int, now: Instant) -> String? {
        guard result == nil else { return nil }
        defer {
            if case .success = answer { contacts[place].metAt = now }
            contacts[place].askAt = now + (contacts[place].id == nil ? Self.pause : Self.pauseOnceMet)
            if result == nil { finish(now: now) }
        }
        patientUntil = min(patientUntil, now + Self.patience)
        // That others start a little later is no news. A wrong address or certificate looks the same, and lasts.
        if case .failure(let failure) = answer, failure.isUndone, contacts[place].name != nil, now < patientUntil { return nil }
        let complaint = if let name = contacts[place].name { meet(answer, place, name) } else { join(answer) }
        guard let complaint, complaint != contacts[place].complaint else { return nil }
        contacts[place].complaint = complaint
        return "\(contacts[place].address) \(complaint)"
    }

    // MARK: Beginning a cluster

    private mutating func meet(_ answer: Result<Hello, CallFailure>, _ place: Int, _ name: String) -> String? {
        let hello: Hello
        switch answer {
        case .success(let answer): hello = answer
        case .failure(let failure): return "\(failure.isUndone ? "cannot be reached yet" : "does not say who it is"): \(failure.reason)"
        }
        contacts[place].id = nil
        guard hello.name == name else { return "is '\(hello.name)', not '\(name)': check --initial-cluster on both" }
        guard hello.feature(Rendezvous.pledgeFeature) == nil else { return "was started with a different --bootstrap" }
        if let known = hello.configuration?.configuration {
            guard let bound = known[name: identity.name] else { return Self.complaint(about: known, without: identity.name) }
            guard bound.id == identity.member else {
                return refuse(
                    .identity(
                        """
                        the cluster knows '\(identity.name)' as member \(bound.id), but this data directory belongs to \
                        member \(identity.member): its disk was lost or replaced. It must not vote under the old \
                        name. Start it with its old data directory; or, to replace the lost member, remove \
                        '\(identity.name)' from the cluster and add it again under a new name with an empty directory
                        """))
            }
        }
        if let difference = difference(from: hello) {
            let advice =
                hello.configuration == nil
                ? "The cluster cannot form until all members have the same list: correct the flag and restart those that differ"
                : "Its cluster was formed with that list: restart this member with the same list. If the list is wrong and "
                    + "nothing has been written yet, start \(hello.name) with an empty data directory and the correct list"
            return "has a different --initial-cluster: \(difference). \(advice)"
        }
        // The cluster has begun, with this member in it: whoever else was to be met may be gone for good.
        if let known = hello.configuration { join(hello.cluster, known) } else { contacts[place].id = hello.from }
        return nil
    }

    private static func complaint(about known: Configuration, without name: String) -> String {
        guard known.members.count == 1 else {
            return "belongs to a cluster without '\(name)': \(known.members.map(\.name).sorted().joined(separator: ", "))"
        }
        return """
            is a cluster of one, as it was started without --initial-cluster. Restart it with the flag; if it holds data already, \
            start the others with --join instead
            """
    }

    /// How the members differ that the other one was told, or has begun its cluster with. A member of an older version does not
    /// tell what it was told.
    private func difference(from hello: Hello) -> String? {
        let theirs: Founders
        if let configuration = hello.configuration {
            guard configuration.index == 0 else { return nil }
            theirs = Founders(configuration.configuration)
        } else {
            guard !hello.founders.isEmpty else { return nil }
            theirs = Founders(texts: hello.founders)
        }
        return founders.difference(from: theirs, there: hello.name)
    }

    /// The cluster is complete when all have been met. Founders that were met a while ago must answer once more. A wiped
    /// founder has a new id, and with its old one this member would begin a different cluster than the others.
    private mutating func finish(now: Instant) {
        completeAt = contacts.allSatisfy { $0.id != nil } ? min(completeAt, now) : .never
        guard completeAt != .never else { return }
        let stale = contacts.indices.filter { contacts[$0].metAt + Self.pause < completeAt }
        for place in stale where contacts[place].askAt != .never { contacts[place].askAt = min(contacts[place].askAt, now + Self.pause) }
        if stale.isEmpty { begin() }
    }

    private mutating func begin() {
        let members = founders.members.map { founder in
            let id = contacts.first { $0.name == founder.name }?.id ?? identity.member
            return Configuration.Member(id: id, name: founder.name, address: founder.address.description)
        }
        guard Set(members.map(\.id)).count == members.count else {
            result = .failure(.usage("two names in --initial-cluster resolve to the same member: check the addresses"))
            return
        }
        let configuration = Configuration(members: members)
        join(configuration.clusterID, PlacedConfiguration(index: 0, configuration: configuration))
    }

    // MARK: Joining one

    private mutating func join(_ answer: Result<Hello, CallFailure>) -> String? {
        let hello: Hello
        switch answer {
        case .success(let answer): hello = answer
        case .failure(let failure): return "cannot be joined yet: \(failure.reason)"
        }
        guard hello.from != identity.member else {
            return refuse(.usage("--join names this member's own address, \(contacts[0].address): name another member of the cluster"))
        }
        guard hello.cluster != 0 else { return "cannot be joined yet: it belongs to no cluster" }
        if let bound = hello.configuration?.configuration[name: identity.name], bound.id != identity.member {
            return refuse(
                .identity(
                    """
                    the cluster knows '\(identity.name)' as member \(bound.id), but this data directory belongs to member \
                    \(identity.member). If that member was removed just now, \(hello.name) has not heard of it yet: try again. \
                    Otherwise join under a new name, with an empty data directory; if that member's disk is lost, then replace it: \
                    swiftwater replace-server \(identity.name) ADDRESS-OF-THE-NEW-ONE
                    """))
        }
        join(hello.cluster, hello.configuration)
        return nil
    }

    private mutating func join(_ cluster: ClusterID, _ known: PlacedConfiguration?) {
        result = .success(Found(identity, joining: cluster, known))
    }

    private mutating func refuse(_ refusal: Refusal) -> String? {
        result = .failure(refusal)
        return nil
    }
}
