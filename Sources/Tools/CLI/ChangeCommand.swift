import Base
import Console
import Dispatch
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
    func run() async throws(Failure) -> ChildProcess.Ending {
        var ends: [Int32] = [0, 0]
        guard pipe(&ends) == 0 else { throw Failure(cannot: "make", "a pipe") }
        // A child that held an end would keep the pipe open.
        for end in ends { _ = fcntl(end, F_SETFD, FD_CLOEXEC) }
        let (reading, writing) = (ends[0], ends[1])
        let ending = BlockingBox<ChildProcess.Ending>()
        let child: ChildProcess
        do throws(Failure) {
            child = try ChildProcess(shell: command, environment: environment, input: reading) { ending.put($0) }
        } catch {
            close(reading)
            close(writing)
            throw error
        }
        // The child alone reads: when it ends before it has read everything, the write ends, too.
        close(reading)
        let input = input
        return await child.ended(ending) {
            // It need not read its input.
            _ = write(input, to: writing)
            close(writing)
        }
    }
}
