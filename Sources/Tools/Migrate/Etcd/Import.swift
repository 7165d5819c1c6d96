import ArgumentParser
import Base
import Client
import Keyspace

/// `swiftwater import --from-etcd SOURCE --data-dir DIR`
struct ImportArguments: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "swiftwater import",
        abstract: "Make a new cluster out of an etcd.",
        discussion: """
            Makes the data directory of the new cluster's first member, as swiftwater restore does. SOURCE is an etcd that runs \
            (HOST:PORT,…), of which one member gives a snapshot, or a file that etcdctl snapshot save wrote. Keys keep their values, leases, \
            revisions and versions. Users, roles and passwords are imported too, and authentication stays on if it was.

            With --follow the store goes on at etcd's revision and takes no writes yet: swiftwater mirror brings what changes in etcd \
            meanwhile, and ends that with a switch-over in which no write is lost. Clients then go on from the revisions that they know.

            Without --follow it takes writes at once, at a revision that etcd has not come to, and clients \
            that watch are told to list their keys again. What is written to etcd after the snapshot is not in it: stop its clients first.
            """)

    @Option(help: ArgumentHelp("Members of an etcd, or a file of its own.", valueName: "SOURCE")) var fromEtcd: String
    @Flag(help: "Follow etcd until swiftwater mirror --switch-over.") var follow = false
    @Option(help: ArgumentHelp("The new member's data directory.", valueName: "DIR")) var dataDir: String
    @Option(help: ArgumentHelp("The new member's name.", valueName: "NAME")) var name = "n1"
    @Option(help: ArgumentHelp("How others will reach it.", valueName: "HOST:PORT")) var advertise = "127.0.0.1:7401"
    @OptionGroup var access: EtcdAccess
}

extension ImportArguments: Tool {
    static let showsActivity = true

    func run(in program: Program, _ connection: Grammar.Connection) throws(UsageError) -> Printed {
        let target = FirstMember(directory: dataDir, name: name, address: advertise)
        try target.check()
        let path = EtcdFile.path(in: fromEtcd)
        let isFile = BackupFile.isFile(path)
        var etcd: Client?
        if !isFile {
            var options = ClientOptions(timeout: connection.timeout ?? .seconds(10))
            options.readAttempt = options.timeout
            options.credentials = try access.credentials(for: fromEtcd)
            options.etcdLogin = try access.login(in: program)
            etcd = Client(endpoints: try EndpointList(fromEtcd, of: "--from-etcd").endpoints, options: options)
        }
        do throws(Failure) {
            let file: BoltFile
            if let etcd { file = try download(from: etcd) } else { file = try BoltFile(path) }
            var keyspace = Keyspace()
            let source = try RestoreSource(etcd: file, into: &keyspace)
            let followed = follow ? (isFile ? "HOST:PORT" : fromEtcd) : nil
            return try target.make(of: keyspace, from: source, followed: followed, connection.output ?? .text)
        } catch {
            return error.printed
        }
    }

    private func download(from etcd: Client) throws(Failure) -> BoltFile {
        let download = try EtcdDownload(near: dataDir)
        blocking {
            await download.fetch(from: etcd)
            await etcd.close()
        }
        return try download.file()
    }
}
