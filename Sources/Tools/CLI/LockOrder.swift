import Base
import Client
import Console
import EventLoop
import Glibc
import Keyspace
import Synchronization

/// What `lock` and `elect` do.
struct LockOrder: Equatable, Sendable {
    var name: Bytes
    /// What a candidate says of itself; nil: tells who holds it, and each time that this changes.
    var value: Bytes?
    var ttl = Interval.seconds(10)
    /// Nil: for as long as it takes.
    var wait: Interval?
    /// A program and its arguments, to run as long as it is held; empty: until Ctrl-C.
    var command: [Bytes] = []

    init(_ name: Bytes, value: Bytes?) {
        self.name = name
        self.value = value
    }

    init(_ arguments: Arguments) throws(UsageError) {
        try arguments.expect(1...Int.max)
        let isElection = arguments.reference.name == "elect"
        name = try Grammar.key(arguments.words[0])
        let rest = arguments.words.dropFirst()
        value = isElection ? rest.first : Bytes()
        command = Array(isElection ? rest.dropFirst() : rest)
        if let ttl = arguments.values["--ttl"] { self.ttl = try LeaseOrder.timeToLive(ttl, "--ttl") }
        guard let text = try arguments.text("--wait") else { return }
        guard value != nil else { throw UsageError("elect: --wait is for a candidate, which needs a VALUE") }
        wait = try Interval(text, of: "--wait", from: .zero, to: .days(365))
    }

    /// Whether this process runs under the same lock, as the key that a holder gives its command shows.
    var isNested: Bool {
        guard let variable = getenv("SWIFTWATER_LOCK_KEY") else { return false }
        let key = UnsafeRawBufferPointer(start: variable, count: strlen(variable))
        return key.lastIndex(of: UInt8(ascii: "/")).map { key[..<$0].elementsEqual(name.array) } ?? false
    }

    func explanation(of loss: LockLoss) -> String {
        switch loss {
        case .outOfTouch:
            "no member responded for \(ttl.text): another client may hold \(name) by now"
        case .ended: "\(name) is lost: its lease expired or its key was deleted"
        case .unconfirmed: "no member confirmed the release of \(name): it may have been broken, and expires within \(ttl.text)"
        }
    }
}

extension CommandReference {
    private static let ttl = Option(
        name: "--ttl", value: "10s", meaning: "release the lock this long after its holder dies or disconnects (default 10s, minimum 1s)")
    private static let wait = Option(
        name: "--wait", value: "TIME", meaning: "give up after this long, with exit code 69; 0 does not wait (default: no limit)")

    static let lockCommands: [CommandReference] = [
        CommandReference(
            name: "lock", chapter: .keys, synopsis: ["NAME -- COMMAND…", "NAME"], summary: "run a command while holding a lock",
            details: [
                "Waiters acquire the lock in arrival order. Exits with the command's exit code.",
                "On a signal, the command and all its descendants receive SIGTERM, and the lock is released once they have ended.",
                "If the lock is lost, they receive SIGTERM, and SIGKILL \(SupervisedCommand.graceSeconds) seconds later; the exit code is 2.",
                "If swiftwater itself is killed, so are they. SWIFTWATER_LOCK_TOKEN is a fencing token: it increases with",
                "each holder, so other systems can reject writes from an earlier one.",
                "Without a command: prints the token, and holds the lock until Ctrl-C.",
            ],
            options: [ttl, wait], arguments: [.lock, .value],
            examples: [("lock nightly-backup -- swiftwater backup /backups/tonight", "")]),
        CommandReference(
            name: "elect", chapter: .keys, synopsis: ["NAME VALUE [-- COMMAND…]", "NAME"],
            summary: "campaign in an election, or observe its leader",
            details: [
                "Works like lock, and publishes VALUE while leading. With only NAME, prints each leader's value."
            ],
            options: [ttl, wait], arguments: [.lock, .value],
            examples: [("elect scheduler host-7", "token 1043"), ("elect scheduler", "host-7")]),
    ]
}

extension Runner {
    func lock(_ order: LockOrder) async throws(ClientError) -> Printed {
        guard let value = order.value else {
            try await client.followHolder(of: order.name) { [self] holder in write(line(holder)) }
            return Printed()
        }
        // It may be a background job that the holder does not wait for, so it is not refused.
        if order.isNested { client.options.onObstacle?("a parent process already holds \(order.name), and locks are not reentrant") }
        let deadline = order.wait.map { Loop.now + $0 } ?? .never
        let interrupted = order.command.isEmpty ? Printed() : failed("interrupted: the command was not run", code: .unavailable)
        let command = SupervisedCommand()
        let hasReportedLoss = Atomic(false)
        @Sendable func onLoss(_ loss: LockLoss) {
            command.stop()
            hasReportedLoss.store(true, ordering: .relaxed)
            writeErrors(failed(order.explanation(of: loss)).errors)
        }
        do {
            return try await client.withLock(order.name, value: value, ttl: order.ttl, until: deadline, onLoss: onLoss) { [self] held in
                guard order.command.isEmpty else {
                    return Printed(code: try await command.run(order.command, environment: Self.environment(of: held)).ending.exitCode)
                }
                var goesOn = write(line(held))
                // Hours, until it is cancelled.
                while goesOn { do { try await Task.sleep(nanoseconds: 1 << 42) } catch { goesOn = false } }
                return Printed()
            }
        } catch let error as ClientError {
            if Task.isCancelled { return interrupted }
            throw error
        } catch let failure as ToolError {
            return Printed(errors: "\(failure)\n", code: failure.code)
        } catch let loss as LockLoss {
            return hasReportedLoss.load(ordering: .relaxed) ? Printed(code: .clusterError) : failed(order.explanation(of: loss))
        } catch let timeout as LockTimeout {
            let cause = timeout.obstacle ?? "another client holds \(order.name)"
            return failed("gave up waiting: \(cause)", code: .unavailable)
        } catch {
            return interrupted
        }
    }

    private func failed(_ message: String, code: ToolExit = .clusterError) -> Printed {
        Printed(errors: style == .json ? JSONText.of([("error", message)]).text + "\n" : message + "\n", code: code)
    }

    private static func environment(of lock: HeldLock) -> [Bytes] {
        [Bytes(utf8: "SWIFTWATER_LOCK_TOKEN=\(lock.token)"), Bytes(utf8: "SWIFTWATER_LOCK_KEY=").appending(lock.key)]
    }

    private func line(_ held: HeldLock) -> [UInt8] {
        let text =
            style == .json ? JSONText.of([("key", ResultPrinter.json(held.key)), ("token", held.token)]).text : "token \(held.token)"
        return Array((text + "\n").utf8)
    }

    private func line(_ holder: KeyEntry?) -> [UInt8] {
        if style == .json { return Array(((holder.map(ResultPrinter.json) ?? .null).text + "\n").utf8) }
        return Array(((holder.map { ResultPrinter.word($0.value) } ?? "(nobody)") + "\n").utf8)
    }
}
