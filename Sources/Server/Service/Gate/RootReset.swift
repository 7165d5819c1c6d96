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
        // An operator without root's password cannot finalize the upgrade.
        let isFinalizing = store.engine.node.replica.featureLevel < .rootResets
        store.requests.submitAsMember(isFinalizing ? .finalizeUpgrade : .change(.resetRoot(hash: hash, tag: Bytes(utf8: tag)))) { answer in
            switch answer.result.applied() {
            case .success where !isFinalizing:
                log.warning("reset root's password and ended its tokens, because of --reset-root-password", metadata: ["value": "\(tag)"])
            case .success:
                log.warning("finalized the upgrade, which --reset-root-password needs")
                store.gate.catchUp.wait { _ in attempt() }
            case .failure(let failure):
                if failure.code != logged { log.warning("--reset-root-password has to wait: \(failure.message)") }
                OneShot(store.loop).start(after: .seconds(1)) { attempt(after: failure.code) }
            }
        }
    }
}
