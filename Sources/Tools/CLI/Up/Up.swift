import Base
import Client
import Console
import EventLoop
import Glibc
import TLS

/// `swiftwater up`: a cluster of real processes on this machine, for as long as it runs.
///
/// It restarts nobody: a member that ends is reported with its last words, and the others show what they make of it.
package struct Up: Sendable {
    var plan: UpPlan
    /// The path of `swiftwaterd`.
    let server: String
    /// Sent once there is a leader.
    var request: Request?
    var style = Style.plain
    let print: @Sendable (String) -> Void
    /// A test's cluster ends with this process.
    let parent = getppid()

    /// How long a new cluster may take to elect its first leader.
    static let patience = Interval.seconds(30)
    /// How long members may take to stop when asked, before they are killed.
    static let grace = Interval.seconds(5)
    /// How much of a log is shown when its member ends.
    static let lastLines = 8

    enum Event: Sendable {
        case signal(Int32)
        case ended(String, ChildProcess.Ending)
        case leader(String, term: UInt64)
        /// The answer to `request`.
        case answered(Printed)
        case noLeader(String)
        /// The members run, and tell only users who leads.
        case wantsUser
        case graceOver
        case order(UpOrder, Answer)
    }

    /// Runs until Ctrl-C, or until no member is left.
    func run() async -> ToolExit { plan.isForTest ? await runForTest() : await runInDirectory() }

    func runInDirectory() async -> ToolExit {
        do {
            let lock = try DirectoryLock(plan.directory)
            defer { lock.release() }
            let isNew = try prepare()
            return await run(isNew: isNew, token: plan.enablesFaults ? try laboratoryToken() : nil, try credentials())
        } catch {
            print("swiftwater up: \(error)")
            return error.code == .usage ? .usage : .clusterError
        }
    }

    private func run(isNew: Bool, token: String?, _ credentials: CredentialStore?) async -> ToolExit {
        let (events, feed) = AsyncStream.makeStream(of: Event.self)
        let interrupts = Interrupts([SIGINT, SIGTERM, SIGHUP]) { feed.yield(.signal($0)) }
        defer { interrupts.end() }
        var members = Members(token: token)
        print(isNew ? "Starting \(count) in \(plan.directory) …" : "Bringing back \(count) from \(plan.directory) …")
        for member in plan.members {
            do throws(ToolError) {
                let child = try start(member, feed, &members)
                print("  \(member.name)  \(member.address)  process \(child.id)  log \(plan.log(member))")
            } catch {
                print("swiftwater up: \(error)")
                members.isStopping = true
            }
        }
        if members.isStopping { stop(&members, feed) }
        let search = Task { await findLeader(feed, credentials) }
        defer { search.cancel() }
        let parentWatch = Task { await watchParent(feed) }
        defer { parentWatch.cancel() }
        let control = openControl(feed)
        defer { control?.close() }
        return await obey(events, feed, &members, isNew: isNew)
    }

    func start(
        _ member: UpPlan.Member, _ feed: AsyncStream<Event>.Continuation, _ members: inout Members
    ) throws(ToolError) -> ChildProcess {
        // The page of a member that is stopped goes on with the others: they know it from the start.
        let pages = plan.members.compactMap { $0.http?.description }.joined(separator: ",")
        let web = member.http == nil ? [] : ["--http-names", pages] + (plan.enablesFaults ? ["--control", plan.directory] : [])
        let child = try ChildProcess(program: server, arguments: plan.arguments(member) + web, log: plan.log(member)) {
            feed.yield(.ended(member.name, $0))
        }
        members.running[member.name] = child
        members.stopped.remove(member.name)
        note("\(child.id)\n", in: plan.processFile(member))
        return child
    }

    private var count: String { plan.members.count == 1 ? "1 member" : "\(plan.members.count) members" }

    struct Members {
        var running: [String: ChildProcess] = [:]
        var hasLeader = false
        var isStopping = false
        var code = ToolExit.done
        /// What ends on somebody's order, and who waits for it.
        var ordered: [String: [(UpOrder.Verb, Answer)]] = [:]
        /// What was stopped on an order, and can be restarted on one.
        var stopped: Set<String> = []
        /// Opens the laboratory of the page; nil when there is none.
        var token: String?
    }

    private func obey(
        _ events: AsyncStream<Event>, _ feed: AsyncStream<Event>.Continuation, _ members: inout Members, isNew: Bool
    ) async -> ToolExit {
        if members.running.isEmpty { return .clusterError }
        for await event in events {
            switch event {
            case .signal:
                if members.isStopping {
                    members.running.values.forEach { $0.signal(SIGKILL) }
                } else {
                    print("\nStopping …")
                    stop(&members, feed)
                    if members.running.isEmpty { return members.code }
                }
            case .ended(let name, let ending):
                members.running[name] = nil
                unlink("\(plan.directory)/\(name).pid")
                if !settle(name, feed, &members), !members.isStopping { report(name, ending) }
                if isNew, !members.hasLeader, !members.isStopping {
                    print("A new cluster cannot form without all its members; giving up.")
                    members.code = .clusterError
                    stop(&members, feed)
                }
                if members.running.isEmpty, members.isStopping || members.stopped.isEmpty && !plan.isForTest {
                    print(members.isStopping ? "All members have stopped." : "No member is left.")
                    return members.isStopping ? members.code : .clusterError
                }
            case .leader(let name, let term):
                members.hasLeader = true
                // From now on this directory's cluster has these members.
                note(plan.stored, in: plan.directory + "/cluster")
                announce(leader: name, term: term, members)
            case .answered(let printed):
                _ = writeAll(printed.output)
                writeErrors(printed.errors)
                members.code = max(members.code, printed.code)
            case .wantsUser:
                members.hasLeader = true
                print("The members are running and authentication is on: swiftwater --endpoints \(plan.members[0].address) login NAME")
            case .noLeader(let why):
                print("No leader after \(Self.patience.text): \(why)")
                guard plan.isForTest else {
                    print("Their logs are in \(plan.directory)/*.log; Ctrl-C stops them all.")
                    continue
                }
                members.code = .clusterError
                stop(&members, feed)
            case .order(let order, let answer):
                obey(order, answer, feed, &members)
            case .graceOver:
                for (name, child) in members.running.sorted(by: { $0.key < $1.key }) {
                    print("\(name) did not stop within \(Self.grace.text): killed.")
                    child.signal(SIGKILL)
                }
            }
        }
        return members.code
    }

    private func announce(leader: String, term: UInt64, _ members: Members) {
        guard style != .json else {
            let list = plan.members.map { member in
                JSONText.of([
                    ("name", member.name), ("address", "\(member.address)"), ("http", member.http?.description),
                    ("process", members.running[member.name].map { Int($0.id) }),
                ])
            }
            let cluster = JSONText.of([
                ("leader", leader), ("term", term), ("members", list), ("endpoints", plan.endpoints), ("directory", plan.directory),
            ])
            _ = writeAll(Printed(line: cluster.text).output)
            return
        }
        print("\(leader) leads, in term \(term).\n")
        let process = members.running[leader] ?? members.running.values.first
        plan.suggestions(process: process?.id ?? 0, token: members.token).forEach(print)
    }

    /// SIGTERM to all; those that take longer than `grace` are killed. A test's members have nothing to save, and are killed at once.
    private func stop(_ members: inout Members, _ feed: AsyncStream<Event>.Continuation) {
        if !members.running.isEmpty {
            for child in members.running.values {
                child.signal(plan.isForTest ? SIGKILL : SIGTERM)
                // One that is frozen would not hear it.
                child.signal(SIGCONT)
            }
            Task {
                try await Task.sleep(nanoseconds: Self.grace.nanoseconds)
                feed.yield(.graceOver)
            }
        }
        members.isStopping = true
    }
}
