import Base
import GRPC
import Keyspace

/// The calls that outlive the tokens with which they began. They end when the password changes that those tokens were given for.
///
/// Confined to the member's loop.
final class SignedInCalls {
    private struct Login: Hashable {
        let user: Caller
        let passwordHash: Bytes
    }

    /// Grouped, so that a change of users costs no work for each call.
    private var calls: [Login: [ObjectIdentifier: Call]] = [:]
    private var reviewedRevision: UInt64 = 0

    /// Does nothing for a caller without a token, such as one with a certificate.
    func add(_ call: Call, _ auth: AuthTable) {
        guard auth.hasToken(call.caller), let user = auth[call.caller] else { return }
        let login = Login(user: auth.userID(of: call.caller), passwordHash: user.passwordHash)
        let id = ObjectIdentifier(call)
        guard calls[login, default: [:]].updateValue(call, forKey: id) == nil else { return }
        call.whenEnded { [self] in
            calls[login]?[id] = nil
            if calls[login]?.isEmpty == true { calls[login] = nil }
        }
    }

    /// The calls of a deleted user end for lack of rights instead.
    func endOutdated(_ currentAuth: @autoclosure () -> AuthTable) {
        guard !calls.isEmpty else { return }
        let auth = currentAuth()
        guard exchange(&reviewedRevision, with: auth.revision) != auth.revision else { return }
        let outdated = calls.filter { login, _ in auth[login.user].map { $0.passwordHash != login.passwordHash } ?? false }
        // With this code, etcd's clients sign in again, and resume if they know the new password.
        for call in outdated.values.flatMap(\.values) { call.fail(Status(.unavailable, "the password has changed: sign in again")) }
    }
}
