import Base
import Consensus
import Console

/// The members of a configuration in a log entry or a snapshot.
package enum ConfigurationPrinter {
    package static func text(_ configuration: Configuration) -> String {
        configuration.members.sorted { $0.name < $1.name }.map(text).joined(separator: ", ")
    }

    private static func text(_ member: Configuration.Member) -> String {
        "\(member.name)=\(member.address)\(member.isVoter ? "" : " (learner)")"
            + (member.priority == 0 ? "" : " (priority \(member.priority))")
    }

    /// What a configuration entry changes, such as `promote n4`.
    static func changes(from old: Configuration, to new: Configuration) -> String {
        var changes = old.members.filter { new[$0.id] == nil }.map { "remove \($0.name)" }
        for member in new.members.sorted(by: { $0.name < $1.name }) {
            changes += old[member.id].map { self.changes(from: $0, to: member) } ?? ["add \(text(member))"]
        }
        for place in old.reservations where !new.reservations.contains(place) && !new.members.contains(where: { $0.claimed == place.id }) {
            changes.append("release the place of \(place.address)")
        }
        changes += new.reservations.filter { !old.reservations.contains($0) }.map { "reserve a place for \($0.address)" }
        return changes.isEmpty ? "no change" : changes.joined(separator: "; ")
    }

    private static func changes(from old: Configuration.Member, to new: Configuration.Member) -> [String] {
        var changes: [String] = []
        if new.name != old.name { changes.append("rename \(old.name) to \(new.name)") }
        switch new.standing {
        case old.standing: break
        case .voter: changes.append("promote \(new.name)")
        case .joining: changes.append("let \(new.name) vote once it has caught up")
        case .learner: changes.append(old.isVoter ? "demote \(new.name)" : "keep \(new.name) a learner")
        }
        if new.priority != old.priority { changes.append("give \(new.name) priority \(new.priority)") }
        if new.address != old.address {
            changes.append("move \(new.name) to \(new.address)")
        } else if new.peerURLs != old.peerURLs || new.clientURLs != old.clientURLs {
            changes.append("update the URLs of \(new.name)")
        }
        return changes
    }

    package static func json(_ configuration: Configuration) -> JSONText {
        .array(
            configuration.members.map { member in
                var fields: [(String, any JSONValue)] = [
                    ("name", member.name), ("address", member.address), ("id", "\(member.id)"), ("voter", member.isVoter),
                ]
                if member.priority > 0 { fields.append(("priority", Int(member.priority))) }
                return .of(fields)
            })
    }
}
