import Base
import Consensus
import LogFormat
import Node

/// A cluster begins when each member has met all the others that `--initial-cluster` names. The bindings of names to ids are the first
/// configuration, and its hash is the cluster's identity: so all come to the same, or notice that they were told different names. No
/// member votes before, and a wiped disk cannot slip in as a fresh member (pitfall 23).
struct FoundingByAll: FoundingRule {
    /// How long a founder waits for the others before it says why they do not answer.
    private static let patience = Interval.seconds(5)
    /// When the last founder was met; `.never` while one is missing.
    private var completeAt = Instant.never

    func introduce(_ hello: inout Hello, in search: ClusterSearch) {
        hello.founders = Founders(search.founders).texts
        if search.abstains { hello.abstain() }
    }

    mutating func decide(in search: ClusterSearch) -> ClusterSearch.Step {
        var complaints: [(contact: Roster.Contact, text: String)] = []
        for contact in search.roster.contacts {
            // That others start a little later is no news. A wrong address or certificate looks the same, and lasts.
            if let failure = contact.failure, !failure.isUndone || search.now >= search.beganAt + Self.patience {
                complaints.append((contact, "\(failure.isUndone ? "cannot be reached yet" : "does not say who it is"): \(failure.reason)"))
            }
            switch contact.hello.map({ meet($0, as: contact.name, in: search) }) {
            case .wait(let complaint?): complaints.append((contact, complaint))
            case .wait, nil: break
            case let end?: return end
            }
        }
        // Founders that were met a while ago must answer once more. A wiped founder has a new id, and with its old one this member would
        // begin a different cluster than the others.
        completeAt = complaints.isEmpty && search.roster.haveAllAnswered ? min(completeAt, search.now) : .never
        guard completeAt != .never, search.roster.contacts.allSatisfy({ $0.answeredAt + Roster.pause >= completeAt }) else {
            // A founder abstains until it has read its archive.
            return .wait(for: complaints.filter { $0.contact.hello?.abstains != true || search.now >= search.beganAt + Self.patience })
        }
        let answers = search.roster.answers
        let members = search.founders.map { founder in
            let id = answers.first { $0.name == founder.name }?.hello.from ?? search.identity.member
            return Configuration.Member(id: id, name: founder.name, address: founder.address)
        }
        guard Set(members.map(\.id)).count == members.count else {
            return .refuse(.usage("two names in --initial-cluster resolve to the same member: check the addresses"))
        }
        let configuration = Configuration(members: members)
        return search.joining(configuration.clusterID, PlacedConfiguration(index: 0, configuration: configuration))
    }

    /// A wait without a complaint means that the founder is met.
    private func meet(_ hello: Hello, as name: String, in search: ClusterSearch) -> ClusterSearch.Step {
        let identity = search.identity
        guard hello.name == name else { return .wait("is '\(hello.name)', not '\(name)': check --initial-cluster on both") }
        guard !hello.abstains else { return .wait(Hello.abstention) }
        guard hello.features.pledge == nil else { return .wait("was started with a different --bootstrap") }
        guard hello.cluster != 0 || hello.features.conversion == nil else { return .wait("is converting etcd's data") }
        guard hello.features.record?.hold == nil else { return .wait("is held, with the data of a cluster that was replaced") }
        if let known = hello.configuration?.configuration {
            guard let bound = known[name: identity.name] else { return .wait(Self.complaint(about: known, without: identity.name)) }
            guard bound.id == identity.member else {
                return .refuse(
                    .identity(
                        """
                        the cluster knows '\(identity.name)' as member \(bound.id), but this data directory belongs to \
                        member \(identity.member): its disk was lost or replaced. It must not vote under the old \
                        name. Start it with its old data directory; or, to replace the lost member, remove \
                        '\(identity.name)' from the cluster and add it again under a new name with an empty directory. \
                        \(Obstacle.withoutQuorum)
                        """))
            }
        }
        if let difference = Self.founders(of: hello).flatMap({ Founders(search.founders).difference(from: $0, there: hello.name) }) {
            let advice =
                hello.configuration == nil
                ? "The cluster cannot form until all members have the same list: correct the flag and restart those that differ"
                : "Its cluster was formed with that list: restart this member with the same list. If the list is wrong and "
                    + "nothing has been written yet, start \(hello.name) with an empty data directory and the correct list"
            return .wait("has a different --initial-cluster: \(difference). \(advice)")
        }
        // The cluster has begun, with this member in it: whoever else was to be met may be gone for good.
        return hello.configuration == nil ? .wait(nil) : search.joining(hello.cluster, hello.configuration)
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

    /// Those that the other one was told, or has begun its cluster with.
    private static func founders(of hello: Hello) -> Founders? {
        guard let placed = hello.configuration else { return hello.founders.isEmpty ? nil : Founders(texts: hello.founders) }
        return placed.index == 0 ? Founders(placed.configuration) : nil
    }
}

/// `--join` asks one member to which cluster it belongs. To be let in is another matter (`Enrolment`).
struct JoiningOne: FoundingRule {
    func introduce(_ hello: inout Hello, in search: ClusterSearch) {}

    func decide(in search: ClusterSearch) -> ClusterSearch.Step {
        let contact = search.roster.contacts[0]
        let identity = search.identity
        if let failure = contact.failure { return .wait(for: [(contact, "cannot be joined yet: \(failure.reason)")]) }
        guard let hello = contact.hello else { return .wait(nil) }
        guard hello.from != identity.member else {
            return .refuse(.usage("--join names this member's own address, \(contact.endpoint): name another member of the cluster"))
        }
        guard hello.cluster != 0 else { return .wait(for: [(contact, "cannot be joined yet: it belongs to no cluster")]) }
        return search.joining(through: hello)
    }
}

extension ClusterSearch {
    func joining(through hello: Hello) -> Step {
        guard let bound = hello.configuration?.configuration[name: identity.name], bound.id != identity.member else {
            return joining(hello.cluster, hello.configuration)
        }
        return .refuse(
            .identity(
                """
                the cluster knows '\(identity.name)' as member \(bound.id), but this data directory belongs to member \
                \(identity.member). If that member was removed just now, \(hello.name) has not heard of it yet: try again. \
                Otherwise join under a new name, with an empty data directory; if that member's disk is lost, then replace it: \
                swiftwater replace-server \(identity.name) ADDRESS-OF-THE-NEW-ONE. \(Obstacle.withoutQuorum)
                """))
    }
}
