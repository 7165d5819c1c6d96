import Archive
import Base
import Consensus
import Node

/// The copies of one cluster's data that a member knows of.
struct Copies {
    struct Copy {
        /// Nil for the archive.
        let member: String?
        let state: CopyState
        /// How far an earlier version has committed, whose last term may be unknown.
        var committed: Index = 0

        var text: String { Copies.text(member ?? "the archive", state) }
    }

    /// Members by name, and then the archive, so that all members print the same.
    let all: [Copy]

    /// The higher last term wins, then the higher index (dissertation 3.6.1), and then the earlier place.
    var best: Copy? { all.reduce(nil) { best, next in best.map { $0.state.end >= next.state.end ? $0 : next } ?? next } }

    static func text(_ holder: String, _ state: CopyState) -> String {
        let position = "entry \(state.end.index) of term \(state.end.term)"
        let details = (state.revision > 0 ? [position] : []) + (state.writtenMs > 0 ? [WallTime.text(state.writtenMs)] : [])
        return "\(holder) has \(state.revision > 0 ? "revision \(state.revision)" : position)"
            + (details.isEmpty ? "" : " (\(details.joined(separator: ", ")))")
            + (state.committed > state.end.index ? " and lacks committed entries up to \(state.committed)" : "")
    }
}

extension ClusterCheck {
    /// For a force. A member that has answered once still counts, since it may only be restarting.
    var knownCopies: Copies { copies(at: roster.contacts) }
    /// For advice, which must not depend on a member that has since been lost.
    var reachableCopies: Copies { copies(at: roster.contacts.filter { $0.hello != nil || $0.failure?.cause == .starting }) }

    /// Damaged data does not count, because it cannot be forced.
    private func copies(at contacts: [Roster.Contact]) -> Copies {
        var members = own.form == .damaged ? [] : [Copies.Copy(member: own.name, state: own.copy)]
        for contact in contacts {
            guard let answer = contact.lastHello.map({ PeerAnswer(contact, $0) }), answer.belongs(to: cluster), answer.hello.from != own.id,
                !members.contains(where: { $0.member == answer.hello.name })
            else { continue }
            let committed = answer.hello.features.copy == nil ? answer.hello.succession.through : 0
            members.append(Copies.Copy(member: answer.hello.name, state: answer.copy, committed: committed))
        }
        members.sort { $0.member ?? "" < $1.member ?? "" }
        guard let end = relatives?.ownEnd else { return Copies(all: members) }
        var archived = CopyState(end: LogPosition(index: end.index, term: end.term))
        archived.revision = end.revision
        archived.writtenMs = end.wallMs
        return Copies(all: members + [Copies.Copy(member: nil, state: archived)])
    }
}
