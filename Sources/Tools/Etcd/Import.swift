import ArgumentParser
import Base
import Client
import Glibc
import Keyspace
import Synchronization
import TLS

/// `swiftwater import --from-etcd SOURCE --data-dir DIR`
struct ImportArguments: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "swiftwater import",
        abstract: "Make a new cluster out of an etcd.",
        discussion: """
            Makes the data directory of the new cluster's first member, as swiftwater restore does. SOURCE is an etcd that runs \
            (HOST:PORT,…), of which one member gives a snapshot, or a file that etcdctl snapshot save wrote. Keys keep their values, leases, \
            revisions and versions. Users and roles are not taken.

            With --follow the store goes on at etcd's revision and takes no writes yet: swiftwater mirror brings what changes in etcd \
            meanwhile, and ends that with a switch-over in which no write is lost. Clients then go on from the revisions that they know.

            Without --follow it takes writes at once, at a revision that etcd has not come to (the microseconds since 1970), and clients \
            that watch are told to list their keys again. What is written to etcd after the snapshot is not in it: stop its clients first.
            """)

    @Option(help: ArgumentHelp("Members of an etcd, or a file of its own.", valueName: "SOURCE")) var fromEtcd: String
    @Flag(help: "Follow etcd until swiftwater mirror --switch-over.") var follow = false
    @Option(help: ArgumentHelp("The new member's data directory.", valueName: "DIR")) var dataDir: String
    @Option(help: ArgumentHelp("The new member's name.", valueName: "NAME")) var name = "n1"
    @Option(help: ArgumentHelp("How others will reach it.", valueName: "HOST:PORT")) var advertise = "127.0.0.1:7401"
    @OptionGroup var etcdFiles: EtcdFiles
}

extension ImportArguments: Tool {
    static let showsActivity = true

    func run(in program: Program, _ connection: Grammar.Connection) throws(UsageError) -> Printed {
        let target = FirstMember(directory: dataDir, name: name, address: advertise)
        try target.check()
        let isFile = BackupFile.isFile(fromEtcd)
        let etcd = isFile ? [] : try EndpointList(fromEtcd, of: "--from-etcd").endpoints
        let credentials = try etcdFiles.credentials(for: fromEtcd)
        do throws(Failure) {
            let file = isFile ? try BoltFile(fromEtcd) : try EtcdDownload.file(from: etcd, credentials, connection, beside: dataDir)
            var keyspace = Keyspace()
            let source = try RestoreSource(etcd: file, into: &keyspace)
            let followed = follow ? (isFile ? "HOST:PORT" : fromEtcd) : nil
            return try target.make(of: keyspace, from: source, followed: followed, connection.output ?? .text)
        } catch {
            return error.printed
        }
    }
}

/// What an etcd with TLS wants to see.
struct EtcdFiles: ParsableArguments {
    @Option(help: ArgumentHelp("For an etcd with TLS: the authority that has signed its certificates.", valueName: "FILE")) var etcdCa:
        String?
    @Option(help: ArgumentHelp("The certificate that etcd wants to see.", valueName: "FILE")) var etcdCert: String?
    @Option(help: ArgumentHelp("Its key.", valueName: "FILE")) var etcdKey: String?

    func credentials(for addresses: String?) throws(UsageError) -> CredentialStore? {
        guard let etcdCa else {
            guard addresses?.lowercased().contains("https://") != true, etcdCert == nil else {
                throw UsageError("an etcd with TLS needs --etcd-ca, and mostly --etcd-cert and --etcd-key", hint: "see docs/MOVING.md")
            }
            return nil
        }
        guard (etcdCert == nil) == (etcdKey == nil) else { throw UsageError("--etcd-cert and --etcd-key go together") }
        do {
            return try CredentialStore(CredentialFiles(certificate: etcdCert, key: etcdKey, authorities: etcdCa))
        } catch {
            throw UsageError("\(error)")
        }
    }
}

/// A snapshot of an etcd that runs, on its way into a file that has no name: it is gone with this process, however that ends.
final class EtcdDownload: Sendable {
    private let descriptor: Int32
    private let path: String
    private let bar = ProgressBar()
    private let state = Mutex((bytes: UInt64(0), failure: Failure?.none))

    static func file(
        from etcd: [Endpoint], _ credentials: CredentialStore?, _ connection: Grammar.Connection, beside directory: String
    ) throws(Failure) -> BoltFile {
        let download = try EtcdDownload(beside: directory)
        var options = ClientOptions(timeout: connection.timeout ?? .seconds(10))
        options.readAttempt = options.timeout
        options.credentials = credentials
        let client = Client(endpoints: etcd, options: options)
        let failure = blocking { () -> ClientError? in
            defer { blocking { await client.close() } }
            do throws(ClientError) {
                try await client.eachEtcdSnapshotPiece { download.take($0) }
                return nil
            } catch {
                return error
            }
        }
        download.bar.clear()
        let own = download.state.withLock { $0.failure }
        if let own { throw own }
        if let failure { throw Failure("\(failure)", code: .noAnswer) }
        return try BoltFile(download.descriptor, name: "the snapshot of \(etcd.map(\.description).joined(separator: ","))")
    }

    private init(beside directory: String) throws(Failure) {
        path = directory + ".etcd-snapshot"
        descriptor = open(path, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0o600)
        guard descriptor >= 0 else { throw Failure("open", on: path) }
        unlink(path)
    }

    private func take(_ pieces: [(piece: Bytes, left: UInt64)]) -> Bool {
        state.withLock { state in
            for (piece, left) in pieces {
                guard write(piece.array, to: descriptor) else {
                    state.failure = Failure("write", on: path)
                    return false
                }
                state.bytes += UInt64(piece.count)
                bar.show(state.bytes, of: state.bytes + left, "\(ProgressBar.size(state.bytes)) from etcd")
            }
            return true
        }
    }
}
