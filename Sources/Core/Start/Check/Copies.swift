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
        var id: MemberID = 0
        var sources: HelloFeatures.Sources?
        var hold: Hold?
        var isDamaged = false
        var isEtcds = false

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
    /// For a remedy, which must not depend on a member that has since been lost.
    var reachableCopies: [Copies.Copy] { copies(of: roster.answers + roster.busyAnswers.filter { $0.hello.features.copy != nil }) }

    var archivedCopy: Copies.Copy? {
        guard let end = relatives?.ownEnd else { return nil }
        var archived = CopyState(end: LogPosition(index: end.index, term: end.term))
        archived.revision = end.revision
        archived.writtenMs = end.wallMs
        return Copies.Copy(member: nil, state: archived)
    }

    /// With this member's own.
    private func copies(of answers: [PeerAnswer]) -> [Copies.Copy] {
        var members = [Copies.Copy(hello(to: 0), own.copy)]
        members[0].isDamaged = own.form == .damaged
        for answer in answers where answer.belongs(to: cluster) && answer.hello.from != own.id {
            if !members.contains(where: { $0.member == answer.hello.name }) { members.append(Copies.Copy(answer.hello, answer.copy)) }
        }
        return members.sorted { $0.member ?? "" < $1.member ?? "" }
    }
}

extension Copies.Copy {
    fileprivate init(_ hello: Hello, _ state: CopyState) {
        let features = hello.features
        self.init(
            member: hello.name, state: state, committed: features.copy == nil ? hello.succession.through : 0, id: hello.from,
            sources: features.sources, hold: features.record?.hold, isDamaged: features.busy != nil, isEtcds: hello.cluster == 0)
    }
}
