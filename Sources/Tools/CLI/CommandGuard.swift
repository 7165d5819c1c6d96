import Base
import Console
import Dispatch
import Glibc

/// A process between `lock` and its command. It kills the command and all its descendants if `lock` dies, even by SIGKILL.
/// `PR_SET_PDEATHSIG` would reach only the command, a process group would miss daemons, and a cgroup needs privileges.
///
/// The guard is this program under another name, so that `pkill swiftwater` spares it. It notices the death by the end of a socket. On that
/// socket it reports the command's ID, and later its wait status if descendants remain. Otherwise it exits with the command's code.
package struct CommandGuard: Sendable {
    let process: ChildProcess
    /// Nil if the command did not start.
    let commandID: pid_t?

    private static let name = "lock-guard"

    /// Returns once the command runs. `onEnd` is called when the command has ended, and when the guard has.
    init(_ command: [Bytes], environment: [Bytes], onEnd: @escaping @Sendable (ChildProcess.Ending) -> Void) throws(ToolError) {
        var ends: [Int32] = [0, 0]
        guard socketpair(AF_UNIX, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0, &ends) == 0 else {
            throw ToolError(cannot: "create", "a socket pair")
        }
        let socket = ends[0]
        do {
            defer { close(ends[1]) }
            let words = [Bytes(utf8: Self.name), Bytes(utf8: "\(ends[1])")] + command
            process = try ChildProcess(copyOfThisProgram: words, environment: environment, passing: ends[1], onEnd: onEnd)
        }
        commandID = Self.receive(from: socket)
        DispatchQueue(label: "guard").async {
            while let status = Self.receive(from: socket) { onEnd(ChildProcess.Ending(status: status)) }
            close(socket)
        }
    }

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
            command = try ChildProcess.spawn(Array(arguments.dropFirst()), ownGroup: false) { _ in }
        } catch {
            writeErrors("\(error)\n")
            exit(error.code.rawValue)
        }
        // The command stays in the caller's process group. A SIGKILL to that group must not reach the guard. With only a group of its
        // own, the guard would make the command's exit orphan the caller's group, which then gets SIGHUP if any process in it is stopped.
        setsid()
        send(command, to: socket)
        DispatchQueue(label: name).async {
            _ = receive(from: socket)
            // Without /proc, only the command itself is known.
            if descendants.terminate(with: SIGKILL).isEmpty { kill(command, SIGKILL) }
        }
        exit(reapAll(reporting: command, to: socket).exitCode.rawValue)
    }

    private static func reapAll(reporting command: pid_t, to socket: Int32) -> ChildProcess.Ending {
        var status: Int32 = 0
        while waitpid(-1, &status, 0) != command {}
        var child = waitpid(-1, nil, WNOHANG)
        while child > 0 { child = waitpid(-1, nil, WNOHANG) }
        if child == 0 { send(status, to: socket) }
        while waitpid(-1, nil, 0) > 0 || errno == EINTR {}
        return ChildProcess.Ending(status: status)
    }

    private static func send(_ number: Int32, to socket: Int32) {
        _ = write(withUnsafeBytes(of: number) { Array($0) }, to: socket)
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
