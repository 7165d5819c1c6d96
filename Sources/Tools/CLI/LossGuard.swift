import ArgumentParser
import Console
import Glibc

/// Stops a command before it drops or destroys data, unless the user has accepted that. Every such command includes it as an option group.
package struct LossGuard: ParsableArguments, Sendable {
    @Flag(help: "Go on even if data would be lost. Without this flag, the command names the loss and stops.")
    package var acceptLoss = false

    package init() {}

    /// Call this before the first write. `loss` says what would be lost, and `remedy` how to avoid it.
    package func check(_ loss: String, remedy: String? = nil, code: ToolExit = .clusterError) throws(ToolError) {
        if !acceptLoss { throw Self.refusal(loss, remedy: remedy, code: code) }
    }

    /// The failure that `check` throws, for a command that must undo something first.
    package static func refusal(_ loss: String, remedy: String? = nil, code: ToolExit = .clusterError) -> ToolError {
        let advice = remedy.map { "\($0), or pass --accept-loss" } ?? "to go on anyway, pass --accept-loss"
        return ToolError(loss, hint: advice, code: code)
    }

    /// Like `check`, but at a terminal it shows the loss and asks `question`.
    package func confirm(_ loss: String, question: String, remedy: String? = nil) throws(ToolError) {
        guard !acceptLoss, isatty(STDIN_FILENO) == 1 else { return try check(loss, remedy: remedy) }
        writeErrors("\(loss)\n")
        guard Self.isConfirmed(question) else { throw ToolError("nothing was changed") }
    }

    /// Asks on standard error, and reads the answer from standard input. The default is no.
    package static func isConfirmed(_ question: String) -> Bool {
        writeErrors("\(question) [y/N] ")
        let line = try? TextReader.standardInput.nextLine()
        if line == nil || isatty(STDIN_FILENO) != 1 { writeErrors("\n") }
        return ["y", "yes"].contains(String(decoding: line ?? [], as: UTF8.self).lowercased().filter { !$0.isWhitespace })
    }
}
