import ArgumentParser
import Base
import CLI
import Client
import Console
import Glibc
import Keyspace

/// `swiftwater mirror --from-etcd HOST:PORT,…`
struct MirrorArguments: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "swiftwater mirror",
        abstract: "Replicate changes from or to etcd, and switch over.",
        discussion: """
            Replicates changes from etcd to a store created with swiftwater import --follow, preserving revision numbers. The mirror \
            tolerates member failures on both sides. You can stop and restart it at any time, provided that etcd has not compacted the \
            revisions it still needs.

            --switch-over catches up, blocks writes to etcd by raising its CORRUPT alarm (no data is harmed), copies the remaining \
            changes, and enables writes to this store. Clients of etcd then see "etcdserver: corrupt cluster" and can resume here from \
            their last revision. etcdctl alarm disarm makes etcd writable again.

            After the switch-over, stop etcd: it still serves stale reads and keep-alives. To prevent a lock from having two holders, \
            the store holds etcd's leases, and a background process releases each one when it expires in etcd or etcd stops. \
            --release-leases does the same in the foreground. If etcd's hosts are gone, omit --from-etcd and pass --accept-loss, which \
            releases all leases at once.

            If authentication is enabled in etcd, its users and roles replace the store's when the mirror starts and at the switch-over. \
            If that would undo changes made in the store, the mirror names them and needs --accept-loss. --etcd-user also signs in to \
            the store, unless another user is given for it.

            --to-etcd migrates back: it overwrites etcd's contents with this store's, then replicates each new revision. If etcd has data \
            that this store is not known to have had, it shows a preview and asks; --accept-loss answers yes. If the store requires a \
            user, etcd must too. No other client may write to etcd meanwhile. Keep the mirror running while leases exist, because it \
            renews them in etcd. Only the most recently started mirror writes to etcd.

            --to-etcd --switch-over closes this store, so that clients can move to etcd. It is refused while a lock or an election has \
            waiters. After the switch-over, --to-etcd is refused because it would overwrite newer data in etcd.

            A store that follows etcd or has handed over to it refuses writes and linearizable reads. If etcd is lost, --without-etcd \
            opens the store with the data it has, at a revision beyond etcd's. Every address in --from-etcd must refuse connections.
            """)

    @Option(help: ArgumentHelp("etcd endpoints to replicate from.", valueName: "h:p,…")) var fromEtcd: String?
    @Option(help: ArgumentHelp("etcd endpoints to replicate to.", valueName: "h:p,…")) var toEtcd: String?
    @Flag(help: "Exit once the target has all changes made before the command started.") var untilCaughtUp = false
    @Flag(help: "Block writes to the source and enable them on the target.") var switchOver = false
    @Flag(help: "Enable writes without a switch-over, if etcd is lost.") var withoutEtcd = false
    @Flag(help: "Allow the leases held since the switch-over to expire.") var releaseLeases = false
    /// For the background process: the addresses that etcd's members advertise.
    @Option(help: .private) var etcdMembers: String?
    @OptionGroup var access: EtcdAccess
    @OptionGroup var loss: LossGuard
}

extension MirrorArguments: Tool {
    func run(in program: Program, _ connection: Grammar.Connection) throws(UsageError) -> Printed {
        let address = fromEtcd ?? toEtcd
        guard [untilCaughtUp, switchOver, withoutEtcd, releaseLeases].count(where: { $0 }) <= 1, fromEtcd == nil || toEtcd == nil,
            releaseLeases || withoutEtcd ? toEtcd == nil : address != nil
        else {
            throw UsageError(
                "specify either --from-etcd or --to-etcd HOST:PORT, with --until-caught-up, --switch-over or neither; "
                    + "or --from-etcd with --without-etcd or --release-leases",
                hint: "try: swiftwater mirror --help")
        }
        var options = ClientOptions(timeout: connection.timeout ?? .seconds(30))
        // To count the keys of a large store takes longer than a member usually has.
        options.readAttempt = min(options.timeout, .seconds(5))
        options.etcdLogin = try access.login(in: program)
        var ownOptions = options
        ownOptions.token = try program.token(connection)
        ownOptions.credentials = try program.credentials(connection)
        let store = Client(endpoints: try program.endpoints(connection), options: ownOptions)
        options.credentials = try access.credentials(for: address)
        if fromEtcd != nil { options.maxMessageBytes = Self.largestWatchResponse }
        // It has to notice soon that etcd has stopped.
        if releaseLeases { options.timeout = min(options.timeout, .seconds(2)) }
        if withoutEtcd { options.timeout = options.readAttempt }
        let etcd = try address.map { text throws(UsageError) in
            Client(endpoints: try EndpointList(text, of: fromEtcd == nil ? "--to-etcd" : "--from-etcd").endpoints, options: options)
        }
        let runner = Runner(client: store, style: connection.output == .json ? .json : .plain, write: writeAll)
        let goal: EtcdMirror.Goal? = switchOver ? .switchOver : untilCaughtUp ? .catchUp : nil
        let advertised = try etcdMembers.map { text throws(UsageError) in try EndpointList(text, of: "--etcd-members").endpoints } ?? []
        defer {
            blocking {
                await etcd?.close()
                await store.close()
            }
        }
        if releaseLeases { return blockingUntilInterrupted { await runner.releaseLeases(watching: etcd, advertised: advertised, loss) } }
        guard !withoutEtcd, let etcd else { return blockingUntilInterrupted { await runner.goOn(without: etcd, loss) } }
        guard fromEtcd != nil else { return runBack(EtcdReturn(etcd: etcd, store: store, loss: loss, runner: runner), goal) }
        let mirror = EtcdMirror(etcd: etcd, store: store, loss: loss, runner: runner, startRelease: releaseStarter(connection, ownOptions))
        return blockingUntilInterrupted { await mirror.run(goal) }
    }

    /// The review and the question change nothing, so a signal may end the process during them.
    private func runBack(_ mirror: EtcdReturn, _ goal: EtcdMirror.Goal?) -> Printed {
        let review = blocking { () -> Result<EtcdSurvey?, ToolError> in
            do throws(ToolError) { return .success(try await mirror.review(for: goal)) } catch { return .failure(error) }
        }
        do throws(ToolError) {
            if let survey = try review.get() {
                try loss.confirm(survey.preview, question: "Overwrite etcd?", remedy: "check --endpoints and --to-etcd")
            }
        } catch {
            return error.printed
        }
        return blockingUntilInterrupted { await mirror.run(goal) }
    }

    /// Room for a few million deleted keys. Larger responses are fetched in fragments.
    private static let largestWatchResponse = 256 << 20

    /// Runs `mirror --release-leases` with this command's credentials. Secrets go through the environment, which `ps` does not show.
    private func releaseStarter(_ connection: Grammar.Connection, _ options: ClientOptions) -> EtcdMirror.StartRelease {
        let given: [(String, String?)] = [
            ("--endpoints", connection.endpoints?.map(\.description).joined(separator: ",")), ("--ca", connection.authorities),
            ("--cert", connection.certificate), ("--key", connection.key), ("--etcd-ca", access.etcdCa), ("--etcd-cert", access.etcdCert),
            ("--etcd-key", access.etcdKey), ("--from-etcd", fromEtcd),
        ]
        let words = given.flatMap { name, value in value.map { [name, $0] } ?? [] }
        let environment = [
            options.token.map { "SWIFTWATER_TOKEN=\($0)" },
            options.etcdLogin.map { "\(EtcdAccess.userVariable)=\($0.user):\($0.password)" },
        ].compactMap { $0 }
        return { members throws(ToolError) in
            let advertised = members.isEmpty ? [] : ["--etcd-members", members.map(\.description).joined(separator: ",")]
            return try ChildProcess.detach(
                [Up.program(of: getpid()) ?? CommandLine.arguments[0], "mirror", "--release-leases"] + advertised + words,
                environment: environment)
        }
    }
}
