import Base
import GRPC
import Keyspace
import Wire

// Users and roles (docs/operate/users.md).
extension Client {
    /// Gives a token for `ClientOptions.token`.
    public func signIn(user: String, password: String) async throws(ClientError) -> String {
        // Not as a read, which is given up after a second: the password may have to wait for others.
        let request = codec.encodeSignIn(user: user, password: password)
        return try read(try await call(MethodPath(Wire.Path.authSignIn), request, isSafe: false), isWrite: false, codec.decodeToken)
    }

    /// Ends this client's token.
    public func signOut() async throws(ClientError) { _ = try await call(MethodPath(Wire.Path.authSignOut), Bytes(), isSafe: false) }

    /// This client's user with its roles; or, for root, all of them.
    public func describeAuth(all: Bool = false) async throws(ClientError) -> Wire.AuthReport {
        let answer = try await call(MethodPath(Wire.Path.authDescribe), codec.encodeDescribeAuth(all: all), isSafe: true)
        return try read(answer, isWrite: false, codec.decodeAuthReport)
    }

    public func changeAuth(_ request: Wire.AuthRequest) async throws(ClientError) {
        _ = try await call(MethodPath(Wire.Path.authChange), codec.encode(request), isSafe: false)
    }
}
