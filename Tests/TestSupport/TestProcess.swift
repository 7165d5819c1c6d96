import Foundation
import Glibc

/// The one way in which Swift tests start a process. Dropping the last reference kills it.
///
/// Foundation's `Process` leaks at each run, which LeakSanitizer would report.
public final class TestProcess: Sendable {
    public struct Said: Equatable, Sendable {
        public let status: Int32
        /// Standard output and standard error, as they came.
        public let text: String

        public init(status: Int32, text: String) { (self.status, self.text) = (status, text) }
    }

    private let pid: pid_t
    private let ended = Locked<Int32?>(nil)
    private let frozen = Locked(false)

    /// Runs a program to its end.
    public static func run(_ arguments: [String], within seconds: Double = 120) async throws -> Said {
        let log = NSTemporaryDirectory() + "swiftwater-said-\(UUID().uuidString)"
        defer { unlink(log) }
        let status = try await TestProcess(arguments, log: log).waitForExit(within: seconds)
        return Said(status: status, text: try String(contentsOfFile: log, encoding: .utf8))
    }

    /// Its output is appended to the file `log`.
    public init(_ arguments: [String], log: String) throws {
        var actions = posix_spawn_file_actions_t()
        posix_spawn_file_actions_init(&actions)
        defer { posix_spawn_file_actions_destroy(&actions) }
        posix_spawn_file_actions_addopen(&actions, 0, "/dev/null", O_RDONLY, 0)
        posix_spawn_file_actions_addopen(&actions, 1, log, O_WRONLY | O_CREAT | O_APPEND, 0o644)
        posix_spawn_file_actions_adddup2(&actions, 1, 2)

        var attributes = posix_spawnattr_t()
        posix_spawnattr_init(&attributes)
        defer { posix_spawnattr_destroy(&attributes) }
        var none = sigset_t()
        sigemptyset(&none)
        var all = sigset_t()
        sigfillset(&all)
        posix_spawnattr_setsigmask(&attributes, &none)
        posix_spawnattr_setsigdefault(&attributes, &all)
        posix_spawnattr_setflags(&attributes, Int16(POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF))

        let words = arguments.map { strdup($0) } + [nil]
        defer { words.forEach { free($0) } }
        var pid: pid_t = 0
        let status = posix_spawnp(&pid, arguments[0], &actions, &attributes, words, environ)
        guard status == 0 else { throw TestFailure("\(arguments[0]): \(String(cString: strerror(status)))") }
        self.pid = pid
    }

    deinit {
        if exitStatus == nil {
            kill(pid, SIGKILL)
            var status: Int32 = 0
            waitpid(pid, &status, 0)
        }
    }

    /// How it ended, as a shell would say (128 + the signal's number for a killed one); nil while it runs.
    public var exitStatus: Int32? {
        ended.withLock { ended in
            if ended == nil {
                var status: Int32 = 0
                if waitpid(pid, &status, WNOHANG) == pid {
                    ended = status & 0x7f == 0 ? (status >> 8) & 0xff : 128 + (status & 0x7f)
                }
            }
            return ended
        }
    }

    public var isRunning: Bool { exitStatus == nil }
    public var isFrozen: Bool { frozen.now }

    public func signal(_ number: Int32) {
        if isRunning { kill(pid, number) }
    }

    /// SIGSTOP, and every thread has stopped when this returns.
    public func freeze() {
        frozen.withLock { $0 = true }
        signal(SIGSTOP)
        var info = siginfo_t()
        while waitid(P_PID, id_t(pid), &info, WSTOPPED | WEXITED | WNOWAIT) < 0, errno == EINTR {}
    }

    public func thaw() {
        signal(SIGCONT)
        frozen.withLock { $0 = false }
    }

    @discardableResult
    public func waitForExit(within seconds: Double = 60) async throws -> Int32 {
        try await eventually("process \(pid) ends", within: seconds) { self.exitStatus != nil }
        return exitStatus!
    }

    /// SIGKILL, and the process is gone when this returns.
    public func killNow() async throws {
        signal(SIGKILL)
        try await waitForExit()
    }

    /// A number in `/proc/PID/status`, such as `VmRSS`.
    public func statusField(_ name: String) throws -> Int {
        let lines = try String(contentsOfFile: "/proc/\(pid)/status", encoding: .utf8).split(separator: "\n")
        let digits = lines.first { $0.hasPrefix(name + ":") }?.filter(\.isNumber)
        guard let number = digits.flatMap({ Int($0) }) else { throw TestFailure("process \(pid) has no \(name)") }
        return number
    }
}
