import Base
import Console
import EventLoop

// What only the `swiftwater up` can do that started the members.
extension Lab {
    /// How long `up` may take to do it.
    private static let patience = Interval.seconds(8)

    func process(_ verb: UpOrder.Verb, _ name: String?, _ directory: String) throws(ToolError) -> Printed {
        guard let name else {
            let frozen = try Self.processes(in: directory).filter { $0.state == .frozen }.map(\.name)
            for name in frozen { _ = try Self.ask(.member(.resume, name), directory) }
            return printed(
                [frozen.isEmpty ? "No member is frozen." : "\(frozen.joined(separator: ", ")) \(frozen.count == 1 ? "goes" : "go") on."],
                [("resumed", frozen)])
        }
        let answer = try Self.ask(.member(verb, name), directory)
        let hint: String? =
            switch verb {
            case .stop, .terminate: "Start it again: \(command("restart \(name)"))"
            case .freeze: "Resume it: \(command("resume \(name)"))"
            case .resume, .restart: nil
            }
        return printed(
            ["\(answer)."], [("order", verb.rawValue), ("name", name), ("answer", answer)], hint: hint)
    }

    /// The processes of the members that `up` started in this directory.
    static func processes(in directory: String) throws(ToolError) -> [LabProcess] {
        try ask(.list, directory).split(separator: "\n").compactMap { LabProcess(String($0)) }
    }

    /// What `up` says to an order, without its `ok`.
    private static func ask(_ order: UpOrder, _ directory: String) throws(ToolError) -> String {
        let answer: String
        do throws(LocalSocket.Failure) {
            answer = try LocalSocket.ask(order.text, in: directory, within: patience)
        } catch {
            guard error.isAbsent else { throw ToolError("\(error)", code: .noAnswer) }
            throw ToolError(
                "no `swiftwater up` is running in \(directory): only the process that started the members can stop and restart them",
                hint: "pass its directory with --data-dir; for members started another way, use kill -9 to stop and kill -STOP to freeze"
            )
        }
        let words = answer.split(maxSplits: 1, omittingEmptySubsequences: false) { $0 == " " || $0 == "\n" }
        let said = words.count == 2 ? String(words[1]) : ""
        guard words.first == "ok" else { throw ToolError(words.first == "no" ? said : "`swiftwater up` answers: \(answer)") }
        return said
    }
}

/// What `up` says of one member's process.
struct LabProcess: Equatable {
    enum State: String { case running, frozen, stopped }
    var name: String
    var state: State
    /// Nil when it is stopped.
    var id: Int32?

    init?(_ line: String) {
        let words = line.split(separator: " ")
        guard words.count >= 2, let state = State(rawValue: String(words[1])) else { return nil }
        name = String(words[0])
        self.state = state
        id = words.count > 2 ? Int32(words[2]) : nil
    }
}
