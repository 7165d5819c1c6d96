import Base
import Keyspace
import Node
import Replica
import TLS
import Wire

/// Signing in, and changes of users and roles.
public final class Accounts {
    /// Bytes of a request that strangers may send, and of a change of users.
    public static let maxMessageBytes = 8 << 10

    private let engine: Engine
    private let gate: Gate
    let passwords: Passwords

    init(_ engine: Engine, _ gate: Gate, _ passwords: Passwords) { (self.engine, self.gate, self.passwords) = (engine, gate, passwords) }

    /// As this member knows it: the page asks, also without a majority.
    public func describeCaller(of call: Call) -> Wire.AuthReport {
        let auth = engine.node.replica.auth
        let users = auth[call.caller].map { [$0] } ?? []
        return Wire.AuthReport(isOn: auth.isOn, users: users, roles: users.flatMap(\.roles).compactMap { auth[role: $0] })
    }

    public func signOut(_ call: Call, then: @escaping () -> Void) {
        if let refusal = gate.refusal(of: .signedIn, to: call) { return call.fail(refusal.failure) }
        // Only a token that is known costs an entry: no quota counts this call.
        guard engine.node.replica.auth.hasToken(call.caller) || !engine.node.replica.isAuthOn else { return then() }
        propose(.signOut(token: call.caller.credential), asMember: true, for: call, then)
    }

    public func signIn(_ call: Call, _ attempt: (user: Bytes, password: Bytes), then: @escaping (_ token: String) -> Void) {
        if let failure = engine.obstacleToJudging { return call.fail(failure) }
        // A member that is cut off says so at once, and the client asks another.
        if engine.node.replica.leader == nil, let silence = engine.node.replica.leaderHeard,
            silence > call.store.options.electionTimeout + .seconds(2)
        {
            return call.fail(.unjudged)
        }
        gate.catchUp.wait { [self] isCurrent in
            guard isCurrent else { return call.fail(.unjudged) }
            guard engine.node.replica.isAuthOn else { return call.fail(AuthRefusal.isOff.failure) }
            let lifetime = call.store.options.tokenLifetime
            guard lifetime == nil || engine.node.replica.featureLevel >= .reservations else {
                return call.fail(.needsFinalizing("--token-ttl"))
            }
            // A name that no user has may be a password in the wrong field: it stays out of the audit trail.
            let user = engine.node.replica.auth[user: attempt.user] ?? User(Bytes())
            call.visit?.name = user.name
            passwords.check(attempt.password, of: attempt.user, against: user.passwordHash, from: call.visit?.host ?? "", in: call.flow) {
                [self] verdict in
                switch verdict {
                case .tooMany: call.fail(Dismissal(failure: .tooManyAttempts, retryAfter: 1))
                case .wrong: call.fail(AuthRefusal.wrongPassword.failure)
                case .unchecked(let error): call.fail(Failure(.failedPrecondition, "cannot check the password: \(error)"))
                case .right:
                    if !user.isRoot, let dismissal = call.store.requests.throttle.judge(signingIn: user) { return call.fail(dismissal) }
                    let token = secretBytes(24).array.map { String(Int($0) + 256, radix: 16).dropFirst() }.joined()
                    let change = AuthChange.signIn(
                        user: user.name, hash: user.passwordHash, token: Caller(token: Bytes(utf8: token)), lifetime: lifetime)
                    propose(change, asMember: true, for: call) { then(token) }
                }
            }
        }
    }

    public func change(_ call: Call, _ request: Wire.AuthRequest, then: @escaping () -> Void) {
        func hashing(_ password: Bytes, replacing old: Bytes = Bytes(), _ change: @escaping (_ hash: Bytes) -> AuthChange) {
            guard !password.isEmpty else { return propose(change(Bytes()), for: call, then) }
            passwords.hash(password, replacing: old, in: call.flow) { [self] hash in
                switch hash {
                case nil: call.fail(Dismissal(failure: .tooManyWaiting, retryAfter: 1))
                case .failure(let error): call.fail(Failure(.failedPrecondition, "cannot hash the password: \(error)"))
                case .success(let hash): propose(change(hash), for: call, then)
                }
            }
        }
        switch request {
        case .addUser(let name, let password): hashing(password) { .user(name, .add(hash: $0)) }
        case .setPassword(let name, let password):
            let old = engine.node.replica.auth[user: name]?.passwordHash ?? Bytes()
            hashing(password, replacing: old) { .user(name, .setPassword(hash: $0)) }
        case .change(let change):
            if let failure = refusal(ofHashIn: change) { return call.fail(failure) }
            propose(change, for: call, then)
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
            return engine.node.replica.featureLevel < .quotas ? .needsFinalizing("hashedPassword") : nil
        default: return nil
        }
    }

    private func propose(_ change: AuthChange, asMember: Bool = false, for call: Call, _ then: @escaping () -> Void) {
        // Its line of the audit trail is written already, without this change.
        guard !call.isClosed else { return }
        call.visit?.note("\(change)")
        func answered(_ answer: Answer) {
            // So the change holds at this member's gate when its client hears of it.
            if call.value(of: answer.result.applied()) != nil { gate.catchUp.wait { _ in then() } }
        }
        if asMember { return call.store.requests.submitAsMember(.change(change), for: call, then: answered) }
        call.store.requests.submit(.change(change), for: call, .answer(call, answered))
    }
}
