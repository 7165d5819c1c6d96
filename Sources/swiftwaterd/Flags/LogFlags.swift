import ArgumentParser
import Base
import Glibc
import Logging
import MemberFiles
import Server

struct LogFlags: ParsableArguments {
    @Option(help: ArgumentHelp("trace, debug, info, notice, warning, error or critical.", valueName: "level"))
    var logLevel = Logger.Level.info

    @Option(help: ArgumentHelp("Text, or one JSON object per line. The zap formats have etcd's layout.", valueName: "format"))
    var logFormat = LogStyle.text

    @Option(help: ArgumentHelp("stderr, stdout, systemd/journal, or a file to append to.", valueName: "output,…"))
    var logOutputs = "stderr"

    @Option(help: ArgumentHelp("Log requests that take this long; 0 for all.", valueName: "time"))
    var slowRequest = SlowThresholds().request.text

    @Option(help: ArgumentHelp("Also log writes that take this long to apply, and reads that take this long to answer.", valueName: "time"))
    var slowApply = SlowThresholds().apply.text

    var files: [String] { logOutputs.listItems.filter { !["stderr", "stdout", "systemd/journal"].contains($0) } }

    func openLog(of member: String, for invocation: inout Invocation) throws(StartFailure) -> MemberLog {
        var outputs: Set<MemberLog.Output> = []
        for target in Set(logOutputs.listItems) {
            switch target {
            case "stderr": outputs.insert(.plain(STDERR_FILENO))
            case "stdout": outputs.insert(.plain(STDOUT_FILENO))
            case "systemd/journal":
                do {
                    outputs.insert(.journal(try Systemd.openJournal()))
                } catch {
                    invocation.warnings.append("cannot reach the journal (\(error)); logging to standard error")
                    outputs.insert(.plain(STDERR_FILENO))
                }
            default:
                let file = open(target, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0o644)
                guard file >= 0 else { throw .usage("--log-outputs: cannot open \(target): \(String(cString: strerror(errno)))") }
                outputs.insert(.plain(file))
            }
        }
        if outputs.isEmpty { outputs = [.plain(STDERR_FILENO)] }
        return MemberLog(member: member, style: logFormat, level: logLevel, outputs: outputs, flagNames: invocation.flagNames)
    }
}
