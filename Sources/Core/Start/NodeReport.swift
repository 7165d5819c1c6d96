import Base
import Consensus
public import Node
import Replica

/// What `Start` needs to know of a node.
public struct NodeReport: Sendable {
    let hello: Hello
    let configuration: Configuration
    let lastIndex: Index
    let lastWrite: Index
    let isLed: Bool
    let isLeader: Bool
    /// It follows a leader as a committed member.
    let isSettled: Bool
    let hasHadPlace: Bool
    let isRemoved: Bool
    /// The present leader has taken a client's write.
    let hasFreshWrite: Bool
    /// The members that it is connected to, and those at whose addresses somebody unsuitable answers.
    let reached: [String]
    let refused: [String]
    let whyNotEnrolled: String?

    public init(_ node: borrowing Node) {
        (hello, configuration, isRemoved) = (node.hello(to: 0), node.replica.configuration, node.replica.isRemoved)
        (lastIndex, lastWrite) = (node.replica.logEnds.last, node.replica.lastWrite.index)
        let isLed = node.replica.leader != nil && !node.replica.isRemoved
        (self.isLed, isLeader) = (isLed, node.replica.role == .leader)
        isSettled = isLed && !node.replica.isWarmingUp && node.replica.configuration[node.replica.id] != nil
        hasHadPlace = node.hasHadPlace
        hasFreshWrite = isLed && node.replica.lastWrite.term == node.replica.term
        reached = node.replica.configuration.members.filter { node.reaches($0.id) }.map(\.name)
        (refused, whyNotEnrolled) = (node.objections.map(\.name), node.whyNotEnrolled)
    }

    var voters: [Configuration.Member] { configuration.members.filter(\.isVoter) }
    /// Its log has its removal, which it may have stopped too early to see committed.
    var wasRetired: Bool { isRemoved || configuration.removed.contains(hello.from) }
    var isSoleVoter: Bool { configuration.voters == [hello.from] }
}
