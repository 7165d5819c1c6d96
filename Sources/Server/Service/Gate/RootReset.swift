import Base
import Keyspace
import Logging
import Node
import Replica

/// `--reset-root-password TAG`: gives root the password of `--root-password-file`. The store records the tag in the same entry, so settings
/// that are rolled back, or that several members share, do not act again.
struct RootReset {
    let hash: Bytes
    let tag: String
    let store: Store
    let log: Logger

    /// `logged` is the code of the failure that was logged last.
    func attempt(after logged: Failure.Code? = nil) {
        guard !store.isStopping else { return }
        // An operator without root's password cannot finalize the upgrade. A higher level would rule out a rollback without need.
        let isRaising = store.engine.node.replica.featureLevel < .rootResets
        let reset = AuthChange.resetRoot(hash: hash, tag: Bytes(utf8: tag))
        store.requests.submitAsMember(isRaising ? .raiseLevel(to: .rootResets) : .change(reset)) { answer in
            switch answer.result.applied() {
            case .success where !isRaising:
                log.warning("reset root's password and ended its tokens, because of --reset-root-password", metadata: ["value": "\(tag)"])
            case .success:
                log.warning("raised the feature level to \(FeatureLevel.rootResets), which --reset-root-password needs")
                store.gate.catchUp.wait { _ in attempt() }
            case .failure(let failure):
                if failure.code != logged { log.warning("--reset-root-password has to wait: \(failure.message)") }
                OneShot(store.loop).start(after: .seconds(1)) { attempt(after: failure.code) }
            }
        }
    }
}
