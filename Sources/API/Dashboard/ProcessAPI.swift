import Base
import EventLoop
import Keyspace
import Server

/// `/v1/process/…`: the processes of all members of a cluster that `swiftwater up` started, which is asked to do it.
enum ProcessAPI {
    /// `stop` is SIGKILL, `terminate` SIGTERM, `freeze` SIGSTOP, `resume` SIGCONT.
    enum Order: String, CaseIterable, Sendable { case stop, terminate, freeze, resume, restart }

    /// A little longer than `up` waits for a member to end.
    private static let patience = Interval.seconds(8)

    /// Each line of the answer is `NAME STATE PROCESS`; the state is `running`, `frozen` or `stopped`.
    static func list(_ call: Call, _ directory: String) {
        ask("list", directory, for: call) { answer in
            let lines = answer.split(separator: "\n").map { $0.split(separator: " ").map(String.init) }.filter { $0.count >= 2 }
            let processes = lines.map { words -> JSONObject in
                ["name": words[0], "state": words[1], "id": words.count > 2 ? Int(words[2]) : nil]
            }
            call.respond(["processes": processes])
        }
    }

    /// The order says that it comes from a page, which must not take the last member away: nobody would be left to serve it.
    static func obey(_ order: Order, _ call: Call, _ body: Bytes, _ directory: String) {
        call.decode(body, JSONName.init) {
            ask("page \(order.rawValue) \($0.name)", directory, for: call) { call.respond(["message": $0]) }
        }
    }

    /// Gives `then` what `up` says, without its `ok`.
    private static func ask(_ question: String, _ directory: String, for call: Call, then: @escaping (String) -> Void) {
        call.work {
            Result { try LocalSocket.ask(question, in: directory, within: patience) }
        } then: { result in
            switch result {
            case .success(let answer):
                let said = String(answer.dropFirst(3))
                if answer.hasPrefix("ok") { then(said) } else { call.fail(Failure(.failedPrecondition, said)) }
            case .failure(let error):
                call.fail(
                    Failure(.unavailable, "the `swiftwater up` that started this member is not responding: \(error)", notApplied: false))
            }
        }
    }
}

private struct JSONName: JSONReadable {
    var name: String

    init(json: JSONText) throws {
        let fields = try Fields(json, ["name"])
        name = try fields.get("name")
        let isName = name.utf8.allSatisfy { byte in
            (0x30...0x39).contains(byte) || (0x61...0x7a).contains(byte | 0x20) || "._-".utf8.contains(byte)
        }
        guard isName, (1...64).contains(name.utf8.count) else {
            throw fields.fail("name", "must be at most 64 letters, digits, dots and dashes")
        }
    }
}
