import Base
import EventLoop
import FoundationEssentials
import Keyspace
import NIOPosix
import Replica

/// `/v1/process/…`: the processes of all members of a cluster that `swiftwater up` started, which is asked to do it.
enum ProcessAPI {
    /// `stop` is SIGKILL, `terminate` SIGTERM, `freeze` SIGSTOP, `resume` SIGCONT.
    enum Order: String, CaseIterable, Sendable { case stop, terminate, freeze, resume, restart }

    /// A little longer than `up` waits for a member to end.
    private static let patience = Interval.seconds(8)

    static func list(_ directory: String) async throws -> Reply {
        let lines = try await ask("list", directory).split(separator: "\n")
        return .json(200, ["processes": lines.compactMap(JSONProcess.init)])
    }

    /// The order says that it comes from a page, which must not take the last member away: nobody would be left to serve it.
    static func obey(_ order: Order, _ body: Data, _ directory: String) async throws -> Reply {
        let name = try await decode(JSONName.self, from: body).name
        return .json(200, ["message": try await ask("page \(order.rawValue) \(name)", directory)])
    }

    /// What `up` says, without its `ok`. It is waited for on a thread that may block.
    private static func ask(_ question: String, _ directory: String) async throws -> String {
        let answer: String
        do {
            answer = try await NIOThreadPool.singleton.runIfActive {
                try LocalSocket.ask(question, in: directory, within: patience)
            }
        } catch {
            throw Failure(.unavailable, "the `swiftwater up` that started this member does not answer: \(error)", notApplied: false)
        }
        let isDone = answer.hasPrefix("ok")
        let said = String(answer.dropFirst(3))
        guard isDone else { throw Failure(.failedPrecondition, said) }
        return said
    }
}

private struct JSONName: Decodable {
    var name: String

    init(from decoder: any Decoder) throws {
        let fields = try Fields(decoder, ["name"])
        name = try fields.get("name")
        let isName = name.utf8.allSatisfy { byte in
            (0x30...0x39).contains(byte) || (0x61...0x7a).contains(byte | 0x20) || "._-".utf8.contains(byte)
        }
        guard isName, (1...64).contains(name.utf8.count) else {
            throw fields.fail("name", "letters, digits, dots and dashes, 64 at most")
        }
    }
}

/// One member's process, from a line `NAME STATE PROCESS` of `up`'s.
private struct JSONProcess: Encodable {
    var name: String
    /// `running`, `frozen` or `stopped`.
    var state: String
    var id: Int?

    init?(_ line: Substring) {
        let words = line.split(separator: " ")
        guard words.count >= 2 else { return nil }
        name = String(words[0])
        state = String(words[1])
        id = words.count > 2 ? Int(words[2]) : nil
    }
}
