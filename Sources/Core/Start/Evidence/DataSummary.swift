import Base
public import Consensus
import LogFormat
public import Node
import Replica

/// What the rules of a start know of the member's own data, whether it is intact, damaged or etcd's.
public struct DataSummary: Sendable {
    enum Form { case intact, damaged, etcd }

    let form: Form
    let cluster: ClusterID
    /// How the member introduces itself.
    var hello: Hello
    let configuration: Configuration
    /// The members whose addresses the data records.
    let recorded: [Configuration.Member]
    /// Of damaged data, as far as it can be read.
    var copy: CopyState
    /// The last entry of which the disk has anything.
    let heldThrough: Index
    /// Only intact data has a node.
    private(set) var node = NodeSummary()

    public init(_ node: borrowing Node) {
        form = .intact
        cluster = node.identity.cluster
        hello = node.hello(to: 0)
        configuration = node.replica.configuration
        recorded = node.replica.configuration.members
        copy = CopyState(end: node.replica.durableEnd)
        heldThrough = node.replica.durableEnd.index
        copy.revision = node.replica.revision
        copy.hasLeader = node.replica.leader != nil && !node.replica.isRemoved
        copy.committed = max(node.replica.logEnds.committed, node.replica.hasLostEntries ? node.replica.lostThrough : 0)
        self.node = NodeSummary(node, isLed: copy.hasLeader)
    }

    /// `Start` adds the member's address. `readable` is `Salvage.end`.
    public init(_ repair: Repair, readable: LogPosition) {
        let identity = repair.identity
        form = .damaged
        cluster = identity.cluster
        configuration = repair.configuration
        recorded = repair.configuration.members
        hello = Hello(
            cluster: cluster, from: identity.member, to: 0, name: identity.name, address: "", configuration: repair.own.configuration,
            version: "")
        copy = CopyState(end: readable)
        copy.committed = repair.own.committed
        heldThrough = repair.own.end.index
    }

    init(_ etcd: EtcdData, _ hello: Hello) {
        form = .etcd
        cluster = etcd.cluster
        self.hello = hello
        copy = CopyState(end: etcd.copy.end)
        heldThrough = etcd.copy.end.index
        configuration = etcd.configuration(holders: etcd.members.map(\.id))
        recorded = etcd.members
    }

    var id: MemberID { hello.from }
    var name: String { hello.name }
    var isLed: Bool { copy.hasLeader }
    var configurationIndex: Index { hello.configuration?.index ?? 0 }
    /// A committed configuration has it, and it follows a leader.
    var isAdmitted: Bool { node.isSettled && configurationIndex <= copy.committed }
    var voters: [Configuration.Member] { configuration.members.filter(\.isVoter) }
    /// Its log has its removal, which it may have stopped too early to see committed.
    var wasRetired: Bool { node.isRemoved || configuration.removed.contains(id) }
    /// The rules for a sole voter compare logs, so they wait until the log can be read.
    var isSoleVoter: Bool { form == .intact && configuration.voters == [id] }
    /// A member goes on believing in a dead leader for an election timeout, but its connections break at once.
    var reachesQuorum: Bool { voters.count { $0.id == id || node.reached.contains($0.name) } >= configuration.quorum }
}

/// The state of the node that was built from the data.
struct NodeSummary: Sendable {
    var lastIndex: Index = 0
    var lastWrite: Index = 0
    var isLeader = false
    /// It follows a leader as a committed member.
    var isSettled = false
    var hasHadPlace = false
    var mayNeedAdministrator = false
    var isRemoved = false
    /// The present leader has taken a client's write.
    var hasFreshWrite = false
    /// The store is ahead of the disk, so its revision is not durable.
    var isAheadOfDisk = false
    /// The members that it is connected to, and those at whose addresses somebody unsuitable answers.
    var reached: [String] = []
    var refused: [String] = []
    var whyNotEnrolled: String?
}

extension NodeSummary {
    fileprivate init(_ node: borrowing Node, isLed: Bool) {
        lastIndex = node.replica.logEnds.last
        lastWrite = node.replica.lastWrite.index
        isLeader = node.replica.role == .leader
        isSettled = isLed && !node.replica.isWarmingUp && node.replica.configuration[node.replica.id] != nil
        hasHadPlace = node.hasHadPlace
        mayNeedAdministrator = node.mayNeedAdministrator
        isRemoved = node.replica.isRemoved
        hasFreshWrite = isLed && node.replica.lastWrite.term == node.replica.term
        isAheadOfDisk = node.replica.appliedIndex > node.replica.durableIndex
        reached = node.replica.configuration.members.filter { node.reaches($0.id) }.map(\.name)
        refused = node.objections.map(\.name)
        whyNotEnrolled = node.whyNotEnrolled
    }
}
