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
    private var thread: WorkerThread<Job, (attempt: Bytes, hash: Bytes?)>?
    /// By a digest of the attempt: a hundred clients that start with the same password cost one check.
    private var waiting: [Bytes: [(Bytes?) -> Void]] = [:]
    /// Digests of attempts that were right lately: etcd's clients sign in again for every stream.
    private var confirmed: Set<Bytes> = []
    private let secret = secretBytes(32)
    private var guesses: [Guesser: Allowance] = [:]
    private var checksByHost: [Substring: Int] = [:]

    /// Beyond any of these, the verdict is `tooMany`.
    private static let mostChecks = 256
    private static let mostChecksOfHost = 32
    private static let mostGuessers = 100_000
    /// A guesser has ten attempts at once, then one a second.
    private static let burst = Interval.seconds(10)

    init(_ loop: Loop) { self.loop = loop }

    /// `completion` gets nil when too many are being hashed.
    func hash(_ password: Bytes, _ completion: @escaping (Bytes?) -> Void) {
        let attempt = secretBytes(16)
        guard run({ (attempt, Password.hash(password)) }) else { return completion(nil) }
        waiting[attempt] = [completion]
    }

    /// `hash` is empty when there is no such user, or it has no password.
    func check(_ password: Bytes, of user: Bytes, against hash: Bytes, from host: Substring, _ completion: @escaping (Verdict) -> Void) {
        let guesser = Guesser(host: host, lane: digest(user)[0])
        // First of all: a quick answer to the right password would tell a guesser that the slow ones are wrong.
        guard guesses[guesser]?.wait(at: loop.now, burst: Self.burst) == nil, guesses.count < Self.mostGuessers else {
            return completion(.tooMany)
        }
        let attempt = digest(digest(user), digest(hash), password)
        guard !confirmed.contains(attempt) else { return completion(.right) }
        if waiting[attempt] == nil {
            guesses[guesser, default: Allowance()].use(1, of: 1, at: loop.now)
            guard checksByHost[host, default: 0] < Self.mostChecksOfHost, waiting.count < Self.mostChecks,
                run({ (attempt, Password.matches(password, hash) ? hash : nil) })
            else { return completion(.tooMany) }
            checksByHost[host, default: 0] += 1
            waiting[attempt] = [
                { [unowned self] hash in
                    checksByHost[host] = checksByHost[host].flatMap { $0 > 1 ? $0 - 1 : nil }
                    if hash != nil { confirmed.insert(attempt) }
                }
            ]
        }
        waiting[attempt, default: []].append { completion($0 == nil ? .wrong : .right) }
    }

    /// Once a minute.
    func sweep() {
        confirmed = []
        guesses = guesses.filter { !$0.value.isRested(at: loop.now) }
    }

    private func run(_ job: @escaping Job) -> Bool {
        // Guessers leave room for root's new passwords.
        let thread =
            thread
            ?? WorkerThread(
                loop, name: "passwords", capacity: 2 * Self.mostChecks, work: { $0() },
                onOutcomes: { [unowned self] outcomes in
                    for (attempt, hash) in outcomes {
                        for completion in waiting.removeValue(forKey: attempt) ?? [] { completion(hash) }
                    }
                })
        self.thread = thread
        return thread.submit(job)
    }

    private func digest(_ parts: Bytes...) -> Bytes {
        var sum = SHA256()
        for part in [secret] + parts { sum.add(part) }
        return sum.finish()
    }
}
