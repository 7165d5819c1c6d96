import ArgumentParser
import Base
import CLI
import Client
import Console
import EtcdFiles
import Keyspace
import MemberFiles

/// `swiftwater import --file FILE` and `swiftwater import --from-etcd SOURCE --data-dir DIR`
struct ImportArguments: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "swiftwater import",
        abstract: "Load keys from a JSON export, or create a cluster from etcd.",
        discussion: """
            --file loads keys into a running cluster. It reads the output of swiftwater export, swiftwater get --prefix -w json, \
            etcdctl get -w json and consul kv export. The whole file is validated first: a malformed file is reported by line, with \
            exit status 65, and nothing is written. Piped input is buffered in $TMPDIR (default: /var/tmp).

            Existing keys are overwritten, and the last record for a key wins. Leases are not imported, so a file with leased keys \
            needs --leased skip to omit them, or --leased keep to make them permanent. A listing made with --keys-only or --limit, \
            or one with Consul's flags, needs --accept-loss. The import is not atomic; if it fails, it lists the records that were written.

            The jobs of a work queue run again, at once. Their claims and delays are never imported, nor are the kept IDs of finished jobs.

            --from-etcd creates the data directory of a new cluster's first member, like swiftwater restore. SOURCE is a running etcd \
            (HOST:PORT,…), a file from etcdctl snapshot save, or the data directory of a stopped etcd, whose log is replayed. Keys \
            keep their values, leases, revisions and versions. Users, roles and passwords are imported too, and authentication \
            stays enabled if it was.

            With --follow, the store starts read-only at etcd's revision. swiftwater mirror then replicates changes from etcd and \
            switches over without losing a write. Clients resume from their last revision.

            Without --follow, the store accepts writes immediately, at a revision beyond etcd's, and watchers must list their keys \
            again. Writes to etcd after the snapshot are not imported, so stop its clients first.
            """)

    @Option(help: ArgumentHelp("JSON export to load; - for standard input.", valueName: "FILE")) var file: String?
    @Flag(help: "With --file: check the file against the cluster's limits and permissions, and write nothing.") var dryRun = false
    @Option(help: ArgumentHelp("With --file: how to treat leased keys. Required if the file has any.", valueName: "ACTION"))
    var leased: KeyImport.LeasedKeys?
    @Option(help: ArgumentHelp("etcd endpoints, a snapshot file, or a stopped etcd's data directory.", valueName: "SOURCE")) var fromEtcd:
        String?
    @Flag(help: "Follow etcd until swiftwater mirror --switch-over.") var follow = false
    @Option(help: ArgumentHelp("The new member's data directory.", valueName: "DIR")) var dataDir: String?
    @Option(help: ArgumentHelp("The new member's name (default: n1).", valueName: "NAME")) var name: String?
    @Option(help: ArgumentHelp("The new member's advertised address (default: 127.0.0.1:7401).", valueName: "HOST:PORT"))
    var advertise: String?
    @OptionGroup var access: EtcdAccess
    @OptionGroup var loss: LossGuard
}

extension ImportArguments: Tool {
    static let showsActivity = true
    private static let forms = """
        usage: swiftwater import --file FILE [--dry-run] [--leased keep|skip]
               swiftwater import --from-etcd SOURCE --data-dir DIR [--follow]
        """

    func run(in program: Program, _ connection: Grammar.Connection) throws(UsageError) -> Printed {
        if let file {
            let etcdOptions = [fromEtcd, dataDir, name, advertise, access.etcdCa, access.etcdCert, access.etcdKey, access.etcdUser]
            guard !follow, etcdOptions.allSatisfy({ $0 == nil }) else {
                throw UsageError(
                    "--file writes to a running cluster and cannot be combined with --from-etcd or its options", hint: Self.forms)
            }
            let keys = KeyImport(path: file, leased: leased, loss: loss, isDryRun: dryRun, isJSON: connection.output == .json)
            guard dryRun else { return keys.run(try program.client(connection)) }
            if try program.lacksAuthority(connection) { return keys.checkFileAlone(because: "https:// needs --ca") }
            var connection = connection
            connection.mayReadPassword = false
            return keys.run(try program.client(connection))
        }
        guard !dryRun, leased == nil else { throw UsageError("--dry-run and --leased require --file", hint: Self.forms) }
        guard let fromEtcd, let dataDir else { throw UsageError("import requires --file, or --from-etcd and --data-dir", hint: Self.forms) }
        let target = try FirstMember(directory: dataDir, name: name ?? "n1", address: advertise ?? "127.0.0.1:7401")
        let path: String
        do { path = try StoreLocation.etcdFile(of: fromEtcd) } catch { return error.printed }
        let isFile = BackupFile.isFile(path)
        var etcd: Client?
        if !isFile {
            var options = ClientOptions(timeout: connection.timeout ?? .seconds(10))
            options.readAttempt = options.timeout
            options.credentials = try access.credentials(for: fromEtcd)
            options.etcdLogin = try access.login(in: program)
            etcd = Client(endpoints: try EndpointList(fromEtcd, of: "--from-etcd").endpoints, options: options)
        }
        do throws(ToolError) {
            var keyspace = Keyspace()
            let source =
                if let etcd {
                    try RestoreSource(etcd: download(from: etcd, near: dataDir), loss, into: &keyspace)
                } else {
                    try RestoreSource(etcdAt: path, follows: follow, loss, into: &keyspace)
                }
            if follow { keyspace.restore(keyspace.auth.markedAsCopy) }
            let followed = follow ? (isFile ? "HOST:PORT" : fromEtcd) : nil
            return try target.make(of: keyspace, from: source, followed: followed, connection.output ?? .text)
        } catch {
            return error.printed
        }
    }

    private func download(from etcd: Client, near dataDir: String) throws(ToolError) -> BoltFile {
        let download = try EtcdDownload(near: dataDir)
        blocking {
            await download.fetch(from: etcd)
            await etcd.close()
        }
        return try download.file()
    }
}
