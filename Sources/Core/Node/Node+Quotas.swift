import Base
public import Consensus
public import Health
import LogFormat
import Replica

// A member whose quota or policy changes greets its peers again. Each asks back on its own connection, where it has checked who answers.
extension Node {
    mutating func resize(to limits: ReplicaLimits, _ parameters: Parameters) {
        replica.resize(to: limits, parameters)
        for peer in peers { greetForQuota(peer.id, at: now) }
    }

    /// Call it before the first step, and between steps. The greetings leave with the next step.
    public mutating func announce(_ archive: ArchiveSettings) {
        announce(MemberPolicy(archive: archive, access: advertisement.policy.access))
    }

    public mutating func announce(_ access: AccessSettings) {
        announce(MemberPolicy(archive: advertisement.policy.archive, access: access))
    }

    private mutating func announce(_ policy: MemberPolicy) {
        guard advertisement.policy != policy else { return }
        advertisement.policy = policy
        for peer in peers { greetForQuota(peer.id, at: now) }
    }

    /// Of the connected members.
    var peerPolicies: [(member: Configuration.Member, policy: MemberPolicy)] {
        replica.configuration.members.compactMap { member in
            guard let peer = peer(member.id), peer.isGreeted, let hello = peer.hello else { return nil }
            return (member, hello.policy)
        }
    }

    /// Of the connected members that announce theirs.
    public var peerArchives: [(member: Configuration.Member, settings: ArchiveSettings)] {
        peerPolicies.compactMap { member, policy in policy.archive.map { (member, $0) } }
    }

    private mutating func notePolicy(announcedIn hello: Hello) {
        guard hello.cluster == identity.cluster, hello.policy != MemberPolicy(), let peer = peer(hello.from), peer.isConnected else {
            return
        }
        guard peer.isGreeted else { return update(peer.id) { $0.announcedPolicy = hello.policy } }
        if hello.policy != peer.hello?.policy { greetForQuota(peer.id, at: now) }
    }

    mutating func noteQuota(announcedIn hello: Hello) {
        notePolicy(announcedIn: hello)
        guard hello.cluster == identity.cluster, let peer = peer(hello.from), peer.isConnected else { return }
        guard peer.isGreeted else { return update(peer.id) { $0.announcedQuota = hello.largerQuota ?? hello.quota } }
        if !hello.isStarting, (hello.quota, hello.largerQuota) != (peer.hello?.quota, peer.hello?.largerQuota) {
            greetForQuota(peer.id, at: now)
        }
    }

    /// The first answer on a connection may be older than what the peer has announced meanwhile.
    mutating func checkQuota(answeredIn hello: Hello) {
        guard let peer = peer(hello.from) else { return }
        update(peer.id) {
            $0.announcedQuota = nil
            $0.announcedPolicy = nil
        }
        let hasNewerPolicy = peer.announcedPolicy.map { $0 != hello.policy } == true
        if peer.exchangesQuota || hasNewerPolicy || peer.announcedQuota.map({ $0 != hello.largerQuota ?? hello.quota }) == true {
            greetForQuota(peer.id, at: now)
        }
    }

    /// The answer of a peer that was greeted already.
    mutating func takeQuota(of id: MemberID, from answer: Result<Hello, CallFailure>, _ turn: inout Turn) {
        guard peer(id)?.exchangesQuota == true else { return }
        guard case .success(let hello) = answer, hello.from == id, hello.cluster == identity.cluster, !hello.isStarting else {
            return greetForQuota(id, at: now + limits.greetingPause)
        }
        update(id) { $0.hello = hello }
        turn.greetings.append(Greeting(member: id, level: hello.featureLevel, quota: hello.quota, largerQuota: hello.largerQuota))
    }

    private mutating func greetForQuota(_ id: MemberID, at time: Instant) {
        update(id) { if $0.isConnected { ($0.exchangesQuota, $0.greetAt) = (true, min($0.greetAt, time)) } }
    }

    /// The voters that are known to hold no more than this.
    public func voters(limitedTo quota: Int) -> [String] {
        replica.configuration.members.filter { member in
            let hello = peer(member.id)?.hello
            let announced = replica.featureLevel >= .largerQuotas ? hello?.largerQuota ?? hello?.quota : hello?.quota
            return member.isVoter && (member.id == identity.member ? replica.ownQuota : announced) ?? .max <= quota
        }.map(\.name)
    }

    /// Who keeps the store's quota from rising above this.
    public func quotaLimits(at quota: Int) -> QuotaLimits {
        let all = replica.configuration.members.filter(\.isVoter)
        var found = QuotaLimits()
        found.absent = all.filter { $0.id != identity.member && peer($0.id)?.isGreeted != true }.map(\.name).sorted()
        let small = voters(limitedTo: quota).filter { !found.absent.contains($0) }.sorted()
        if small.count + found.absent.count < all.count { found.small = small }
        return found
    }
}
