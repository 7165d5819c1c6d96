import Archive
@_spi(Sabotage) import Base
import Consensus
import Node

// Planted bugs withhold or falsify evidence, so that the rules stay as they are.
extension Evidence {
    func falsified(_ answer: Hello) -> Result<Hello, CallFailure> {
        var hello = answer
        let isFellow = hello.cluster == cluster
        let silence = CallFailure("no answer", isUndone: true)
        switch limits.sabotage {
        case .copyRuns where hello.from == own.id, .soleVoterAsksNobody where own.isSoleVoter: return .failure(silence)
        case .learnerForkIgnored where !isFellow && own.configuration[name: hello.name]?.isVoter == false: return .failure(silence)
        case .successorIgnored where !isFellow, .forcedVoterIgnored where !isFellow: hello.features.record = nil
        case .smallerRivalServes where !isFellow: hello.features.isWaking = true
        case .convertsUnasked where own.form == .etcd && isFellow: hello.features.auto = .leaderless
        case .betterCopyIgnored where isFellow: hello.features.copy.update { $0.end = min($0.end, own.copy.end) }
        case .setAsideWithoutQuorum where isFellow && own.isSoleVoter && !hasPassed:
            hello.features.auto = .led
            hello.configuration = hello.configuration.map { .init(index: $0.index, configuration: Configuration(members: [answer.sender])) }
        case .strangerFollowed where !isFellow && hello.cluster != 0:
            var lineage = record.lineage.child(of: cluster, after: 0)
            lineage.begin(atMs: 0)
            hello.features.record = StartRecord(cluster: hello.cluster, lineage: lineage)
        default: break
        }
        return .success(hello)
    }

    func falsified(_ answer: ArchiveAnswer) -> ArchiveAnswer {
        var answer = answer
        switch limits.sabotage {
        case .archivedSuccessorIgnored:
            answer.relatives.update { $0.descendants = [] }
            answer.relatives.update { $0.ancestors = [] }
        case .archivedCopyIgnored: answer.relatives.update { $0.ownEnd.update { $0.term = 0 } }
        default: break
        }
        return answer
    }
}
