import DequeModule
import Base
import EventLoop
import TLS

/// Hashes and checks passwords on a thread of its own, and keeps those who guess from doing so fast.
///
/// Confined to the member's loop.
final class Passwords {
    enum Verdict { case right, wrong, tooMany }

    private struct Guesser: Hashable {
        var host: Substring
        /// One of 256, by the user's name: a client with an old password does not lock out the other users on its host.
        var lane: UInt8
    }

    private typealias Job = @Sendable () -> (attempt: Bytes, hash: Bytes?)

    private let loop: Loop
    private lazy var thread = WorkerThread<Job, (attempt: Bytes, hash: Bytes?)>(
        loop, name: "passwords", capacity: 1, work: { $0() }, onOutcomes: { [unowned self] in finish($0) })
    /// By a digest of the attempt: a hundred clients that start with the same password cost one check.
    private var waiting: [Bytes: [(Bytes?) -> Void]] = [:]
    private var waiterCount = 0
    /// Digests of attempts that were right lately: etcd's clients sign in again for every stream.
    private var confirmed: Set<Bytes> = []
    private let secret = secretBytes(32)
    private var guesses: [Guesser: RateLimiter] = [:]
    private var sweptAt = Instant.zero
    /// Hosts take turns at the thread, so one that guesses delays itself and hardly anybody else.
    private var jobs: [Substring: Deque<Job>] = [:]
    private var hosts = Deque<Substring>()

    /// Beyond any of these, the verdict is `tooMany`.
    private static let mostChecks = 4_096
    private static let mostChecksOfHost = 128
    private static let mostWaiters = 10_000
    private static let mostGuessers = 100_000
    /// A guesser has ten attempts at once, then one a second.
    private static let burst = Interval.seconds(10)

    init(_ loop: Loop) { self.loop = loop }

    /// `completion` gets nil when too many are being hashed.
    func hash(_ password: Bytes, _ completion: @escaping (Bytes?) -> Void) {
        let attempt = secretBytes(16)
        guard run({ (attempt, Password.hash(password)) }, for: "", most: Self.mostChecks) else { return completion(nil) }
        waiting[attempt] = [completion]
    }

    /// `hash` is empty when there is no such user, or it has no password.
    func check(_ password: Bytes, of user: Bytes, against hash: Bytes, from host: Substring, _ completion: @escaping (Verdict) -> Void) {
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
            guard waiting.count < Self.mostChecks, run({ (attempt, Password.matches(password, hash) ? hash : nil) }, for: host) else {
                return completion(.tooMany)
            }
            waiting[attempt] = [{ [unowned self] in if $0 != nil { confirmed.insert(attempt) } }]
        }
        // The first of an attempt always finds room.
        guard waiterCount < Self.mostWaiters || waiting[attempt]?.count == 1 else { return completion(.tooMany) }
        waiterCount += 1
        waiting[attempt, default: []].append { [unowned self] in
            waiterCount -= 1
            completion($0 == nil ? .wrong : .right)
        }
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

    private func run(_ job: @escaping Job, for host: Substring, most: Int = Passwords.mostChecksOfHost) -> Bool {
        guard jobs[host]?.count ?? 0 < most else { return false }
        if jobs[host] == nil { hosts.append(host) }
        jobs[host, default: []].append(job)
        runNext()
        return true
    }

    private func runNext() {
        guard let host = hosts.first, var own = jobs[host], thread.submit(own.removeFirst()) else { return }
        hosts.removeFirst()
        jobs[host] = own.isEmpty ? nil : own
        if !own.isEmpty { hosts.append(host) }
    }

    private func finish(_ outcomes: [(attempt: Bytes, hash: Bytes?)]) {
        runNext()
        for (attempt, hash) in outcomes {
            for completion in waiting.removeValue(forKey: attempt) ?? [] { completion(hash) }
        }
    }

    private func digest(_ parts: Bytes...) -> Bytes {
        var sum = SHA256()
        for part in [secret] + parts { sum.add(part) }
        return sum.finish()
    }
}
