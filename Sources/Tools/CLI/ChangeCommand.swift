import Base
import Console
import Glibc
import Keyspace

/// A shell's command that is run for one change: told of it by variables, and given the value as its standard input.
struct ChangeCommand: Sendable {
    let command: Bytes
    /// `NAME=value` each.
    let environment: [Bytes]
    let input: [UInt8]

    /// The system takes 128 KiB for a variable and its name.
    private static let longestVariable = 100_000

    init(_ command: Bytes, _ change: KeyChange) {
        self.command = command
        input =
            switch change.now?.value {
            case .data(let data): data.array
            case .list: Array(ResultPrinter.json(change.now?.value).text.utf8)
            case nil: []
            }
        var variables: [(String, [UInt8])] = [
            ("REVISION", Array("\(change.revision)".utf8)), ("TYPE", Array((change.now == nil ? "del" : "set").utf8)),
        ]
        if !change.key.array.contains(0) { variables.append(("CHANGED_KEY", change.key.array)) }
        if change.now != nil, input.count <= Self.longestVariable, !input.contains(0), String(validating: input, as: UTF8.self) != nil {
            variables.append(("VALUE", input))
        }
        environment = variables.map { Bytes(Array("SWIFTWATER_\($0)=".utf8) + $1) }
    }

    /// Waits for its end. When the task is cancelled, the command is ended too.
    func run() async throws(ToolError) -> ChildProcess.Ending {
        let file = try openInput(input)
        defer { close(file) }
        let ending = BlockingBox<ChildProcess.Ending>()
        let child = try ChildProcess(shell: command, environment: environment, input: file) { ending.put($0) }
        return await child.ended(ending)
    }
}
