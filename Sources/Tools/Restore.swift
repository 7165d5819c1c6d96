import ArgumentParser
import Base
import Client
import Glibc
import Keyspace
import Replica
import Server

/// `swiftwater restore SOURCE --data-dir DIR`
struct RestoreArguments: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "swiftwater restore",
        abstract: "Make a new cluster out of a backup, a stopped member's data directory, or a snapshot of etcd's.",
        discussion: """
            Makes the data directory of the new cluster's first member, which is its only one until others join it: start \
            it with swiftwaterd --data-dir DIR, and every other with an empty directory and --join. They get the store from \
            it. The cluster has an id of its own, so that members of the old one are never taken for its members. Restore \
            one member only: two restores make two clusters.

            Every key keeps its value, its revisions and its version; the store goes on at a revision that \
            no other has come to (the microseconds since 1970), and does not remember what keys were before. Sessions end: clients open \
            new ones, and learn of writes whose outcome nobody knows. DIR must not be there; it is when all of it is on the \
            disk. SOURCE may be - for a backup on standard input. Ends with 65 when a backup is not whole, which is named by byte.

            A directory is for a cluster that has lost most of its members, or its only one's disk. All that can be read of it is \
            taken, damaged or not, and what may be missing is said. Nothing in it is changed. Of several members that are left take \
            the one whose log ends in the highest term, and then at the highest entry: swiftwater inspect tells both.

            A file of etcd's is what etcdctl snapshot save wrote: keys and leases are taken, users and roles are not. To take over from an \
            etcd that runs see swiftwater import --help.
            """)

    @Argument(
        help: "What swiftwater backup wrote (- for standard input), a stopped member's data directory, or what etcdctl snapshot save wrote."
    ) var source: String
    @Option(help: ArgumentHelp("The new member's data directory.", valueName: "DIR")) var dataDir: String
    @Option(help: ArgumentHelp("The new member's name.", valueName: "NAME")) var name = "n1"
    @Option(help: ArgumentHelp("How others will reach it.", valueName: "HOST:PORT")) var advertise = "127.0.0.1:7401"
}

extension RestoreArguments: Tool {
    static let showsActivity = true

    func run(in program: Program, _ before: Grammar.Connection) throws(UsageError) -> Printed {
        let format = before.output ?? .text
        let target = FirstMember(directory: dataDir, name: name, address: advertise)
        try target.check()
        do throws(Failure) {
            var keyspace = Keyspace()
            let source = try RestoreSource(self.source, into: &keyspace)
            return try target.make(of: keyspace, from: source, format)
        } catch {
            return error.printed
        }
    }
}

/// The first member of a new cluster, whose directory is to be made.
struct FirstMember {
    var directory: String
    var name: String
    var address: String

    func check() throws(UsageError) {
        guard (1...255).contains(name.utf8.count) else { throw UsageError("--name is 1 to 255 bytes long") }
        do {
            guard try Endpoint.list(address).count == 1 else { throw UsageError("--advertise is one HOST:PORT") }
        } catch {
            throw UsageError("--advertise: \(error)")
        }
        guard !Restoring.isTaken(directory) else {
            throw UsageError("\(directory) is there already: a restore makes a new directory")
        }
    }

    /// Makes it, and says what to do with it. `followed`: the etcd that the store follows.
    func make(
        of keyspace: consuming Keyspace, from source: RestoreSource, followed: String? = nil, _ format: OutputFormat
    ) throws(Failure) -> Printed {
        let restoring = Restoring(name: name, address: address, behind: source.index)
        do { try restoring.make(directory, of: keyspace, asMirror: followed != nil) } catch { throw Failure(error) }
        guard format == .text else {
            return Printed(
                line: JSONText.of([
                    ("data_dir", directory), ("name", restoring.name), ("address", restoring.address),
                    ("member_id", "\(restoring.member)"), ("cluster_id", "\(restoring.cluster)"), ("log_begins_behind", restoring.base),
                    ("follows", followed ?? ""), source.json,
                ]).text)
        }
        let next = followed.map {
            [
                "follow etcd: swiftwater --endpoints \(address) mirror --from-etcd \($0)",
                "take over:   swiftwater --endpoints \(address) mirror --from-etcd \($0) --switch-over",
            ]
        }
        return Printed(
            lines: [
                "\(BenchReport.grouped(UInt64(source.keyCount))) keys at revision \(source.revision), from \(source.origin)"
            ] + source.remarks + [
                "\(directory) holds \(restoring.name), the first member of the new cluster \(restoring.cluster)",
                "",
                "start it:    swiftwaterd --name \(restoring.name) --data-dir \(directory) --listen \(restoring.address)",
                "add others:  swiftwaterd --name NAME --data-dir EMPTY-DIR --listen HOST:PORT --join \(restoring.address)",
            ] + (next ?? []))
    }
}

/// What a restore began with.
struct RestoreSource {
    let origin: String
    /// The last entry that it holds.
    let index: Index
    let revision: UInt64
    let keyCount: Int
    /// What may be missing.
    let remarks: [String]
    let json: (String, JSONText)

    /// Puts what a backup, a snapshot of etcd's or a stopped member's directory holds into `keyspace`.
    init(_ path: String, into keyspace: inout Keyspace) throws(Failure) {
        if StoppedMember.isDirectory(path) {
            var member = try StoppedMember(path)
            (index, remarks, json) = (member.salvage.index, member.remarks, ("member", member.json))
            origin = "cluster \(member.cluster) as of entry \(index)"
            swap(&keyspace, &member.salvage.keyspace)
        } else if BoltFile.begins(path) {
            self = try RestoreSource(etcd: try BoltFile(path), into: &keyspace)
            return
        } else {
            let summary = try BackupFile.read(path, into: &keyspace)
            (index, remarks, json) = (summary.head.index, [], ("backup", summary.json))
            origin = "cluster \(summary.head.cluster) as of entry \(index)"
        }
        (revision, keyCount) = (keyspace.revision, keyspace.count)
    }

    init(etcd file: consuming BoltFile, into keyspace: inout Keyspace) throws(Failure) {
        var found = try EtcdFile(file)
        (origin, index) = ("etcd", 0)
        remarks =
            found.isVerified ? [] : ["\(file.name) has no checksum, as a member's own file has none: damage to values would not be seen"]
        swap(&keyspace, &found.keyspace)
        (revision, keyCount) = (keyspace.revision, keyspace.count)
        json = ("etcd", .of([("revision", revision), ("keys", keyCount), ("verified", found.isVerified)]))
    }
}

/// A backup in a file, or on standard input.
enum BackupFile {
    private static let pieceBytes = 1 << 20

    /// Whether that is a file, and no directory.
    static func isFile(_ path: String) -> Bool {
        var status = stat()
        return stat(path, &status) == 0 && status.st_mode & S_IFMT == S_IFREG
    }

    /// Puts what it holds into `keyspace`.
    static func read(_ path: String, into keyspace: inout Keyspace) throws(Failure) -> BackupSummary {
        var decoder = BackupDecoder()
        let content = try feed(&decoder, path)
        do throws(BackupFault) {
            keyspace = try decoder.finish()
            return try BackupSummary(decoder, content)
        } catch {
            throw damaged(path, error)
        }
    }

    /// The same without a keyspace.
    static func check(_ path: String) throws(Failure) -> BackupSummary {
        var decoder = BackupDecoder(checking: ())
        let content = try feed(&decoder, path)
        do { return try BackupSummary(decoder, content) } catch { throw damaged(path, error) }
    }

    private static func damaged(_ path: String, _ fault: BackupFault) -> Failure { Failure("\(path): \(fault)", code: .damaged) }

    private static func unreadable(_ path: String) -> Failure {
        Failure("\(path): \(String(cString: strerror(errno)))", code: .diskError)
    }

    /// All of the file, and then its own verdict.
    private static func feed(_ decoder: inout BackupDecoder, _ path: String) throws(Failure) -> SnapshotHead {
        let isPiped = path == "-"
        let name = isPiped ? "standard input" : path
        let descriptor = isPiped ? STDIN_FILENO : open(path, O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else { throw unreadable(name) }
        defer { if !isPiped { close(descriptor) } }
        var status = stat()
        let size = fstat(descriptor, &status) == 0 && status.st_size > 0 ? UInt64(status.st_size) : 0
        if isPiped || BackupDecoder.mayHaveSum(size) { decoder.sum = SHA256() }
        let bar = ProgressBar()
        defer { bar.clear() }
        var buffer = [UInt8](repeating: 0, count: pieceBytes)
        while true {
            let count = Glibc.read(descriptor, &buffer, buffer.count)
            if count < 0, errno == EINTR { continue }
            guard count >= 0 else { throw unreadable(name) }
            do throws(BackupFault) {
                guard count > 0 else { return try decoder.finishChecking() }
                try decoder.feed(Bytes(buffer[..<count]))
            } catch {
                throw damaged(name, error)
            }
            bar.show(
                decoder.byteCount, of: size,
                "\(ProgressBar.size(decoder.byteCount)), \(BenchReport.grouped(UInt64(decoder.keyCount))) keys")
        }
    }
}
