public import Base
public import Consensus

/// What the files of a stopped etcd member say.
public struct EtcdData: Sendable {
    public let cluster: ClusterID
    public let copy: EtcdCopy
    /// With etcd's names, which may be empty or repeated. One that never started has no client URLs.
    let members: [Configuration.Member]
    /// The log removes these members, but that entry may not be committed.
    let leaving: [MemberID]
    let removed: [MemberID]
    /// For messages.
    public var path = "etcd's directory"
    /// What this member can hold, in bytes.
    public var quota: Int?

    public init(cluster: ClusterID, copy: EtcdCopy, members: [Configuration.Member], leaving: [MemberID], removed: [MemberID]) {
        self.cluster = cluster
        self.copy = copy
        self.leaving = leaving
        self.removed = removed
        self.members = members.sorted { $0.id < $1.id }
    }

    var isAlone: Bool { members.map(\.id) == [copy.member] }
    subscript(id: MemberID) -> Configuration.Member? { members.first { $0.id == id } }

    /// Keeps etcd's ids. A member that never started becomes a reservation, unless it is among the `holders` of a data directory.
    func configuration(holders: [MemberID]) -> Configuration {
        var kept = [Configuration.Member]()
        var reservations = [Configuration.Reservation]()
        // The converting member stays in any case, because only it has the data at first.
        let removed = removed + leaving.filter { $0 != copy.member }
        for var member in members where !removed.contains(member.id) {
            guard !member.clientURLs.isEmpty || member.id == copy.member || holders.contains(member.id) else {
                // With a name, its id would have to be the one that is derived for a founder.
                reservations.append(.init(id: member.id, peerURLs: member.peerURLs, isLearner: !member.isVoter))
                continue
            }
            if !Configuration.isName(member.name) || kept.contains(where: { $0.name == member.name }) { member.name = "\(member.id)" }
            kept.append(member)
        }
        return Configuration(members: kept, removed: removed.sorted(), reservations: reservations)
    }
}
