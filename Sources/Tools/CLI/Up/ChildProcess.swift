import Base
import Console
import Dispatch
import Glibc
import Synchronization

/// A program that we started.
///
/// It is in a process group of its own: a Ctrl-C in the terminal reaches us alone, and we pass it on in our way.
/// swift-subprocess 1.0.2 closes inherited descriptors, ignores relative `PATH` entries, and cannot detach a child.
package final class ChildProcess: Sendable {
    package enum Ending: Equatable, Sendable, CustomStringConvertible {
        case exited(Int32)
        case killed(signal: Int32)

        /// From waitpid(2).
        init(status: Int32) {
            let signal = status & 0x7f
            self = signal == 0 ? .exited(status >> 8 & 0xff) : .killed(signal: signal)
        }

        /// As a shell reports it.
        var exitCode: ToolExit {
            switch self {
            case .exited(let code): ToolExit(rawValue: code)
            case .killed(let signal): ToolExit(rawValue: 128 + signal)
            }
        }

        package var description: String {
            switch self {
            case .exited(let code): "exited with \(code)"
            case .killed(let signal): "was killed by signal \(signal) (\(String(cString: strsignal(signal))))"
            }
        }
    }

    enum Place: Int32 {
        // The flags of posix_spawn. Glibc does not show POSIX_SPAWN_SETSID.
        case ourGroup = 0
        case ownGroup = 0x02
        case ownSession = 0x80
    }

    package let id: pid_t
    private let hasEnded = Mutex(false)

    /// Starts `program`; what it prints is appended to the file `log`. `onEnd` is called once, on a thread of its
    /// own, when it has ended and is gone from the process table. It inherits no SWIFTWATER_ variable: a member would take the
    /// client's certificate for its own.
    package init(
        program: String, arguments: [String], log: String, onEnd: @escaping @Sendable (Ending) -> Void
    ) throws(ToolError) {
        id = try Self.spawn(([program] + arguments).map(Bytes.init(utf8:)), inherits: { !$0.hasPrefix("SWIFTWATER_") }) { actions in
            posix_spawn_file_actions_addopen(&actions, 0, "/dev/null", O_RDONLY, 0)
            posix_spawn_file_actions_addopen(&actions, 1, log, O_WRONLY | O_CREAT | O_APPEND, 0o644)
            posix_spawn_file_actions_adddup2(&actions, 1, 2)
        }
        DispatchQueue(label: program).async { onEnd(self.wait()) }
    }

    /// Has the shell run a command, which reads `input` and writes where we do. `environment`: `NAME=value` each, beside ours.
    init(shell command: Bytes, environment: [Bytes], input: Int32, onEnd: @escaping @Sendable (Ending) -> Void) throws(ToolError) {
        id = try Self.spawn(["/bin/sh", "-c", command], environment) { posix_spawn_file_actions_adddup2(&$0, input, 0) }
        DispatchQueue(label: "sh").async { onEnd(self.wait()) }
    }

    /// Runs this program again: in our process group, or with `streams` in a new session. `words` start with its new name.
    /// The caller must `wait` for it.
    init(copyOfThisProgram words: [Bytes], environment: [Bytes], passing descriptor: Int32, streams: CommandGuard.Streams?)
        throws(ToolError)
    {
        // The link still works after an upgrade has replaced the file.
        let program = access("/proc/self/exe", X_OK) == 0 ? "/proc/self/exe" : CommandLine.arguments[0]
        id = try Self.spawn(words, environment, program: program, place: streams == nil ? .ourGroup : .ownSession) { actions in
            posix_spawn_file_actions_adddup2(&actions, descriptor, descriptor)
            guard let streams else { return }
            posix_spawn_file_actions_adddup2(&actions, streams.input, STDIN_FILENO)
            posix_spawn_file_actions_adddup2(&actions, streams.errors, STDERR_FILENO)
        }
    }

    /// Starts a program that outlives this one, without input or output. Returns its process id.
    package static func detach(_ words: [String], environment: [String]) throws(ToolError) -> pid_t {
        try spawn(words.map(Bytes.init(utf8:)), environment.map(Bytes.init(utf8:))) { actions in
            for descriptor: Int32 in 0...2 { posix_spawn_file_actions_addopen(&actions, descriptor, "/dev/null", O_RDWR, 0) }
        }
    }

    /// Waits for the end that `onEnd` puts into the box. When the task is cancelled, the child's process group is told to end.
    func ended(_ ending: BlockingBox<Ending>) async -> Ending {
        await withTaskCancellationHandler {
            await withCheckedContinuation { continuation in
                DispatchQueue(label: "command").async { continuation.resume(returning: ending.take()!) }
            }
        } onCancel: {
            signal(SIGTERM, toGroup: true)
        }
    }

    /// Sends a signal, unless the child has ended: its number may be another process's by then.
    package func signal(_ number: Int32, toGroup: Bool = false) {
        hasEnded.withLock { ended in
            if !ended { kill(toGroup ? -id : id, number) }
        }
    }

    /// Stops it, and waits until it stands still (or has ended).
    func freeze() {
        signal(SIGSTOP)
        var info = siginfo_t()
        while waitid(P_PID, id_t(id), &info, WSTOPPED | WEXITED | WNOWAIT) < 0, errno == EINTR {}
    }

    package var isRunning: Bool { hasEnded.withLock { !$0 } }

    static func spawn(
        _ words: [Bytes], _ environment: [Bytes] = [], program: String? = nil, place: Place = .ownGroup,
        inherits: (String) -> Bool = { _ in true }, files: (inout posix_spawn_file_actions_t) -> Void
    ) throws(ToolError) -> pid_t {
        var actions = posix_spawn_file_actions_t()
        posix_spawn_file_actions_init(&actions)
        defer { posix_spawn_file_actions_destroy(&actions) }
        files(&actions)
        var attributes = posix_spawnattr_t()
        posix_spawnattr_init(&attributes)
        defer { posix_spawnattr_destroy(&attributes) }
        var none = sigset_t()
        sigemptyset(&none)
        var defaults = sigset_t()
        sigemptyset(&defaults)
        // The event loop ignores SIGPIPE.
        if !Interrupts.ignoredAtStart.contains(SIGPIPE) { sigaddset(&defaults, SIGPIPE) }
        posix_spawnattr_setsigmask(&attributes, &none)
        posix_spawnattr_setsigdefault(&attributes, &defaults)
        posix_spawnattr_setpgroup(&attributes, 0)
        posix_spawnattr_setflags(&attributes, Int16(place.rawValue | POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF))
        func copied(_ bytes: Bytes) -> UnsafeMutablePointer<CChar>? { bytes.withUnsafeBytes { strndup($0.baseAddress!, $0.count) } }
        var arguments = words.map(copied) + [nil]
        let added = environment.map(copied)
        defer { (arguments + added).forEach { free($0) } }
        // Of two variables with one name, getenv takes the first and a shell the last.
        let replaced = environment.map { String(decoding: $0.array.prefix { $0 != UInt8(ascii: "=") }, as: UTF8.self) + "=" }
        var variables = added
        var next = environ
        while let variable = next.pointee {
            let text = String(cString: variable)
            if inherits(text), !replaced.contains(where: text.hasPrefix) { variables.append(variable) }
            next += 1
        }
        variables.append(nil)
        var id: pid_t = 0
        let path = copied(program.map(Bytes.init(utf8:)) ?? words[0])!
        defer { free(path) }
        let failure = posix_spawnp(&id, path, &actions, &attributes, &arguments, &variables)
        guard failure == 0 else {
            throw ToolError("cannot start \(words[0]): \(String(cString: strerror(failure)))")
        }
        return id
    }

    func wait() -> Ending {
        // First without taking it from the process table: until `hasEnded` is set, its number stays its own.
        var info = siginfo_t()
        while waitid(P_PID, id_t(id), &info, WEXITED | WNOWAIT) < 0, errno == EINTR {}
        return hasEnded.withLock { ended in
            ended = true
            var status: Int32 = 0
            while waitpid(id, &status, 0) < 0, errno == EINTR {}
            return Ending(status: status)
        }
    }
}
