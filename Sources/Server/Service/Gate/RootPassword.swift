import Base
import EventLoop
import Keyspace
import Logging
import Node
import Replica
import TLS

/// `--root-password-file`: a member that finds authentication off at its start gives root that password, and turns authentication on.
/// Each step follows from the current users, so several members can do this at once, and a crash leaves nothing half done.
struct RootPassword {
    private let password: Bytes
    private let store: Store
    private let log: Logger

    init(_ password: Bytes, _ store: Store, log: Logger) { (self.password, self.store, self.log) = (password, store, log) }

    /// `verified` is a hash that is known to match the password.
    func enforce(verified: Bytes? = nil) {
        guard !store.isStopping else { return }
        store.engine.requiresAuth = true
        store.gate.catchUp.wait { isCurrent in
            guard isCurrent else { return retry() }
            let known = store.engine.node.replica.auth[user: User.root]?.passwordHash ?? Bytes()
            if known == verified { return step(with: known, from: known) }
            _ = store.loop.work { [password, scheme = store.options.passwordHash] in
                // A hash that OpenSSL cannot check counts as another password, so that a reset can replace it.
                let isKnown = !known.isEmpty && (try? Password.matches(password, known)) == true
                return Result { () throws(TLSFailure) in isKnown ? known : try Password.hash(password, as: scheme) }
            } then: {
                switch $0 {
                case .success(let hash): step(with: hash, from: known)
                case .failure(let error): log.error("cannot use --root-password-file: \(error)")
                }
            }
        }
    }

    private func step(with hash: Bytes, from known: Bytes) {
        let auth = store.engine.node.replica.auth
        guard auth[user: User.root]?.passwordHash ?? Bytes() == known else { return enforce() }
        let change = auth.nextChange(toEnableWithRootHash: hash)
        let resetTag = store.options.rootResetTag.flatMap { auth.hasResetRoot(tag: Bytes(utf8: $0)) ? nil : $0 }
        if change != nil || resetTag != nil, let problem = store.options.rootPasswordProblem { return store.options.refuseSetting(problem) }
        guard let change else {
            store.engine.requiresAuth = false
            if let resetTag { return RootReset(hash: hash, tag: resetTag, store: store, log: log).attempt() }
            guard hash != known else { return }
            log.warning(
                """
                root has another password than --root-password-file, and keeps it: use 'user passwd root'. If that password is lost, give \
                --reset-root-password a value that it has never had (with Helm, auth.rbac.resetRootPassword)
                """)
            return
        }
        store.requests.submitAsMember(.change(change)) { answer in
            guard case .success = answer.result.applied() else { return retry() }
            if change == .enable { log.notice("turned authentication on, with the password of --root-password-file") }
            enforce(verified: hash)
        }
    }

    private func retry() { OneShot(store.loop).start(after: .milliseconds(200)) { enforce() } }
}
