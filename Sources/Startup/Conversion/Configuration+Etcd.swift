import Base
import Consensus
import EtcdFiles
import MemberFiles
import Server

extension Configuration {
    /// Keeps etcd's ids. A member that never started becomes a reservation, unless it is among the `holders` of a data directory.
    init(_ etcd: EtcdMembership, convertedBy own: MemberID, holders: [MemberID] = []) throws(StartFailure) {
        var (members, reservations) = ([Member](), [Reservation]())
        // The converting member stays in any case, because only it has the data at first.
        let removed = etcd.removed + etcd.members.filter { $0.isLeaving && $0.id != own }.map(\.id)
        for old in etcd.members.sorted(by: { $0.id < $1.id }) where !removed.contains(old.id) {
            guard old.hasStarted || old.id == own || holders.contains(old.id) else {
                // With a name, its id would have to be the one that `Rendezvous` derives for a founder.
                reservations.append(Reservation(id: old.id, peerURLs: old.peerURLs, isLearner: old.isLearner))
                continue
            }
            // etcd allows empty and repeated names.
            let name = Configuration.isName(old.name) && !members.contains { $0.name == old.name } ? old.name : "\(old.id)"
            var member = Member(id: old.id, name: name, address: old.peerURLs.first?.endpointAddress ?? "", isVoter: !old.isLearner)
            (member.peerURLs, member.clientURLs) = (old.peerURLs, old.clientURLs)
            members.append(member)
        }
        let encoded = Configuration(members: members, removed: removed.sorted(), reservations: reservations).encode()
        guard encoded.count <= Self.maxBytes, let checked = try? Configuration(decoding: encoded) else {
            throw .identity("etcd's list of members cannot be converted: correct its names and URLs with etcd first")
        }
        self = checked
    }
}
