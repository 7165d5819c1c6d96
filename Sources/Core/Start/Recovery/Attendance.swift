import Base
import Consensus
import Node

/// Which voters are there, by the newest configuration that a member or one of its peers knows.
struct Attendance {
    let quorum: Int
    /// The voters that answer and are not held, or are repairing their data.
    var present = 0
    /// The voters that have neither answered, nor been replaced at their addresses.
    var silent: [String] = []
    /// The voters that are not running with their data.
    var absent: [String] = []
    /// Those that are there need no help to elect a leader.
    var canElect = false
}

extension ClusterCheck {
    var attendance: Attendance {
        let counted = fellows.filter { !$0.isRemoved && (dispute(with: $0) == nil || $0.isLed) }
        let newer = counted.filter { $0.configurationIndex > own.hello.configuration?.index ?? 0 }
        let newest = newer.max { $0.configurationIndex < $1.configurationIndex }
        let configuration = newest?.configuration ?? own.configuration
        var found = Attendance(quorum: configuration.quorum)
        for voter in configuration.members.sorted(by: { $0.name < $1.name }) where voter.isVoter {
            let isRepairing = roster.contacts.contains { $0.name == voter.name && $0.failure?.cause == .repairing }
            let answers = counted.contains { $0.hello.from == voter.id && !$0.isHeld }
            let isAccountedFor = roster.answers.contains { answer in
                answer.hello.from == voter.id ? answer.cluster != 0 || answer.belongs(to: cluster) : answer.hello.name == voter.name
            }
            if voter.id == own.id {
                if record.hold == nil { found.present += 1 }
                continue
            }
            if answers || isRepairing { found.present += 1 } else if !isAccountedFor { found.silent.append(voter.name) }
            if !isRepairing, !fellows.contains(where: { $0.hello.from == voter.id }) { found.absent.append(voter.name) }
        }
        let voters = reachableCopies.filter { copy in
            let isCounted = copy.id == own.id || counted.contains { $0.hello.from == copy.id }
            // etcd's files are converted only when every voter answers.
            let isUsable = !copy.isDamaged && copy.hold == nil && (!copy.isEtcds || found.absent.isEmpty)
            return isCounted && isUsable && configuration[copy.id]?.isVoter == true
        }
        // A member that knows of committed entries votes only for a log that has them.
        let longest = voters.map(\.state.end.index).max() ?? 0
        let isKnownToVoter = longest >= newest?.configurationIndex ?? own.hello.configuration?.index ?? 0
        found.canElect = isKnownToVoter && voters.count { $0.state.committed <= longest } >= found.quorum
        return found
    }
}
