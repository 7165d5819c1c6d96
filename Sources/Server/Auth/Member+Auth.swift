import Base
import GRPC
import Keyspace
import Node
import Replica
import TLS
import Wire

// The Auth service (proto/swiftwater/v1/auth.proto), and what it shares with etcd's.
extension Member {
    /// Bytes of a request that strangers may send, and of a change of users.
    public static let maxAuthMessageBytes = 8 << 10

    func registerAuthService() {
        register(auth: Wire.Path.authSignIn) { [self] call, message throws(Wire.DecodeFailure) in
            signIn(call, try codec.decodeSignIn(message)) { [codec] in codec.encodeToken($0) }
        }
        register(auth: Wire.Path.authSignOut) { [self] call, _ in
            if let refusal = node.replica.refusal(of: .signedIn, to: call.caller) { return call.fail(refusal.failure) }
            // Only a token that is known costs an entry: no quota counts this call.
            guard node.replica.auth.hasToken(call.caller) || !node.replica.isAuthOn else { return call.reply(Bytes()) }
            propose(.signOut(token: call.caller.credential), as: .member, for: call) { Bytes() }
        }
        register(auth: Wire.Path.authChange) { [self] call, message throws(Wire.DecodeFailure) in
            obey(try codec.decodeAuthRequest(message), for: call) { Bytes() }
        }
        register(auth: Wire.Path.authDescribe) { [self] call, message throws(Wire.DecodeFailure) in
            guard try codec.decodeDescribeAuth(message) else { return describeCaller(of: call) }
            read(for: call, .root) { keyspace, _ in
                Wire.Codec().encode(Wire.AuthReport(isOn: keyspace.auth.isOn, users: keyspace.auth.users, roles: keyspace.auth.roles))
            }
        }
    }

    func register(auth path: String, _ handle: @escaping (ServerCall, RawSpan) throws(Wire.DecodeFailure) -> Void) {
        server.register(reading: path, maxMessageBytes: Self.maxAuthMessageBytes, handle)
    }

    /// As this member knows it: the page asks, also without a majority.
    private func describeCaller(of call: ServerCall) {
        let auth = node.replica.auth
        let users = auth[call.caller].map { [$0] } ?? []
        call.reply(
            codec.encode(Wire.AuthReport(isOn: auth.isOn, users: users, roles: users.flatMap(\.roles).compactMap { auth[role: $0] })))
    }

    /// `answer` gets the new token.
    func signIn(_ call: ServerCall, _ attempt: (user: Bytes, password: Bytes), _ answer: @escaping (String) -> Bytes) {
        let visit = call.visit ?? Visit(call)
        // A member that is cut off says so at once, and the client asks another.
        if node.replica.leader == nil, let silence = node.replica.leaderHeard, silence > options.electionTimeout + .seconds(2) {
            return call.fail(Dismissal(failure: .unjudged))
        }
        catchUp { [self] isCurrent in
            guard isCurrent else { return call.fail(Dismissal(failure: .unjudged)) }
            guard node.replica.isAuthOn else { return call.fail(Dismissal(failure: AuthRefusal.isOff.failure)) }
            // A name that no user has may be a password in the wrong field: it stays out of the audit trail.
            let user = node.replica.auth[user: attempt.user] ?? User(Bytes())
            visit.name = user.name
            passwords.check(attempt.password, of: attempt.user, against: user.passwordHash, from: visit.host) { [self] verdict in
                switch verdict {
                case .tooMany: call.fail(Dismissal(failure: .tooManyAttempts, retryAfter: 1))
                case .wrong: call.fail(Dismissal(failure: AuthRefusal.wrongPassword.failure))
                case .right:
                    if !user.isRoot, let dismissal = countRequest(of: user.name, user.quota) { return call.fail(dismissal) }
                    let token = secretBytes(24).array.map { String(Int($0) + 256, radix: 16).dropFirst() }.joined()
                    let change = AuthChange.signIn(user: user.name, hash: user.passwordHash, token: Caller(token: Bytes(utf8: token)))
                    propose(change, as: .member, for: call) { answer(token) }
                }
            }
        }
    }

    func obey(_ request: Wire.AuthRequest, for call: ServerCall, _ answer: @escaping () -> Bytes) {
        func hashing(_ password: Bytes, _ change: @escaping (_ hash: Bytes) -> AuthChange) {
            guard !password.isEmpty else { return propose(change(Bytes()), as: call.caller, for: call, answer) }
            passwords.hash(password) { [self] hash in
                guard let hash else { return call.fail(Dismissal(failure: .tooManyWaiting, retryAfter: 1)) }
                propose(change(hash), as: call.caller, for: call, answer)
            }
        }
        switch request {
        case .addUser(let name, let password): hashing(password) { .user(name, .add(hash: $0)) }
        case .setPassword(let name, let password): hashing(password) { .user(name, .setPassword(hash: $0)) }
        case .change(let change):
            if let failure = refusal(ofHashIn: change) { return call.fail(failure) }
            propose(change, as: call.caller, for: call, answer)
        }
    }

    /// Each step doubles the time of a sign-in, during which all others wait. etcd's default is 10.
    private static let bcryptCosts = 4...16

    /// Checks a `hashedPassword` of etcd's API.
    private func refusal(ofHashIn change: AuthChange) -> Failure? {
        switch change {
        case .user(_, .add(let hash)), .user(_, .setPassword(let hash)):
            guard !hash.isEmpty else { return nil }
            guard let cost = Password.bcryptCost(of: hash), Self.bcryptCosts.contains(cost) else {
                return Failure(.invalidArgument, "hashedPassword is not a bcrypt hash with a cost in \(Self.bcryptCosts)")
            }
            return node.replica.featureLevel < .quotas ? .needsFinalizing("hashedPassword") : nil
        default: return nil
        }
    }

    private func propose(_ change: AuthChange, as caller: Caller, for call: ServerCall, _ answer: @escaping () -> Bytes) {
        // Its line of the audit trail is written already, without this change.
        guard !call.isClosed else { return }
        call.visit?.note("\(change)")
        let waiter = PendingCalls.Waiter.then { [self] result in
            do throws(Failure) {
                _ = try result.applied().get()
                // So the change holds at this member's gate when its client hears of it.
                catchUp { _ in call.reply(answer()) }
            } catch {
                call.fail(Dismissal(failure: error))
            }
        }
        ask(.change(change), deadline: call.deadline, as: caller, for: waiter)
    }
}
