import Archive
import Base
import Consensus
import Node

/// One member's copy of its cluster's data.
struct Copy {
    let hello: Hello
    let state: CopyState
    let isDamaged: Bool

    var name: String { hello.name }
    var id: MemberID { hello.from }
    var sources: HelloFeatures.Sources? { hello.features.sources }
    var hold: Hold? { hello.features.record?.hold }
}

extension [Copy] {
    /// The higher last term wins, then the higher index (dissertation 3.6.1), and then the earlier place.
    var best: Copy? { self.max { $0.state.end < $1.state.end } }
}

extension Evidence {
    /// With this member's own, and by name, so that all members choose the same. A member that has since been lost does not count.
    var reachableCopies: [Copy] {
        var copies = [Copy(hello: hello(to: 0), state: own.copy, isDamaged: own.form == .damaged)]
        let answers = roster.answers + roster.busyAnswers.filter { $0.hello.features.copy != nil }
        for answer in answers where answer.belongs(to: cluster) && answer.hello.from != own.id {
            if copies.contains(where: { $0.name == answer.hello.name }) { continue }
            copies.append(Copy(hello: answer.hello, state: answer.copy, isDamaged: answer.hello.features.busy != nil))
        }
        return copies.sorted { $0.name < $1.name }
    }
}

extension ArchiveListing {
    /// What the last listing has shown of the cluster's own timeline.
    var copy: CopyState? {
        guard isReadable, let end = relatives?.ownEnd else { return nil }
        var archived = CopyState(end: LogPosition(index: end.index, term: end.term))
        archived.revision = end.revision
        archived.writtenMs = end.wallMs
        return archived
    }
}
