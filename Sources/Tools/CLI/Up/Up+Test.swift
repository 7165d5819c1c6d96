import Base
import Client
import Console
import Dispatch
import EventLoop
import Glibc
import TLS
import Wire

extension Up {
    /// `up --test`: runs a temporary cluster.
    func runForTest() async -> ToolExit {
        var cluster = TemporaryCluster(plan)
        defer { cluster.remove() }
        do { try cluster.create() } catch {
            print("swiftwater up: \(error)")
            return .clusterError
        }
        var up = self
        up.plan = cluster.plan
        return await up.runInDirectory()
    }

    /// Polls, because `PR_SET_PDEATHSIG` would fire when the thread that started us ends.
    func watchParent(_ feed: AsyncStream<Event>.Continuation) async {
        guard plan.isForTest else { return }
        while getppid() == parent, !Task.isCancelled { await sleep(Self.pollInterval) }
        feed.yield(.signal(SIGHUP))
    }
}

/// Answers each line of the standard input of `up --test` with a line of JSON.
struct TestCommands: Sendable {
    let plan: UpPlan
    let credentials: CredentialStore?
    let feed: AsyncStream<Up.Event>.Continuation

    private static let verbs: [Substring: UpOrder.Verb] = [
        "kill": .stop, "stop": .terminate, "freeze": .freeze, "resume": .resume, "restart": .restart,
    ]

    /// Reads only from a pipe or a socket, whose end stops the cluster. A shell gives a background job a terminal or /dev/null.
    func start() {
        var input = stat()
        guard fstat(STDIN_FILENO, &input) == 0, [S_IFIFO, S_IFSOCK].contains(input.st_mode & S_IFMT) else { return }
        DispatchQueue(label: "commands").async {
            while let line = try? TextReader.standardInput.nextLine() {
                let answer: JSONText
                do throws(ToolError) { answer = try run(String(decoding: line, as: UTF8.self)) } catch {
                    answer = JSONText.of([("error", "\(error)")])
                }
                _ = writeAll(Printed(line: answer.text).output)
            }
            feed.yield(.signal(SIGHUP))
        }
    }

    private func run(_ line: String) throws(ToolError) -> JSONText {
        let words = line.split(separator: " ")
        if words == ["leader"] { return JSONText.of([("leader", try leader())]) }
        guard words.count == 2, let verb = Self.verbs[words[0]] else {
            throw ToolError("unknown command '\(line.abridged)'; use leader, or kill, stop, freeze, resume or restart with a member's name")
        }
        let name = String(words[1])
        let message = try order(.member(verb, name))
        if verb == .restart {
            let hasStarted = poll(plan.members.filter { $0.name == name }) { $0[0].presence == .unreachable ? nil : true }
            guard hasStarted == true else {
                throw ToolError("\(name) does not answer \(Up.patience.text) after its restart; see \(plan.directory)/\(name).log")
            }
        }
        return JSONText.of([("message", message)])
    }

    private func order(_ order: UpOrder) throws(ToolError) -> String {
        let box = Up.Answer()
        feed.yield(.order(order, box))
        let answer = box.take(within: Up.patience) ?? "no '\(order.text)' timed out"
        let text = String(answer.dropFirst(3))
        guard answer.hasPrefix("ok") else { throw ToolError(text) }
        return text
    }

    /// Waits for a leader of the newest term. A leader that was frozen may not yet know of its successor.
    private func leader() throws(ToolError) -> String {
        let states = try order(.list).split(separator: "\n")
        let running = plan.members.filter { member in states.contains { $0.hasPrefix("\(member.name) running") } }
        guard running.count > plan.members.count / 2 else {
            throw ToolError("no leader: only \(running.count) of \(plan.members.count) members are running; restart or resume the others")
        }
        let found = poll(running) { reports -> Result<String, ToolError>? in
            if reports.contains(where: { $0.presence == .wantsSignIn }) {
                return .failure(ToolError("cannot find the leader while authentication is on; ask a client that is signed in"))
            }
            let statuses = reports.compactMap(\.status)
            let term = statuses.map(\.term.rawValue).max()
            return statuses.first { $0.role == .leader && $0.term.rawValue == term }.map { .success($0.name) }
        }
        guard let found else { throw ToolError("no leader after \(Up.patience.text); see the logs in \(plan.directory)") }
        return try found.get()
    }

    /// Asks the members for their status until `judge` returns a result. Nil after `Up.patience`.
    private func poll<Value: Sendable>(_ members: [UpPlan.Member], _ judge: @escaping @Sendable ([MemberReport]) -> Value?) -> Value? {
        blocking {
            let client = plan.statusClient(credentials)
            let deadline = Loop.now + Up.patience
            var result: Value?
            while Loop.now < deadline {
                var reports: [MemberReport] = []
                for member in members { reports.append(await client.status(at: member.address)) }
                result = judge(reports)
                if result != nil { break }
                await sleep(Up.pollInterval)
            }
            await client.close()
            return result
        }
    }
}
