import Archive
import Base
import Consensus
import Node
import Replica

/// The node and the input of its next turn. Services and peers read the node and add to the input; only `Member` steps it.
final class Engine {
    var node: Node
    var input = NodeInput()
    var appliedTimes = AppliedTimes()
    /// From the start until `RootPassword` has found authentication on.
    var requiresAuth = false
    /// No client may be served.
    var awaitsRootPassword: Bool { requiresAuth && !node.replica.isAuthOn }

    init(_ node: consuming Node) { self.node = node }

    /// Also of one that is a member no more, as long as it is spoken to.
    func name(of id: MemberID) -> String { node.peer(id)?.name ?? node.replica.configuration[id]?.name ?? "member \(id)" }
}
