import ArgumentParser
import Base
import Console
import Glibc

/// `swiftwater up …`
struct UpArguments: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "swiftwater up",
        abstract: "Run a local cluster until Ctrl-C.",
        discussion: """
            Members are separate processes named n1, n2 …, with their data and logs in the data directory. \
            A member that exits is not restarted. Run `up` again with the same directory to restart the \
            cluster.
            """)

    @Option(help: ArgumentHelp("Number of members, 1 to \(UpPlan.maxNodes) (default: \(UpPlan.defaultNodes)).", valueName: "N"))
    var nodes: Int?
    @Option(help: ArgumentHelp("Directory for the members' data and logs (default: \(UpPlan.defaultDirectory)).", valueName: "DIR"))
    var dataDir: String?
    @Option(
        help: ArgumentHelp(
            "The first member's port; the others use consecutive ports (default: \(UpPlan.defaultPort)).", valueName: "PORT"))
    var basePort: UInt16?
    @Option(
        help: ArgumentHelp(
            "The first dashboard's port (default: \(UpPlan.httpDistance) above the member's).", valueName: "PORT"))
    var httpBasePort: UInt16?
    @Option(
        help: ArgumentHelp(
            "Memory for all members together, such as 3GiB (default: $SWIFTWATER_MEMORY for each, or all that is available).",
            valueName: "SIZE"))
    var memory: String?
    @Flag(help: "Enable TLS, with certificates generated in the data directory. Stays enabled on later starts.") var tls = false
    @Flag(help: "Enable fault injection (fault.proto) for experiments.")
    var enableFaults = false
    @Flag(help: "Run a cluster for a test: use free ports and a temporary directory, print them as JSON, and end with the parent process.")
    var test = false
    @OptionGroup var loss: LossGuard
    @Argument(parsing: .postTerminator, help: "A first request, sent once there is a leader: swiftwater up -- set greeting hello")
    var command: [String] = []
}

/// A tool's subcommand, in any letter case.
package protocol Subcommand: ExpressibleByArgument, CaseIterable, RawRepresentable where RawValue == String {}

extension Subcommand {
    package init?(argument: String) {
        // etcdctl's grant-role, revoke-permission and so on.
        let parts = argument.lowercased().split(separator: "-")
        let isEtcdName = parts.count == 2 && ["grant", "revoke"].contains(parts[0]) && ["role", "permission"].contains(parts[1])
        self.init(rawValue: isEtcdName ? String(parts[0]) : argument.lowercased())
    }
}

extension ParsableCommand {
    /// Reads words; what is wrong with them becomes a `UsageError`. Nil: they ask for help.
    static func read(_ words: [String]) throws(UsageError) -> Self? {
        do {
            return try parseAsRoot(words) as? Self
        } catch {
            guard exitCode(for: error) != .success else { return nil }
            let name = configuration.commandName ?? "swiftwater"
            throw UsageError(message(for: error), hint: "try: \(name) --help")
        }
    }

    /// Refuses an option with an empty value in words that `read` has accepted.
    static func refuseEmptyValues(in words: [String]) throws(UsageError) {
        for (index, word) in words.prefix(while: { $0 != "--" }).enumerated() where word.hasPrefix("--") {
            if let equals = word.firstIndex(of: "=") {
                if word[equals...] == "=" { throw .emptyValue(of: String(word[..<equals])) }
            } else if words.dropFirst(index + 1).first == "" {
                // After a flag, the empty word is an argument of its own. Only an option accepts `=`.
                var joined = words
                joined.replaceSubrange(index...index + 1, with: [word + "=value"])
                if (try? parseAsRoot(joined)) != nil { throw .emptyValue(of: word) }
            }
        }
    }
}
