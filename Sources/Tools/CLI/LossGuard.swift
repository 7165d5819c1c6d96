import ArgumentParser
import Console

/// Stops a command before it drops or destroys data, unless the user has accepted that. Every such command includes it as an option group.
package struct LossGuard: ParsableArguments, Sendable {
    @Flag(help: "Go on even if data would be lost. Without this flag, the command names the loss and stops.")
    package var acceptLoss = false

    package init() {}

    /// Call this before the first write. `loss` says what would be lost, and `remedy` how to avoid it.
    package func check(_ loss: String, remedy: String? = nil, code: ExitCode = .clusterError) throws(Failure) {
        guard !acceptLoss else { return }
        let advice = remedy.map { "\($0), or pass --accept-loss" } ?? "to go on anyway, pass --accept-loss"
        throw Failure(loss, hint: advice, code: code)
    }
}
