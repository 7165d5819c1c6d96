import Base
import Consensus
import Node
import Replica

/// Waits until this member has applied all that was acknowledged. All who wait share one read, so strangers cannot fill the replica.
final class CatchUp {
    private static let mostWaiting = 10_000

    private let engine: Engine
    private let requests: Requests
    /// Those who came after the read in flight began.
    private var waiting: [(Bool) -> Void] = []
    private var isReading = false
    /// False from the start until this member knows the present users. It may be replaying a log that turns authentication on later.
    private(set) var isSettled: Bool

    init(_ engine: Engine, _ requests: Requests, isSettled: Bool) {
        (self.engine, self.requests, self.isSettled) = (engine, requests, isSettled)
        if !isSettled { wait { _ in } }
    }

    /// `isCurrent` is false when the member cannot find out.
    func wait(then: @escaping (_ isCurrent: Bool) -> Void) {
        guard waiting.count < Self.mostWaiting else { return then(false) }
        waiting.append(then)
        read()
    }

    private func read() {
        guard !isReading, !waiting.isEmpty else { return }
        requests.submitAsMember(.presentRevision) { [self, waiting] answer in
            isReading = false
            read()
            let isCurrent = if case .failed = answer.result { false } else { true }
            if !isSettled { isSettled = isCurrent || hasReplayedAlone }
            for then in waiting { then(isCurrent) }
        }
        (waiting, isReading) = ([], true)
    }

    /// There is no leader to ask, and this member has applied all that it knows to be committed: LOCAL reads must work then.
    private var hasReplayedAlone: Bool {
        let view = engine.node.replica.view
        return view.leader == nil && view.configuration[view.id] != nil && engine.node.replica.appliedIndex >= view.commitIndex
            && !engine.node.replica.mayTurnAuthOn
    }
}
