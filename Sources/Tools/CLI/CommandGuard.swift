import Base
import Console
import Dispatch
import Glibc
import Synchronization

/// A process between this one and a supervised command. It kills the command and all its descendants if this process dies, even by
/// SIGKILL. `PR_SET_PDEATHSIG` would reach only the command, a process group would miss daemons, and a cgroup needs privileges.
///
/// The guard is this program under another name, so that `pkill swiftwater` spares it. It notices the death by the end of a socket, on
/// which it also receives deadlines. It reports the command's ID there, and later its wait status if an exit code cannot tell it all.
package final class CommandGuard: Sendable {
    /// The standard input and error of a command that runs in a session of its own, where a terminal's signals do not reach it.
    struct Streams {
        let input: Int32
        let errors: Int32
    }

    /// A guard adopts the orphans of its command. This process adopts them only if the guard is killed.
    private struct Guards {
        var ids: Set<pid_t> = []
        var descendants = Descendants()
    }

    /// Nil if the command did not start.
    let commandID: pid_t?
    private let process: ChildProcess
    private let socket: Int32
    private let ending = Mutex<ChildProcess.Ending?>(nil)
    private let hasEnded = DispatchSemaphore(value: 0)

    private static let name = "lock-guard"
    private static let guards = Mutex(Guards())

    /// Returns once the command runs. `onEnd` is called when the command has ended, and when the guard has. Call `release` afterwards.
    init(
        _ command: [Bytes], environment: [Bytes], streams: Streams?, killAfter limit: Interval?,
        onEnd: @escaping @Sendable (ChildProcess.Ending) -> Void
    ) throws(ToolError) {
        var ends: [Int32] = [0, 0]
        guard socketpair(AF_UNIX, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0, &ends) == 0 else {
            throw ToolError(cannot: "create", "a socket pair")
        }
        if let limit { Self.send(limit, to: ends[0]) }
        do {
            defer { close(ends[1]) }
            process = try Self.spawn(command, environment: environment, streams: streams, socket: ends[1])
        } catch {
            close(ends[0])
            throw error
        }
        socket = ends[0]
        commandID = Self.receive(from: ends[0])
        detachThread { [self] in
            while let status = Self.receive(from: socket) { onEnd(ChildProcess.Ending(status: status)) }
            let result = process.wait()
            ending.withLock { $0 = result }
            hasEnded.signal()
            onEnd(result)
        }
    }

    deinit { close(socket) }

    private static func spawn(_ command: [Bytes], environment: [Bytes], streams: Streams?, socket: Int32) throws(ToolError) -> ChildProcess
    {
        try guards.withLock { guards throws(ToolError) in
            if guards.ids.isEmpty { guards.descendants = Descendants() }
            // If the caller ignores SIGCHLD, the kernel discards exit statuses.
            signal(SIGCHLD, SIG_DFL)
            Descendants.adoptOrphans(true)
            defer { Descendants.adoptOrphans(!guards.ids.isEmpty) }
            let words = [Bytes(utf8: name), Bytes(utf8: "\(socket)")] + command
            let process = try ChildProcess(copyOfThisProgram: words, environment: environment, passing: socket, streams: streams)
            guards.ids.insert(process.id)
            return process
        }
    }

    /// Whether the guard was killed, so that `onEnd` will not report the end of the remaining processes.
    var wasKilled: Bool { if case .killed = ending.withLock({ $0 }) { true } else { false } }

    /// Whether the command or a descendant may be left.
    func hasProcesses() -> Bool {
        guard wasKilled else { return ending.withLock { $0 == nil } }
        return Self.guards.withLock { $0.descendants.reapOrphans(except: $0.ids) }
    }

    /// Signals the command and its descendants. Returns false if it found none.
    func terminate(with signal: Int32) -> Bool {
        Self.guards.withLock { guards in
            !guards.descendants.terminate(with: signal, sparing: process.id, except: guards.ids.subtracting([process.id])).isEmpty
        }
    }

    /// The guard keeps this deadline even while this process is stopped. Each call replaces the last one.
    func kill(after limit: Interval) { Self.send(limit, to: socket) }

    /// Ends the guard. Daemons that the command has left behind go on as children of init.
    func release() {
        Self.guards.withLock { guards in
            if process.isRunning { Descendants.adoptOrphans(false) }
            process.signal(SIGKILL)
            hasEnded.wait()
            guards.ids.remove(process.id)
            Descendants.adoptOrphans(!guards.ids.isEmpty)
        }
    }

    // MARK: In the guard

    /// Does not return if this process was started as a guard.
    package static func runIfRequested(_ arguments: [Bytes]) {
        guard CommandLine.arguments.first == name, let socket = arguments.first.flatMap({ Int32($0.keyword) }) else { return }
        var signals = sigset_t()
        sigfillset(&signals)
        sigprocmask(SIG_BLOCK, &signals, nil)
        _ = fcntl(socket, F_SETFD, FD_CLOEXEC)
        _ = name.withCString { prctl(.setName, UInt(bitPattern: $0)) }
        Descendants.adoptOrphans(true)
        let descendants = Descendants()
        let command: pid_t
        do {
            command = try ChildProcess.spawn(Array(arguments.dropFirst()), place: .ourGroup) { _ in }
        } catch {
            writeErrors("\(error)\n")
            exit(error.code.rawValue)
        }
        // The command stays in the caller's process group. A SIGKILL to that group must not reach the guard. With only a group of its
        // own, the guard would make the command's exit orphan the caller's group, which then gets SIGHUP if any process in it is stopped.
        setsid()
        send(command, to: socket)
        DispatchQueue(label: name).async {
            waitForDeathOrDeadline(on: socket)
            // Without /proc, only the command itself is known.
            if descendants.terminate(with: SIGKILL).isEmpty { Glibc.kill(command, SIGKILL) }
        }
        exit(reapAll(reporting: command, to: socket).exitCode.rawValue)
    }

    private static func waitForDeathOrDeadline(on socket: Int32) {
        var input = pollfd(fd: socket, events: Int16(POLLIN), revents: 0)
        var timeoutMs: Int32 = -1
        while poll(&input, 1, timeoutMs) != 0, let next = receive(from: socket) { timeoutMs = next }
    }

    private static func reapAll(reporting command: pid_t, to socket: Int32) -> ChildProcess.Ending {
        var status: Int32 = 0
        while waitpid(-1, &status, 0) != command {}
        let ending = ChildProcess.Ending(status: status)
        var child = waitpid(-1, nil, WNOHANG)
        while child > 0 { child = waitpid(-1, nil, WNOHANG) }
        if child == 0 || ending != .exited(ending.exitCode.rawValue) { send(status, to: socket) }
        while waitpid(-1, nil, 0) > 0 || errno == EINTR {}
        return ending
    }

    // MARK: The socket

    private static func send(_ limit: Interval, to socket: Int32) { send(Int32(clamping: limit.milliseconds), to: socket) }

    private static func send(_ number: Int32, to socket: Int32) {
        _ = withUnsafeBytes(of: number) { Glibc.send(socket, $0.baseAddress, $0.count, Int32(MSG_NOSIGNAL | MSG_DONTWAIT)) }
    }

    /// Nil once the other process has ended.
    private static func receive(from socket: Int32) -> Int32? {
        var number: Int32 = 0
        while true {
            let count = recv(socket, &number, MemoryLayout<Int32>.size, Int32(MSG_WAITALL))
            if count >= 0 || errno != EINTR { return count > 0 ? number : nil }
        }
    }
}
