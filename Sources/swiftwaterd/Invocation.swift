import Base
import Glibc
import Server

/// What the command line asks for besides the settings, and how to report back in its terms.
struct Invocation {
    var checksConfig = false
    var printsConfig = false
    /// Logged at startup.
    var notices: [String] = []
    var warnings: [String] = []
    var flagNames = FlagNames()
    /// Replaces the exit code of every failure.
    var failureCode: Int32?
    var etcdOnly = EtcdOnlyFeatures()
    /// See `EtcdSettings.emptyList`.
    var emptyList: String?
}

/// Writes to standard error, before there is a log.
func complain(_ lines: [String]) {
    for line in lines.map(\.withAbridgedLines) { write(STDERR_FILENO, line + "\n", line.utf8.count + 1) }
}
