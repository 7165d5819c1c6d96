import Base
import Client
import EventLoop
import FakeMember
import Glibc
import Keyspace
import Synchronization
import TestSupport
import Testing
import Wire

@testable import CLI
@testable import Console

@Suite("Watching from a shell", .timeLimit(.minutes(1)))
struct WatchingTests {
    private static func order(_ keys: KeyRange, _ change: (inout WatchOrder) -> Void = { _ in }) -> WatchOrder {
        var order = WatchOrder(keys)
        change(&order)
        return order
    }

    @Test(
        "What is to be watched",
        arguments: [
            ("watch", order(.prefix(""))), ("watch user/", order(.prefix("user/"))), ("watch --key k", order(.key("k"))),
            ("watch user/ --from 7 --previous", order(.prefix("user/")) { ($0.from, $0.wantsPrevious) = (7, true) }),
            ("watch --exec 'echo $1'", order(.prefix("")) { $0.command = "echo $1" }),
        ])
    func grammar(line: String, order: WatchOrder) throws {
        #expect(try Grammar(.prompt).parse(line: line) == .request(.watch(order)))
    }

    @Test("A key and a prefix, and a watch in a transaction, are refused")
    func refused() {
        #expect(throws: UsageError("watch: --key and a prefix are mutually exclusive")) {
            try Grammar(.prompt).parse(line: "watch --key k p")
        }
        #expect(throws: UsageError.self) { try Grammar(.prompt).parse(line: "set a b; watch") }
    }

    private static func change(_ key: Bytes, _ value: Value?, before: Value? = nil) -> KeyChange {
        func entry(_ value: Value) -> KeyEntry { KeyEntry(key: key, value: value, created: 1, modified: 7, version: 1) }
        return KeyChange(key: key, revision: 7, now: value.map(entry), before: before.map(entry))
    }

    @Test(
        "Each change is one line, whatever it holds",
        arguments: [
            (change("k", .data("v")), "7 set k v", #"{"revision":7,"type":"set","key":"k","value":"v","previous":null}"#),
            (
                change("a b", .data("1\n2"), before: .data("")), #"7 set "a b" $'1\n2' was """#,
                #"{"revision":7,"type":"set","key":"a b","value":"1\n2","previous":""}"#
            ),
            (
                change("k", .list(ItemList(["x", "y\n"] as [Bytes]))), #"7 set k ["x","y\n"]"#,
                #"{"revision":7,"type":"set","key":"k","value":["x","y\n"],"previous":null}"#
            ),
            (change("k", nil, before: .data("v")), "7 del k was v", #"{"revision":7,"type":"del","key":"k","value":null,"previous":"v"}"#),
        ])
    func lines(change: KeyChange, text: String, json: String) {
        #expect(ChangePrinter(.plain, tellsPrevious: true).line(change) == Array((text + "\n").utf8))
        #expect(ChangePrinter(.json, tellsPrevious: true).line(change) == Array((json + "\n").utf8))
    }

    @Test("It ends quietly when nobody reads any more")
    func unread() async throws {
        let member = try await FakeMember()
        defer { member.stop() }
        member.watches.next(.tell(Wire.WatchMessage(revision: 7, changes: ["a", "b", "c"].map { Self.change($0, .data("v")) })))
        let client = Client.of([member])
        let lines = Mutex<[String]>([])
        let runner = Runner(client: client, style: .plain) { line in
            lines.withLock { lines in
                lines.append(String(decoding: line, as: UTF8.self))
                return lines.count < 2
            }
        }
        #expect(await runner.run(.watch(Self.order(.prefix("")))) == Printed())
        #expect(lines.withLock { $0 } == ["7 set a v\n", "7 set b v\n"])
        await client.close()
    }

    @Test("A command learns of a change by its environment and its input")
    func command() async throws {
        // The program has a loop, and so takes no end by SIGPIPE.
        let thread = LoopThread(name: "pipes")
        defer { thread.stop() }
        func ending(_ command: Bytes, _ change: KeyChange) async throws -> ChildProcess.Ending {
            try await ChangeCommand(command, change).run()
        }
        let small =
            #"test "$SWIFTWATER_REVISION $SWIFTWATER_TYPE $SWIFTWATER_CHANGED_KEY $SWIFTWATER_VALUE" = "7 set k a b" && test "$(cat)" = "a b""#
        #expect(try await ending(Bytes(utf8: small), Self.change("k", .data("a b"))) == .exited(0))
        let gone = #"test "$SWIFTWATER_TYPE${SWIFTWATER_VALUE-none}" = delnone && test -z "$(cat)""#
        #expect(try await ending(Bytes(utf8: gone), Self.change("k", nil)) == .exited(0))
        let large = Value.data(Bytes(repeatElement(7, count: 1_000_000)))
        let counts = #"test -z "${SWIFTWATER_VALUE+set}" && test "$(wc -c)" -eq 1000000"#
        #expect(try await ending(Bytes(utf8: counts), Self.change("k", large)) == .exited(0))
        // It need not read it.
        #expect(try await ending("exit 3", Self.change("k", large)) == .exited(3))
    }

    @Test("A command that runs ends with the watch")
    func cancelled() async throws {
        let mark = "/tmp/swiftwater-running-\(UInt64.random(in: 0 ... .max))"
        let running = Task { try await ChangeCommand(Bytes(utf8: ": > \(mark); exec sleep 600"), Self.change("k", nil)).run() }
        try await eventually("the command runs") { unlink(mark) == 0 }
        running.cancel()
        #expect(try await running.value == .killed(signal: 15))
    }
}
