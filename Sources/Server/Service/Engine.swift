import Archive
import Base
import Consensus
import Health
import Node
import Replica
import Start

/// The node and the input of its next turn. Services and peers read the node and add to the input; only `Member` steps it.
final class Engine {
    var node: Node
    let starter: StartRunner
    var input = NodeInput()
    var appliedTimes = AppliedTimes()
    /// From the start until `RootPassword` has found authentication on.
    var requiresAuth = false
    /// No client may be served.
    var awaitsRootPassword: Bool { requiresAuth && !node.replica.isAuthOn }

    /// The start reviews its findings only a few times a second.
    private var hasOutrunStart: Bool { node.replica.leader != nil && node.isListed }

    var obstacle: String? { hasOutrunStart ? nil : starter.start.obstacle }

    var diagnosis: Diagnosis {
        var diagnosis = starter.start.diagnosis
        guard hasOutrunStart else { return diagnosis }
        diagnosis.cause = .none
        diagnosis.explanation = ""
        diagnosis.archiveProblem = ""
        return diagnosis
    }

    init(_ node: consuming Node, startedBy starter: StartRunner) {
        self.node = node
        self.starter = starter
    }

    /// Also of one that is a member no more, as long as it is spoken to.
    func name(of id: MemberID) -> String { node.peer(id)?.name ?? node.replica.configuration[id]?.name ?? "member \(id)" }
}
