import Base
import Client
import Consensus
import Console
import Glibc
import Keyspace
import Synchronization
import Wire

/// The conversation: a line, an answer, a line.
struct Prompt: Sendable {
    /// `connect` replaces it, also for the editor's completion.
    private final class Current: Sendable {
        let runner: Mutex<Runner>
        init(_ runner: Runner) { self.runner = Mutex(runner) }
    }

    private let member: Current
    var runner: Runner { member.runner.withLock { $0 } }
    var client: Client { runner.client }
    var connect: @Sendable (EndpointList) throws(UsageError) -> Client = { Client(endpoints: $0.endpoints) }
    /// Shown if no member answers at the start.
    var hint: String?
    /// Whether a script continues after a failure.
    var keepsGoing = false
    static let keepGoing = "--keep-going"
    let grammar = Grammar(.prompt)
    /// The command under way, for Ctrl-C.
    private static let current = Mutex<Task<Printed, Never>?>(nil)

    init(
        client: Client, style: Style = .prompt, write: @escaping @Sendable ([UInt8]) -> Bool = writeAll
    ) {
        member = Current(Runner(client: client, style: style, write: write))
    }

    /// Until Ctrl-D or `exit`. On a terminal it ends with 0; a script stops at its first failure, and ends with the highest exit code.
    func run() -> ToolExit {
        guard isatty(STDIN_FILENO) == 1, isatty(STDOUT_FILENO) == 1 else {
            // A status names the other members, so the script outlives the one it was given. Each command reports its own failure.
            _ = blocking { try? await client.status(timeout: min(Self.greetingTimeout, client.options.timeout)) }
            return converse(ScriptLines(), isTerminal: false)
        }
        let history = HistoryFile.standard()
        guard
            let editor = LineEditor(
                prompt: "swiftwater> ", history: history?.load() ?? [],
                complete: { Completion(of: $0, lookUp: { Self.lookUp($0, client) }) })
        else {
            return converse(ScriptLines(), isTerminal: true)
        }
        let interrupts = Interrupts([SIGINT]) { _ in Self.current.withLock { $0 }?.cancel() }
        defer { interrupts.end() }
        show(interruptibly { await greeting() })
        return converse(editor, isTerminal: true) { line, isUnderstood in
            editor.remember(line)
            // A refused line may be `login ann secret`, or a password alone.
            if isUnderstood { history?.append(line) }
        }
    }

    /// How long the greeting may look for a member.
    private static let greetingTimeout = Interval.seconds(2)

    /// Waits for a task that Ctrl-C cancels.
    private func interruptibly(_ body: @escaping @Sendable () async -> Printed) -> Printed {
        blocking {
            let task = Task { await body() }
            Self.current.withLock { $0 = task }
            defer { Self.current.withLock { $0 = nil } }
            return await task.value
        }
    }

    private func greeting() async -> Printed {
        do throws(ClientError) {
            let status = try await client.status(timeout: Self.greetingTimeout)
            let count = status.members.count
            let members = count == 1 ? "1 member" : "\(count) members"
            let leader = status.leader.isEmpty ? "no leader at the moment" : "\(status.leader) leads"
            return Printed(line: "Swiftwater \(status.version): \(members), \(leader). Type help, or Ctrl-D to leave.")
        } catch {
            return Printed(lines: ["No member is reachable: \(error)", hint, "Type help, or Ctrl-D to leave."].compactMap { $0 })
        }
    }

    func converse(
        _ source: some LineSource, isTerminal: Bool, remember: (String, _ isUnderstood: Bool) -> Void = { _, _ in }
    ) -> ToolExit {
        var worst = ToolExit.done
        var reader = CommandReader(source)
        // Somebody who types is at a prompt, even if the output goes to a pipe.
        let isScript = isatty(STDIN_FILENO) != 1
        while true {
            switch reader.next() {
            case .unreadable(let error):
                show(Printed(errors: "\(error)\n", code: .usage))
                return .usage
            case .end:
                if isTerminal { show(Printed(line: "")) }
                return isTerminal ? .done : worst
            case .interrupted:
                continue
            case .line(let line):
                let step = understand(line)
                // The history holds single lines, and JSON means the same on one.
                if isTerminal, let text = String(validating: line.map { $0 == 10 ? 32 : $0 }, as: UTF8.self),
                    HistoryFile.isWorthKeeping(text)
                {
                    remember(text, !step.isRefusal)
                }
                var printed: Printed
                switch step {
                case .leave: return isTerminal ? .done : worst
                case .show(let answer): printed = answer
                case .connect(let list):
                    printed = switchMember(to: list)
                case .ask(let request): printed = StatusLine.during(request.activity) { interruptibly { await runner.run(request) } }
                }
                let reason = isScript && step.hasFailed(with: printed.code) ? reasonToStop(at: line) : nil
                if let reason, !printed.errors.hasPrefix(#"{""#) { printed.errors += "the script stops here: \(reason)\n" }
                show(printed, line: isTerminal ? nil : reader.lineNumber)
                worst = max(worst, printed.code)
                // A later line may delete a value that could not be written out.
                if reason != nil || isScript && outputFailure != nil { return worst }
            }
        }
    }

    /// Why a script ends after this line has failed; nil if it continues.
    private func reasonToStop(at line: [UInt8]) -> String? {
        if Self.isConnect(line) { return "the next lines are meant for the other member" }
        if ShellWords.endsInDoubleQuotes(line) { return "a value of several lines needs single quotes" }
        return keepsGoing ? nil : "to continue after a failure, pass \(Self.keepGoing)"
    }

    private static func isConnect(_ line: [UInt8]) -> Bool {
        Habits.translated(line.split(maxSplits: 2) { $0 <= 32 }.map { Bytes($0) }).first?.keyword == "connect"
    }

    /// Keeps the current member unless the other one answers.
    private func switchMember(to list: EndpointList) -> Printed {
        let (old, new): (Runner, Client)
        do { (old, new) = (runner, try connect(list)) } catch { return Printed(errors: "\(error)\n", code: .usage) }
        return interruptibly {
            do throws(ClientError) {
                let status = try await new.status()
                member.runner.withLock { $0 = Runner(client: new, style: old.style, write: old.write) }
                await old.client.close()
                let fields = JSONText.of([("name", status.name), ("address", status.address)])
                return Printed(line: old.style == .json ? fields.text : "connected to \(status.name) at \(status.address)")
            } catch {
                await new.close()
                return old.printed(error)
            }
        }
    }

    /// What a line asks for.
    enum Step: Equatable {
        case show(Printed)
        case ask(Request)
        case connect(EndpointList)
        case leave

        var isRefusal: Bool { if case .show(let printed) = self { printed.code != .done } else { false } }

        func hasFailed(with code: ToolExit) -> Bool {
            if case .ask(let request) = self, request.answersWithExitCode, code == .noSuchKey { return false }
            return code != .done
        }
    }

    func understand(_ line: some Collection<UInt8>) -> Step {
        do throws(UsageError) {
            switch try grammar.parse(line: line) {
            case nil:
                return .show(Printed())
            case .exit:
                return .leave
            case .connect(let list):
                return .connect(list)
            case .help(nil):
                return .show(Printed(lines: Help(.prompt).overview))
            case .help(let name?):
                guard let lines = Help(.prompt).about(name) else {
                    throw UsageError("unknown command '\(name)'", hint: "try: help")
                }
                return .show(Printed(lines: lines))
            case .transactionFromInput:
                throw Grammar.wrongCount("transaction", "no operations given")
            case .request(let request):
                return .ask(request)
            }
        } catch {
            return .show(Printed(errors: "\(error)\n", code: .usage))
        }
    }

    private func show(_ printed: Printed, line: Int? = nil) {
        _ = writeAll(printed.output)
        let shown = runner.style == .json ? printed.withErrorAsJSON : printed
        writeErrors((line.map(shown.onLine) ?? shown).errors)
    }

    // MARK: Completion

    /// How long Tab may wait for the cluster.
    private static let lookUpTimeout = Interval.seconds(2)

    /// Asked from the editor, which holds the thread: the answer is waited for.
    private static func lookUp(_ what: Completion.Lookup, _ client: Client) -> [Bytes] {
        blocking(within: lookUpTimeout) { () async -> [Bytes] in
            do throws(ClientError) {
                switch what {
                case .keys(let prefix):
                    return try await Completion.sampleKeys(under: prefix, client)
                case .queues(let prefix):
                    return try await client.queues(under: prefix).map(\.queue)
                case .members:
                    return try await client.status().members.map { Bytes(utf8: $0.name) }.sorted()
                }
            } catch {
                return []
            }
        } ?? []
    }
}
