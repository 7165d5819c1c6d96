import ArgumentParser
import Base
import Client
import Glibc
import Keyspace

/// `swiftwater mirror --from-etcd HOST:PORT,…`
struct MirrorArguments: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "swiftwater mirror",
        abstract: "Follow an etcd until the switch-over, or bring an etcd back up to date.",
        discussion: """
            Brings what changes in etcd to a store that was made with swiftwater import --follow: each revision as one of the same number. It \
            may be ended and begun again at any time, and outlives the loss of members on both sides. What it had not brought yet it reads from \
            etcd, as long as etcd has not compacted it.

            --switch-over goes on until little is missing, makes etcd refuse writes (by its alarm CORRUPT, which damages nothing), takes the \
            last ones over, and lets this store's clients write. Clients of etcd see "etcdserver: corrupt cluster" from then on, and go on \
            here from the revisions that they know. etcdctl alarm disarm opens etcd again.

            After the switch-over, stop etcd: it still answers reads, with stale data, and keep-alives. So that no lock gets two holders, \
            the store holds etcd's leases, and a background process releases each one when it has expired in etcd or etcd has stopped. \
            --release-leases --from-etcd does the same in the foreground. --release-leases alone releases all: run it once etcd is stopped.

            If etcd's authentication is on, its users and roles replace the store's when the mirror starts and at the switch-over. \
            --etcd-user also signs in at the store, unless another user is given for it.

            --to-etcd is the way back: it makes an etcd equal to this store, whatever it holds, and brings each further revision as one of its own. \
            Nobody else may write there meanwhile. With --switch-over this store ends by refusing writes, and etcd's clients go on there. Keep \
            it running while there are leases: it keeps them alive in etcd. Only the one that was started last writes to etcd. Once the \
            switch-over is done, --to-etcd is refused: it would overwrite what clients have written to etcd since.

            --without-etcd is for an etcd that is lost: the store takes writes as it is, at a revision that etcd had not come to.
            """)

    @Option(help: ArgumentHelp("Members of the etcd, HOST:PORT,…", valueName: "h:p,…")) var fromEtcd: String?
    @Option(help: ArgumentHelp("Members of an etcd that is to take this store's place.", valueName: "h:p,…")) var toEtcd: String?
    @Flag(help: "End when the other side has all that there was when this began.") var untilCaughtUp = false
    @Flag(help: "Close the one that is followed, and let the other take its place.") var switchOver = false
    @Flag(help: "Take the place of an etcd that is lost.") var withoutEtcd = false
    @Flag(help: "Let the leases expire again that are held since the switch-over.") var releaseLeases = false
    @OptionGroup var access: EtcdAccess
}

extension MirrorArguments: Tool {
    func run(in program: Program, _ connection: Grammar.Connection) throws(UsageError) -> Printed {
        let address = fromEtcd ?? toEtcd
        guard [untilCaughtUp, switchOver, withoutEtcd, releaseLeases].count(where: { $0 }) <= 1, fromEtcd == nil || toEtcd == nil,
            releaseLeases ? toEtcd == nil : withoutEtcd == (address == nil)
        else {
            throw UsageError(
                "either --from-etcd or --to-etcd HOST:PORT, with --until-caught-up, --switch-over or neither; "
                    + "or --without-etcd; or --release-leases",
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
        let etcd = try address.map { text throws(UsageError) in
            Client(endpoints: try EndpointList(text, of: fromEtcd == nil ? "--to-etcd" : "--from-etcd").endpoints, options: options)
        }
        let runner = Runner(client: store, style: connection.output == .json ? .json : .plain, write: writeAll)
        let goal: EtcdMirror.Goal? = switchOver ? .switchOver : untilCaughtUp ? .catchUp : nil
        let startRelease = releaseStarter(connection, ownOptions)
        return blockingUntilInterrupted {
            let printed: Printed
            if releaseLeases {
                printed = await runner.releaseLeases(watching: etcd)
            } else if let etcd {
                printed =
                    fromEtcd != nil
                    ? await EtcdMirror(etcd: etcd, store: store, runner: runner, startRelease: startRelease).run(goal)
                    : await EtcdReturn(etcd: etcd, store: store, runner: runner).run(goal)
            } else {
                printed = await runner.goOnWithoutEtcd()
            }
            await etcd?.close()
            await store.close()
            return printed
        }
    }

    /// Room for a few million deleted keys. Larger responses are fetched in fragments.
    private static let largestWatchResponse = 256 << 20

    /// Runs `mirror --release-leases` with this command's credentials. Secrets go through the environment, which `ps` does not show.
    private func releaseStarter(_ connection: Grammar.Connection, _ options: ClientOptions) -> EtcdMirror.StartRelease {
        let given: [(String, String?)] = [
            ("--endpoints", connection.endpoints?.map(\.description).joined(separator: ",")), ("--ca", connection.authorities),
            ("--cert", connection.certificate), ("--key", connection.key), ("--etcd-ca", access.etcdCa), ("--etcd-cert", access.etcdCert),
            ("--etcd-key", access.etcdKey),
        ]
        let words = given.flatMap { name, value in value.map { [name, $0] } ?? [] }
        let environment = [
            options.token.map { "SWIFTWATER_TOKEN=\($0)" },
            options.etcdLogin.map { "\(EtcdAccess.userVariable)=\($0.user):\($0.password)" },
        ].compactMap { $0 }
        return { members throws(Failure) in
            let etcd = members.map(\.description).joined(separator: ",")
            return try ChildProcess.detach(
                [Up.program(of: getpid()) ?? CommandLine.arguments[0], "mirror", "--release-leases", "--from-etcd", etcd] + words,
                environment: environment)
        }
    }
}
