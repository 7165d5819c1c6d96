@_spi(Sabotage) import Base
import Consensus
@_spi(Sabotage) import Start

/// Restores a running cluster member by member, twice, and checks what `RestoreChoice` decides.
struct RestoreRun {
    private let voters: [MemberID]
    private let sabotage: Sabotage?
    private var random: SplitMix64
    /// Nil for a member of the original cluster.
    private var members: [(claim: RestoreClaim, choice: RestoreChoice)?]
    /// Who has ever started in each cluster. A cluster's id is its place here, plus one.
    private var started: [[MemberID]]
    private var now = Instant.zero

    init(seed: UInt64, sabotage: Sabotage?) {
        (self.sabotage, random) = (sabotage, SplitMix64(seed: seed))
        voters = (0..<2 + Int(random.next(below: 4))).map(EtcdModel.id)
        (members, started) = (voters.map { _ in nil }, [voters])
    }

    /// The first broken rule, if any.
    mutating func run() -> String? {
        let losesAnswers = random.next(below: 2) == 0
        for _ in 0..<2 {
            let (digest, first) = (random.next(below: 2), Int(random.next(below: UInt64(voters.count))))
            for turn in voters.indices {
                let place = (first + turn) % voters.count
                var choice = RestoreChoice(member: voters[place], voters: voters, digest: digest)
                choice.sabotage = sabotage
                members[place] = (RestoreClaim(digest: digest, revision: 1), choice)
                for _ in 0..<random.next(below: 8) {
                    if let violation = step(Int(random.next(below: UInt64(voters.count))), losesAnswers) { return violation }
                }
            }
            for turn in 0..<2 * voters.count { if let violation = step(turn % voters.count, false) { return violation } }
            let clusters = Set(members.map { $0?.claim.cluster ?? 0 })
            if !losesAnswers, clusters.count > 1 || clusters.contains(0) { return "restored members do not form one cluster" }
        }
        return nil
    }

    private mutating func step(_ place: Int, _ losesAnswers: Bool) -> String? {
        guard var member = members[place], member.claim.cluster == 0 else { return nil }
        now = now + .seconds(1)
        var hellos: [Hello] = []
        for peer in voters.indices where peer != place && (!losesAnswers || random.next(below: 3) > 0) { hellos.append(hello(of: peer)) }
        switch member.choice.decide(hellos, now: now) {
        case .wait: break
        case .found:
            started.append([voters[place]])
            member.claim.cluster = ClusterID(UInt64(started.count))
        case .join(let cluster):
            if started[Int(cluster.rawValue) - 1].contains(voters[place]) { return "restored n\(place + 1) rejoins its old cluster" }
            if members.contains(where: { $0?.claim.cluster == cluster && $0?.claim.digest != member.claim.digest }) {
                return "n\(place + 1) joins a cluster that was restored from another snapshot"
            }
            started[Int(cluster.rawValue) - 1].append(voters[place])
            member.claim.cluster = cluster
        }
        members[place] = member
        return nil
    }

    private func hello(of place: Int) -> Hello {
        let cluster = members[place]?.claim.cluster ?? 1
        let listed = voters.map { id in
            var member = Configuration.Member(id: id, name: "\(id)", address: "\(id):1")
            if cluster != 0, started[Int(cluster.rawValue) - 1].contains(id) { member.clientURLs = ["http://\(id):2"] }
            return member
        }
        var features = HelloFeatures()
        features.restore = members[place]?.claim
        return Hello(
            cluster: cluster, from: voters[place], to: 0, features: features, name: "", address: "",
            configuration: cluster == 0 ? nil : PlacedConfiguration(index: 1, configuration: Configuration(members: listed)), version: "")
    }
}
