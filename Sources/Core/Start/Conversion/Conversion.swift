@_spi(Sabotage) import Base
import Consensus
import LogFormat
import Node

/// Decides what becomes of etcd's files, once `ClusterCheck` has found that they are still those of the member's cluster.
struct Conversion: Sendable {
    enum Step {
        case wait(String?)
        case work(StartWork)
        case refuse(StartRefusal, StartNote?)
    }

    /// How long a greeting counts for `RestoreChoice`.
    private static let greetingsKept = Interval.seconds(1)

    let etcd: EtcdData
    private let settings: StartSettings
    private let plainHello: Hello
    /// For the output of `etcdutl snapshot restore` with several members, once it has been read.
    private(set) var restore: (claim: RestoreClaim, choice: RestoreChoice)?
    private var callers: [(hello: Hello, at: Instant)] = []
    var probeAt = Instant.zero
    /// `--force-new-cluster` has taken the member out of its etcd cluster.
    var isForced = false
    /// What the converted members have offered for a download, or why the last attempt came to nothing.
    var offers: [DownloadChoice.Offer]?
    private var setback: (text: String, until: Instant)?

    init(_ etcd: EtcdData, at place: StartPlace, _ settings: StartSettings) {
        self.etcd = etcd
        self.settings = settings
        var features = HelloFeatures()
        features.conversion = ConversionClaim(.holds(etcd.copy), in: etcd.cluster)
        features.largerQuota = etcd.quota
        let name = settings.name ?? etcd[etcd.copy.member].flatMap { Configuration.isName($0.name) ? $0.name : nil } ?? "n1"
        plainHello = Hello(
            cluster: 0, from: etcd.copy.member, to: 0, features: features, name: name, address: place.address.description,
            configuration: nil, version: settings.version)
    }

    private var own: MemberID { etcd.copy.member }
    var isRestored: Bool { CopyChoice(own: etcd.copy).isRestored }

    var hello: Hello {
        var hello = plainHello
        hello.features.restore = restore?.claim
        return hello
    }

    mutating func digested(_ claim: RestoreClaim) {
        restore = (claim, RestoreChoice(member: own, voters: etcd.copy.awaited, digest: claim.digest))
    }

    mutating func greeted(by caller: Hello, now: Instant) {
        guard restore != nil, etcd.copy.awaited.contains(caller.from) else { return }
        callers = callers.filter { $0.hello.from != caller.from } + [(caller, now)]
    }

    mutating func postpone(_ text: String, now: Instant) { setback = (text, now + Roster.pause) }

    /// A real etcd answers no greeting, so whoever fails to is probed for it.
    func probe(_ roster: Roster, now: Instant) -> StartWork? {
        let silent = roster.contacts.filter { $0.failure != nil && !$0.isBusy }.flatMap(\.endpoints)
        guard roster.haveAllCallsEnded, !silent.isEmpty, now >= probeAt else { return nil }
        return .refuseEtcd(silent, .probed)
    }

    /// Members of the old cluster may still run, so the cluster gets a new id.
    func alone(in cluster: ClusterID, jump: ConversionPlan.Jump?) -> Step {
        guard etcd[own] != nil else { return .refuse(notAMember, nil) }
        let origin = ConversionOrigin(end: etcd.copy.end, compared: [])
        let all = etcd.configuration(holders: [])
        return convert(etcd.isAlone ? all : all.reduced(to: own), in: cluster, claims: claims(.converted(origin)), jump: jump)
    }

    /// `newCluster` is the id to use if this member founds a restored cluster.
    mutating func decide(_ roster: Roster, newCluster: ClusterID, now: Instant) -> Step {
        let waitsWhenRemoved = settings.isAutomatic && settings.limits.sabotage != .convertsUnasked
        let answers = roster.answers.filter { etcd.copy.awaited != [own] || etcd[$0.hello.from] != nil }
        if etcd.removed.contains(own)
            || restore == nil && answers.contains(where: { $0.cluster == etcd.cluster && $0.hello.isReceiverRemoved })
        {
            return waitsWhenRemoved && restore == nil ? .wait(Obstacle.removal(from: etcd.cluster).text) : .refuse(notAMember, .removed)
        }
        guard roster.haveAllCallsEnded else { return .wait(nil) }
        if restore != nil { return decideRestore(roster, newCluster: newCluster, now: now) }
        let voters = etcd.members.filter(\.isVoter)
        let atVoters = answers.filter { answer in voters.contains { $0.endpoints.contains(answer.endpoint) } }.map(\.hello)
        if let successor = etcd.cluster.successor(among: atVoters, quorum: voters.count / 2 + 1) {
            let problem = "the other members were restored from a snapshot, and \(settings.directory) was not: restore it too"
            return .refuse(.identity(problem), .replaced(by: successor))
        }
        return decideCopy(answers.filter { $0.belongs(to: etcd.cluster) }, roster, now: now)
    }

    private mutating func decideCopy(_ fellows: [PeerAnswer], _ roster: Roster, now: Instant) -> Step {
        let claimants = fellows.map(\.hello).filter { $0.features.conversion?.cluster == etcd.cluster }
        switch CopyChoice(own: etcd.copy).decide(claimants.compactMap { peer in peer.features.conversion.map { (peer.from, $0.state) } }) {
        case .waitForAnswers(let missing):
            let states = missing.compactMap { etcd[$0] }.map { describe($0, roster) { _ in "it has no copy of this cluster's etcd data" } }
            return .wait(
                "waiting for \(states.joined(separator: " and ")) before converting etcd's data. To go on without a member, remove it under "
                    + "etcd first")
        case .waitForConversion: return .wait("waiting for the member with the most advanced copy of etcd's data to convert it")
        case .convert(let origin):
            if let older = claimants.first(where: { $0.featureLevel < .newest }) {
                return .wait("waiting for \(older.name) to run this version, before converting etcd's data: it runs \(older.version)")
            }
            let configuration = etcd.configuration(holders: claimants.map(\.from))
            return convert(configuration, in: etcd.cluster, beside: claimants, claims: claims(.converted(origin)))
        case .download(_, let origin):
            if let setback, now < setback.until { return .wait(setback.text) }
            return download(among: fellows, claims: claims(.converted(origin)), now: now)
        case .refuseNewer(let peer):
            let problem = """
                etcd has run on \(etcd.path) since \(etcd[peer]?.name ?? "\(peer)") was converted, so joining it would lose writes. To use \
                etcd's data, stop the converted members, and restart this one, which then offers a rebuild; to use theirs, replace this member
                """
            return .refuse(.identity(problem), nil)
        case .refuseUnrestored: return .wait("the other members were restored from a snapshot, and this one was not: restore it too")
        }
    }

    private mutating func download(among fellows: [PeerAnswer], claims: HelloFeatures, now: Instant) -> Step {
        let known = fellows.filter { $0.cluster != 0 }.max { $0.configurationIndex < $1.configurationIndex }?.configuration.members ?? []
        let unconverted = fellows.filter { $0.cluster == 0 }.map(\.hello.from)
        let sources = known.filter { $0.id != own && !unconverted.contains($0.id) }.map { member in
            let endpoint = fellows.first { $0.hello.from == member.id }?.endpoint ?? member.endpoint
            return DownloadPlan.Source(member: member.id, name: member.name, endpoint: endpoint)
        }
        guard let offers = offers.take() else {
            let header = Header(cluster: etcd.cluster, from: own, to: 0)
            return .work(.survey(sources, header, WorkReply { start, offers in start.phase.conversion.update { $0.offers = offers } }))
        }
        guard let (offer, state) = DownloadChoice(member: own).decide(offers, unconverted: unconverted),
            let source = sources.first(where: { $0.member == offer.member })
        else {
            let silent = sources.filter { source in !offers.contains { $0.member == source.member } }.map(\.name).joined(separator: ", ")
            postpone("waiting for a leader or for every voter, before downloading the converted store. No answer from: \(silent)", now: now)
            return .wait(setback?.text)
        }
        guard let base = offer.holdings.snapshots.max(), base.index > 0, state.lostThrough.index < .last, base.index < .last else {
            postpone("cannot download the store from \(source.name) yet", now: now)
            return .wait(setback?.text)
        }
        let configuration = offer.holdings.configuration.configuration
        guard configuration[own] != nil || configuration[reserved: own] != nil else { return .refuse(notAMember, nil) }
        let identity = Identity(
            member: own, name: plainHello.name, cluster: etcd.cluster, configuration: Configuration(members: []).encode())
        let plan = DownloadPlan(
            identity: identity, source: source, snapshot: configuration[own] == nil ? nil : (base, state),
            claims: claims)
        let reply = WorkReply<Bool> { start, isComplete in
            guard !isComplete else { return start.finishConversion() }
            start.phase.conversion?.postpone("cannot download the store from \(source.name) yet", now: start.now)
        }
        return .work(.download(plan, reply))
    }

    private mutating func decideRestore(_ roster: Roster, newCluster: ClusterID, now: Instant) -> Step {
        guard var (claim, choice) = restore else { return .wait(nil) }
        defer { restore = (claim, choice) }
        switch choice.decide(callers.filter { now < $0.at + Self.greetingsKept }.map(\.hello) + roster.answers.map(\.hello), now: now) {
        case .found: claim.cluster = newCluster
        case .join(let cluster): claim.cluster = cluster
        case .wait:
            let states = etcd.members.filter { $0.id != own }.map { member in
                describe(member, roster) { peer in
                    guard let theirs = peer.features.restore, !choice.hasTakenPart(with: peer) else { return "not restored" }
                    return theirs.digest == claim.digest
                        ? "restored" : "restored to revision \(theirs.revision), with another snapshot or other flags"
                }
            }
            return .wait(
                """
                this member was restored to revision \(claim.revision), and waits until a majority is restored from the same snapshot: \
                \(states.joined(separator: ", ")). To keep their data instead, remove this member, and add it with an empty directory
                """)
        }
        var told = claims(.holds(etcd.copy))
        told.restore = claim
        return convert(etcd.configuration(holders: etcd.copy.awaited), in: claim.cluster, claims: told)
    }

    private func convert(
        _ configuration: Configuration, in cluster: ClusterID, beside peers: [Hello] = [], claims: HelloFeatures,
        jump: ConversionPlan.Jump? = nil
    ) -> Step {
        let encoded = configuration.encode()
        guard encoded.count <= Configuration.maxBytes, let checked = try? Configuration(decoding: encoded) else {
            return .refuse(.identity("etcd's list of members cannot be converted: correct its names and URLs with etcd first"), nil)
        }
        let identity = Identity(member: own, name: plainHello.name, cluster: cluster, configuration: checked.encode())
        let plan = ConversionPlan(identity: identity, isShared: claims.restore != nil, peers: peers, claims: claims, jump: jump)
        return .work(.convert(plan, WorkReply { start, _ in start.finishConversion() }))
    }

    private func claims(_ state: ConversionClaim.State) -> HelloFeatures {
        var claims = HelloFeatures()
        claims.conversion = ConversionClaim(state, in: etcd.cluster)
        claims.isRestored = isRestored
        return claims
    }

    var notAMember: StartRefusal {
        .identity("the etcd member in \(settings.directory) is not in its cluster's member list. Add it again, with an empty directory")
    }

    private func describe(_ member: Configuration.Member, _ roster: Roster, state: (Hello) -> String) -> String {
        let contact = roster.contacts.first { $0.endpoints == member.endpoints }
        let reason = contact?.failure?.reason ?? contact?.hello.map(state) ?? "not asked"
        return "\(member.name.isEmpty ? "\(member.id)" : member.name) at \(contact?.endpoints[0] ?? "no address") (\(reason))"
    }
}
