import Base
import EventLoop
import Glibc
import Logging

/// Reads a secret's file again every second, for as long as the process runs. One look follows another, each off the loop.
final class SecretWatch<Secret: Equatable & Sendable>: @unchecked Sendable {
    private enum Reading: Equatable {
        case valid(Secret)
        case invalid(String)
    }

    private let loop: Loop
    private let log: Logger
    private let read: () throws -> Secret
    private let adopt: (Secret) throws -> Void
    private var current: Secret
    private var last: Reading
    private var complaint: String?

    /// `adopt` is called after every look, with the secret that is to be in force.
    static func begin(
        _ path: String, holding current: Secret, on loop: Loop, log: Logger, read: @escaping () throws -> Secret,
        adopt: @escaping (Secret) throws -> Void
    ) {
        var status = stat()
        // A pipe can be read only once.
        let isFile = stat(path, &status) != 0 || status.st_mode & S_IFMT == S_IFREG
        SecretWatch(current, loop, log, isFile ? read : { current }, adopt).wait()
    }

    private init(
        _ current: Secret, _ loop: Loop, _ log: Logger, _ read: @escaping () throws -> Secret, _ adopt: @escaping (Secret) throws -> Void
    ) {
        (self.current, last, self.loop, self.log, self.read, self.adopt) = (current, .valid(current), loop, log, read, adopt)
    }

    private func wait() {
        OneShot(loop).start(after: .seconds(1)) { [self] in
            if !loop.work({ [self] in look() }, then: { [self] in wait() }) { wait() }
        }
    }

    private func look() {
        let reading: Reading
        do { reading = .valid(try read()) } catch { reading = .invalid("\(error)") }
        // The first half of a secret may be valid too, so a file must stay the same for a moment.
        guard exchange(&last, with: reading) == reading else { return }
        var problem: String?
        switch reading {
        case .valid(let secret): current = secret
        case .invalid(let reason): problem = reason
        }
        do { try adopt(current) } catch { problem = "\(error)" }
        if let problem, problem != complaint { log.error("the changed secret cannot be used; keeping the old one: \(problem)") }
        complaint = problem
    }
}
