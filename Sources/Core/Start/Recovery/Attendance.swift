import Base
import Consensus
import Node

/// Which voters are there, by the newest configuration that a member or one of its peers knows.
struct Attendance {
    /// The voters that have neither answered, nor been replaced at their addresses.
    private(set) var silent: [String] = []
    /// The voters that are not running with their data.
    private(set) var absent: [String] = []
    /// Those that are there need no help to elect a leader.
    private(set) var canElect = false
    let quorum: Int

    init(_ evidence: Evidence) {
        let own = evidence.own
        let fellows = evidence.fellows
        let answers = evidence.relevantAnswers
        let counted = fellows.filter { !$0.isRemoved && (evidence.dispute(with: $0) == nil || $0.isLed) }
        let newest = counted.filter { $0.configurationIndex > own.configurationIndex }.max { $0.configurationIndex < $1.configurationIndex }
        let configuration = newest?.configuration ?? own.configuration
        quorum = configuration.quorum
        for voter in configuration.members.sorted(by: { $0.name < $1.name }) where voter.isVoter && voter.id != own.id {
            if evidence.roster.contacts.contains(where: { $0.name == voter.name && $0.failure?.cause == .repairing }) { continue }
            let isAccountedFor = answers.contains { answer in
                answer.hello.from == voter.id ? answer.cluster != 0 || answer.belongs(to: own.cluster) : answer.hello.name == voter.name
            }
            if !isAccountedFor { silent.append(voter.name) }
            if !fellows.contains(where: { $0.hello.from == voter.id }) { absent.append(voter.name) }
        }
        let voters = evidence.reachableCopies.filter { [absent] copy in
            let isCounted = copy.id == own.id || counted.contains { $0.hello.from == copy.id }
            // etcd's files are converted only when every voter answers.
            let isUsable = !copy.isDamaged && copy.hold == nil && (copy.hello.cluster != 0 || absent.isEmpty)
            return isCounted && isUsable && configuration[copy.id]?.isVoter == true
        }
        // A member that knows of committed entries votes only for a log that has them.
        let longest = voters.map(\.state.end.index).max() ?? 0
        let isKnownToVoter = longest >= newest?.configurationIndex ?? own.configurationIndex
        canElect = isKnownToVoter && voters.count { $0.state.committed <= longest } >= quorum
    }
}
