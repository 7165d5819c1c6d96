import Base
import Consensus
import Logging
import Node
import Replica

/// Logs the progress of members that are far behind: this one, or on a leader, the others.
struct CatchUpLog {
    private let log: Logger
    private var lagging: [MemberID: ProgressLog] = [:]
    /// At the previous review: the commit index, and how far each member was.
    private var committed: Index = 0
    private var reached: [MemberID: Index] = [:]

    init(_ log: Logger) { self.log = log }

    /// Called once a second.
    mutating func review(_ engine: Engine) {
        let (view, commit) = (engine.node.replica.view, engine.node.replica.knownCommit)
        var lines: [MemberID: String] = [:]
        if let bytes = engine.node.replica.receivedSnapshotBytes, view.leader != nil {
            lines[view.id] = ProgressLog.text("receiving a snapshot", bytes: bytes, of: nil)
        } else if isCatchingUp(view.id, at: view.appliedIndex) {
            lines[view.id] = "catching up: applied entry \(view.appliedIndex) of \(commit)"
        }
        for peer in view.peers {
            if let (bytes, total) = engine.node.snapshotProgress(of: peer.id) {
                lines[peer.id] = ProgressLog.text("sending a snapshot to \(engine.name(of: peer.id))", bytes: bytes, of: total)
            } else if isCatchingUp(peer.id, at: peer.match) {
                lines[peer.id] = "\(engine.name(of: peer.id)) is catching up: it has entry \(peer.match) of \(commit)"
            }
        }
        lagging = lagging.filter { lines[$0.key] != nil }
        for (member, line) in lines { lagging[member, default: ProgressLog(log)].note(line) }
        (committed, reached) = (commit, [view.id: view.appliedIndex])
        for peer in view.peers { reached[peer.id] = peer.match }
    }

    /// More than one review behind, and advancing. A member that is down has no progress to report.
    private func isCatchingUp(_ member: MemberID, at index: Index) -> Bool { index < committed && index > reached[member] ?? index }
}
