import Keyspace
import Admission
import Base
import EventLoop
import TLS

/// Hashes and checks passwords off the loop, and keeps those who guess from doing so fast.
///
/// Confined to the member's loop.
final class Passwords {
    enum Verdict {
        case right, wrong, tooMany
        case unchecked(TLSFailure)
    }

    private struct Guesser: Hashable {
        var host: Substring
        /// One of 256, by the user's name: a client with an old password does not lock out the other users on its host.
        var lane: UInt8
    }

    private let loop: Loop
    private let workers: Workers
    private let scheme: Password.Scheme
    /// By a digest of the attempt: a hundred clients that start with the same password cost one check.
    private var waiting: [Bytes: [(Verdict) -> Void]] = [:]
    private var waiterCount = 0
    /// Digests of attempts that were right lately: etcd's clients sign in again for every stream.
    private var confirmed: Set<Bytes> = []
    private let secret = secretBytes(32)
    private var guesses: [Guesser: RateLimiter] = [:]
    private var sweptAt = Instant.zero
    /// Checks that wait or run, by host. They go on when their clients have left.
    private var checks: [Substring: Int] = [:]

    /// Beyond any of these, the verdict is `tooMany`.
    private static let mostChecks = 4_096
    private static let mostChecksOfHost = 128
    private static let mostWaiters = 10_000
    private static let mostGuessers = 100_000
    /// A guesser has ten attempts at once, then one a second.
    private static let burst = Interval.seconds(10)

    init(_ loop: Loop, _ workers: Workers, scheme: Password.Scheme) { (self.loop, self.workers, self.scheme) = (loop, workers, scheme) }

    /// `completion` gets nil when too many are being hashed.
    func hash(_ password: Bytes, replacing old: Bytes, in flow: Flow, _ completion: @escaping (Result<Bytes, TLSFailure>?) -> Void) {
        workers.take(.password, for: flow, scratchBytes: Password.scratchBytes(for: password, scheme)) { [scheme] in
            guard case .success(let slot) = $0 else { return completion(nil) }
            slot.run({ Result { () throws(TLSFailure) in try Self.hash(password, replacing: old, scheme) } }, then: completion)
        }
    }

    /// Installers set the same password at every run. It keeps its hash, because a new one would end the user's watches.
    private static func hash(_ password: Bytes, replacing old: Bytes, _ scheme: Password.Scheme) throws(TLSFailure) -> Bytes {
        let new = try Password.hash(password, as: scheme)
        guard !old.isEmpty, (Password.bcryptCost(of: old) == nil) == (Password.bcryptCost(of: new) == nil) else { return new }
        return (try? Password.matches(password, old)) == true ? old : new
    }

    /// `hash` is empty when there is no such user, or it has no password.
    func check(
        _ password: Bytes, of user: Bytes, against hash: Bytes, from host: Substring, in flow: Flow,
        _ completion: @escaping (Verdict) -> Void
    ) {
        let guesser = Guesser(host: host, lane: digest(user)[0])
        if guesses.count >= Self.mostGuessers, loop.now - sweptAt >= .seconds(1) { forgetRestedGuessers() }
        // First of all: a quick answer to the right password would tell a guesser that the slow ones are wrong.
        guard guesses[guesser]?.wait(at: loop.now, burst: Self.burst) == nil, guesses.count < Self.mostGuessers else {
            return completion(.tooMany)
        }
        let attempt = digest(digest(user), digest(hash), password)
        guard !confirmed.contains(attempt) else { return completion(.right) }
        if waiting[attempt] == nil {
            guesses[guesser, default: RateLimiter()].use(1, of: 1, at: loop.now)
            guard waiting.count < Self.mostChecks, checks[host, default: 0] < Self.mostChecksOfHost else { return completion(.tooMany) }
            checks[host, default: 0] += 1
            workers.take(.password, for: flow, scratchBytes: Password.scratchBytes(for: password, known: hash, scheme)) { [self, scheme] in
                guard case .success(let slot) = $0 else { return finish(attempt, of: host, .tooMany) }
                slot.run({ Self.verdict(on: password, hash, scheme) }, then: { self.finish(attempt, of: host, $0) })
            }
        } else if waiterCount >= Self.mostWaiters {
            return completion(.tooMany)
        }
        waiterCount += 1
        waiting[attempt, default: []].append(completion)
    }

    private static func verdict(on password: Bytes, _ hash: Bytes, _ scheme: Password.Scheme) -> Verdict {
        do { return try Password.matches(password, hash, usual: scheme) ? .right : .wrong } catch { return .unchecked(error) }
    }

    /// Once a minute.
    func sweep() {
        confirmed = []
        forgetRestedGuessers()
    }

    private func forgetRestedGuessers() {
        sweptAt = loop.now
        guesses = guesses.filter { !$0.value.isRested(at: loop.now) }
    }

    private func finish(_ attempt: Bytes, of host: Substring, _ verdict: Verdict) {
        checks[host] = checks[host].flatMap { $0 > 1 ? $0 - 1 : nil }
        if case .right = verdict { confirmed.insert(attempt) }
        let completions = waiting.removeValue(forKey: attempt) ?? []
        waiterCount -= completions.count
        for completion in completions { completion(verdict) }
    }

    private func digest(_ parts: Bytes...) -> Bytes {
        var sum = SHA256()
        for part in [secret] + parts { sum.add(part) }
        return sum.finish()
    }
}
