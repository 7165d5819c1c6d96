@_spi(Sabotage) import Base
import Consensus
import Node

// What the group's name tells an empty member.
extension ClusterSearch {
    /// It has the group's name, and no list names it as a founder.
    var onlyJoins: Bool { settings.onlyJoins(own.name) && sabotage != .joinerFounds }

    /// The members with data that answer at the group's addresses, and have no other token.
    var groupMembers: [Hello] { group.roster.contacts.compactMap(\.hello).filter { $0.cluster != 0 && !advertisement.contradicts($0) } }

    /// Why a cluster may be running at the group's addresses. A name without addresses is no reason, since many list only ready hosts.
    var groupObjection: String? {
        if let name = group.name, !group.isResolved { return "no name server has answered for \(name.host); check DNS" }
        for contact in group.roster.contacts {
            guard let objection = objection(at: contact) else { continue }
            return "at \(contact.endpoint.endpointAddress), \(objection)"
        }
        return nil
    }

    private func objection(at contact: Roster.Contact) -> String? {
        switch contact.outcome {
        case nil: return "nobody has answered yet"
        case .failure(let failure):
            if failure.isOfTLS { return "TLS fails: \(failure.reason)" }
            return contact.isBusy ? "a member is starting" : nil
        case .success(let hello):
            guard hello.cluster != 0 || hello.features.conversion != nil else { return nil }
            return "'\(hello.name.abridged)' has data\(advertisement.contradicts(hello) ? ", and another --cluster-token" : "")"
        }
    }

    /// For a member that only joins, and has found no cluster.
    var obstacleWithoutGroup: String {
        let waiting = "this member is empty, and finds no cluster to join at \(group.name?.description ?? "")"
        if let groupObjection { return "\(waiting): \(groupObjection)" }
        let restoring =
            settings.archive == nil
            ? "restore a backup on one host with 'swiftwater restore' (docs/operate/recovery.md)"
            : "stop one member, and start it again after you have run there: \(settings.restoreCommand(for: own))"
        return "\(waiting). It never founds one. Check DNS and the network. If every disk is lost, \(restoring)"
    }
}
