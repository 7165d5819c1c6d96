import Archive
import ArgumentParser
import Base
import CLI
import Console
import EtcdFiles
import Keyspace
import MemberFiles
import Platform

/// `swiftwater etcd-snapshot SOURCE FILE`
struct EtcdSnapshotArguments: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "swiftwater etcd-snapshot",
        abstract: "Write an etcd snapshot from a stopped member's data directory, a backup or an archive.",
        discussion: """
            Needs no running member, and does not modify SOURCE. Restore FILE on every member with etcdutl snapshot restore, then start \
            etcd or Swiftwater there. The snapshot has keys with their revisions, leases, users and roles, but no history.

            Of a cluster's data directories, use the one whose last log entry has the highest term, then the highest index; swiftwater \
            inspect shows both. A directory that has lost entries is refused with exit status 65, unless you pass \
            --accept-loss. That flag is also needed to replace any FILE but a snapshot or a backup, which is kept as swiftwater \
            backup keeps it.

            etcd verifies only bcrypt passwords. If authentication is on and users have other passwords, the command names those users \
            and needs --accept-loss.
            """)

    @OptionGroup var input: SourceArguments
    @Argument(help: "Output file; - for standard output.") var file: String
}

extension EtcdSnapshotArguments: Tool {
    static let showsActivity = true
    private static let pieceBytes = 1 << 20

    static func rearranged(_ words: [String]) -> [String] { RestoreTarget.joiningAgo(words) }

    func run(in program: Program, _ before: Grammar.Connection) throws(UsageError) -> Printed {
        let point = try input.point()
        let target: OutputFile
        do { target = try OutputFile(file) } catch { return error.printed }
        defer { target.discard() }
        guard !target.isTerminal else { throw UsageError("a snapshot is binary: name a file, or redirect the output") }
        do throws(ToolError) {
            var keyspace = Keyspace()
            let source = try input.load(at: point, in: program, bufferedNear: file, into: &keyspace)
            let lockout = try checkPasswords(keyspace.auth)
            let remarks = try write(keyspace.frozen(), of: source.cluster, to: target)
            let warnings = source.remarks + remarks + lockout
            let lines = report(source, warnings, before.output ?? .text)
            return target.isFile ? Printed(lines: lines) : Printed(errors: lines.map { $0 + "\n" }.joined())
        } catch {
            return error.printed
        }
    }

    /// Returns remarks for the user. Nobody needs a password while authentication is off.
    private func checkPasswords(_ auth: AuthTable) throws(ToolError) -> [String] {
        let names = auth.usersLockedOutOfEtcd.map(Quoting.word)
        guard !names.isEmpty else { return [] }
        let problem = "etcd verifies only bcrypt passwords, so these users cannot sign in to it: \(names.joined(separator: ", "))"
        if auth.isOn { try input.loss.check(problem, remedy: AuthTable.etcdLockoutRemedy) }
        return [problem]
    }

    /// Returns remarks for the user.
    private func write(_ store: FrozenKeyspace, of cluster: ClusterID, to target: OutputFile) throws(ToolError) -> [String] {
        let content = SnapshotEncoder(store, term: 1, configurationIndex: 0, configuration: Bytes())
        let head = BackupEncoder(content, cluster: cluster, member: 0, takenMs: wallMilliseconds()).head
        let origin = BackupOrigin(head: head, content: content.head)
        try target.checkReplacementByBackup(input.loss)
        var encoder = EtcdSnapshotEncoder(KeyspaceExport(store), origin: origin, pieceBytes: Self.pieceBytes)
        while let piece = encoder.next() { try target.append(piece.array) }
        return try target.commit(origin, input.loss)
    }

    private func report(_ source: RestoreSource, _ warnings: [String], _ format: OutputFormat) -> [String] {
        guard format == .text else {
            return [
                JSONText.of([("file", file), ("revision", source.revision), ("keys", source.keyCount), source.json, ("warnings", warnings)])
                    .text
            ]
        }
        return [source.headline] + warnings + ["restore it on every member: etcdutl snapshot restore \(Quoting.word(Bytes(utf8: file))) …"]
    }
}
