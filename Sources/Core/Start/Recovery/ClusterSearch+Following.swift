@_spi(Sabotage) import Base
import Consensus
import Node

// An empty member with a follow code or a `Destination` joins that cluster or a descendant, and never founds one.
extension ClusterSearch {
    private var code: FollowCode? { settings.isAutomatic ? nil : settings.followCode }
    var isFollowing: Bool { !settings.isAutomatic && (code != nil || destination != nil) }

    private var wanted: [ClusterID] { [code?.cluster, destination?.cluster].compactMap(\.self) }

    /// The flags may not name the member that has rebuilt the cluster, such as a standby.
    mutating func callBackIfFollowed(_ caller: Hello) {
        guard isFollowing, wanted.contains(where: caller.continues), HostPort(caller.address) != nil else { return }
        roster.mention((caller.name, [caller.endpoint(at: caller.address)]), until: now + settings.limits.urgency)
    }

    /// The member of the right cluster that knows its newest configuration.
    var followed: PeerAnswer? {
        guard isFollowing else { return nil }
        let found = roster.answers.filter { answer in
            let isGivenUp = answer.isHeld || code?.replaces(answer.cluster) == true && answer.cluster != destination?.cluster
            return wanted.contains(where: answer.hello.continues) && !isGivenUp && !answer.configuration.members.isEmpty
        }
        return found.max { $0.configurationIndex < $1.configurationIndex }
    }

    var followingStep: Step {
        guard let hello = followed?.hello, let members = hello.configuration?.configuration else {
            let cluster = destination?.cluster ?? code?.cluster ?? 0
            let addresses = roster.contacts.map(\.endpoint.endpointAddress).joined(separator: ", ")
            let isPatient = now < beganAt + settings.limits.leaderless
            return .wait(isPatient ? nil : "this member is empty, and follows cluster \(cluster), which does not answer at \(addresses)")
        }
        // Installers know these words.
        if settings.mode != .all, members[name: own.name] != nil, let refusal = refusal(by: members) { return .refuse(refusal) }
        return joining(through: hello)
    }

    /// With the cluster that they concern.
    var remedies: (cluster: ClusterID, all: [Remedy]) {
        if isFollowing {
            guard followed == nil else { return (0, []) }
            if let destination { return (destination.cluster, [.restore(archived: nil)]) }
            return code.map { ($0.cluster, [.unset($0)]) } ?? (0, [])
        }
        if sabotage == .remedyOmitsEmpty, roster.answers.contains(where: \.isHeld) { return (0, []) }
        let recovered = roster.answers.first {
            $0.isLed && $0.record?.lineage.ancestors.isEmpty == false && $0.configuration[name: own.name] == nil
        }
        guard !settings.isAutomatic, let recovered, let parent = recovered.record?.lineage.ancestors.first?.cluster else { return (0, []) }
        return (recovered.cluster, [.follow(Remedy.Follow(recovered.hello, replacing: parent, by: [hello(to: 0).follower], settings))])
    }
}
