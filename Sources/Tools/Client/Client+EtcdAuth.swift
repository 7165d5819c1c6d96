import Base
import GRPC
import Wire

public struct EtcdLogin: Sendable {
    public var user: String
    public var password: String

    public init(user: String, password: String) { (self.user, self.password) = (user, password) }
}

// etcd forgets a token after five idle minutes, and may do so at a restart or a change of users.
extension Client {
    /// Signs in with `options.etcdLogin` if `status` calls for it. True: repeat the call, which was sent with `token`.
    func renews(_ token: String?, refusedWith status: Status, at path: MethodPath) async throws(ClientError) -> Bool {
        guard let login = options.etcdLogin, path != Self.authenticatePath,
            status.wantsToken || token ?? options.token == nil && status.isDenial
        else {
            return false
        }
        guard token == etcdToken else { return true }
        // Concurrent calls share one sign-in.
        let signIn = etcdSignIn ?? Task { await self.authenticate(login) }
        etcdSignIn = signIn
        if let failure = await signIn.value { throw failure }
        return true
    }

    /// Sends a request to one member, and again if the token had to be renewed.
    func attemptSignedIn(_ endpoint: Endpoint, _ path: MethodPath, _ message: Bytes, timeout: Interval) async -> UnaryResult {
        let token = etcdToken
        let result = await attempt(endpoint, path, message, timeout: timeout)
        // If the sign-in fails, the first refusal stands.
        guard (try? await renews(token, refusedWith: result.status, at: path)) == true else { return result }
        return await attempt(endpoint, path, message, timeout: timeout)
    }

    /// A token that a member has just accepted, for requests that do not go through this client.
    package func validToken() async throws(ClientError) -> String? {
        _ = try await status()
        return etcdToken ?? options.token
    }

    private func authenticate(_ login: EtcdLogin) async -> ClientError? {
        defer { etcdSignIn = nil }
        // etcd refuses even this call if it carries an expired token.
        etcdToken = nil
        do throws(ClientError) {
            let answer = try await call(Self.authenticatePath, codec.encodeSignIn(user: login.user, password: login.password), isSafe: true)
            etcdToken = try read(answer, isWrite: false, codec.decodeEtcdToken)
            return nil
        } catch {
            return error
        }
    }

    public func etcdAuthState() async throws(ClientError) -> Wire.Etcd.AuthState {
        do throws(ClientError) {
            return try read(try await call(Self.authStatusPath, Bytes(), isSafe: true), isWrite: false, codec.decodeEtcdAuthState)
        } catch {
            guard case .rejected(let status) = error.kind, status.code == .unimplemented else { throw error }
        }
        // etcd 3.4 lacks that call, but tells by the way in which it refuses a sign-in without a name.
        do throws(ClientError) { _ = try await call(Self.authenticatePath, Bytes(), isSafe: true) } catch {
            guard case .rejected(let status) = error.kind else { throw error }
            return Wire.Etcd.AuthState(isOn: status.code != .failedPrecondition, revision: nil)
        }
        throw unexpected
    }

    private static let authenticatePath = MethodPath("/etcdserverpb.Auth/Authenticate")
    private static let authStatusPath = MethodPath("/etcdserverpb.Auth/AuthStatus")
}
