import Base
import Keyspace
import Node
import Replica

// A client of etcd's API reads locally at the member that has just acknowledged its write or its compaction.
extension World {
    func readBack(_ outcome: Outcome, at member: Machine) {
        guard let process = member.process else { return }
        let compacted = if case .compacted(let earliest) = outcome.result { earliest } else { UInt64(0) }
        member.ownWrites.note(revision: outcome.revision, compacted: compacted)
        let freshness = member.ownWrites.freshness(
            for: .local, revision: process.node.replica.revision, compacted: process.node.replica.compactedRevision)
        let waiter = Waiter.writer(revision: outcome.revision, compacted: compacted)
        ask(member, .read(.single(.ping), freshness), for: waiter, until: member.clock.instant(at: now) + .seconds(1))
    }

    func give(_ result: Answer.Result, toWriterOf revision: UInt64, compacted: UInt64, _ member: Machine) {
        guard case .outcome(let outcome) = result, let known = member.process?.node.replica.compactedRevision else { return }
        guard outcome.revision < revision || known < compacted else { return }
        let what = "acknowledged revision \(revision), compacted to \(compacted), and shows \(outcome.revision), compacted to \(known)"
        report("own-writes", member, what)
    }
}
