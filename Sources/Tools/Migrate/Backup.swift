import ArgumentParser
import Base
import CLI
import Client
import Console
import EventLoop
import Glibc
import Keyspace
import MemberFiles
import Synchronization
import Wire

/// `swiftwater backup FILE`
struct BackupArguments: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "swiftwater backup",
        abstract: "Save a consistent backup of the store to a file.",
        discussion: """
            The backup includes every write acknowledged before it started, and does not block new writes. To keep the load off the \
            leader, pass a follower in --endpoints. The data is verified with checksums, and FILE is replaced only once the backup is \
            complete and synced. With -, the backup goes to standard output and the summary to standard error.

            A normal backup requires a quorum. Without one, --allow-stale saves the state that the responding member has applied. --from \
            reads a stopped member's data directory, even a damaged one, and reports what may be missing.

            Use swiftwater restore to create a cluster from a backup, and swiftwater inspect to verify one. Exits with 74 if FILE cannot \
            be written.
            """)

    @Argument(help: "Output file; - for standard output.") var file: String
    @Option(help: ArgumentHelp("Back up a stopped member's data directory instead of a running cluster.", valueName: "DATA-DIR"))
    var from: String?
    @Flag(help: "Without a majority, save what one member has applied.") var allowStale = false
}

extension BackupArguments: Tool {
    static let showsActivity = true

    func run(in program: Program, _ connection: Grammar.Connection) throws(UsageError) -> Printed {
        // Before anything is written: whom to ask.
        guard from == nil || !allowStale else { throw UsageError("--allow-stale and --from cannot be combined") }
        let client = from == nil ? try client(in: program, connection) : nil
        let isPiped = file == "-" || file == "/dev/stdout"
        let target: BackupTarget
        do { target = try BackupTarget(path: isPiped ? nil : file, hasSum: allowStale) } catch { return error.printed }
        do throws(Failure) {
            let began = Loop.now
            var remarks = allowStale ? ["if the member had no majority, the last acknowledged writes may be missing"] : []
            if let client {
                if let failure = fetch(client, into: target, connection) { return failure }
            } else if let path = from {
                let member = try StoppedMember(StoreLocation.memberFolder(of: path))
                member.copy(to: target)
                remarks = member.remarks
            }
            var summary = try target.finish()
            summary.milliseconds = (Loop.now - began).milliseconds
            let lines = connection.output == .json ? [summary.json.text] : summary.lines(isPiped ? nil : file) + remarks
            return isPiped ? Printed(errors: lines.map { $0 + "\n" }.joined()) : Printed(lines: lines)
        } catch {
            target.giveUp()
            return error.printed
        }
    }

    private func client(in program: Program, _ connection: Grammar.Connection) throws(UsageError) -> Client {
        guard allowStale else { return try program.client(connection) }
        // The member waits for a leader before it sends anything.
        var options = ClientOptions(timeout: connection.timeout ?? .seconds(10))
        options.readAttempt = .seconds(5)
        try program.authenticate(&options, for: connection)
        return Client(endpoints: try program.endpoints(connection), options: options)
    }

    /// Has a member send it; nil when all came.
    private func fetch(_ client: Client, into target: BackupTarget, _ connection: Grammar.Connection) -> Printed? {
        defer { blocking { await client.close() } }
        let failure = blocking { [allowStale] () -> ClientError? in
            do throws(ClientError) {
                if allowStale {
                    try await client.eachEtcdSnapshotPiece { pieces in
                        target.take(pieces.map { Wire.BackupPiece(data: $0.piece, keys: 0, totalKeys: 0, index: 0) })
                    }
                } else {
                    try await client.eachBackupPiece { pieces in target.take(pieces) }
                }
                return nil
            } catch {
                return error
            }
        }
        target.bar.clear()
        // What is wrong with the file is told when it is finished.
        guard let failure, target.problem == nil else { return nil }
        target.giveUp()
        let style: Style = connection.output == .json ? .json : .plain
        var printed = Runner(client: client, style: style, write: writeAll).printed(failure)
        if style == .plain, printed.code == .noAnswer {
            printed.errors += "swiftwater: without a majority, add --allow-stale, or stop a member and run: backup FILE --from DATA-DIR\n"
        }
        return printed
    }
}

/// Where a backup goes: bytes are checked and written as they come.
final class BackupTarget: Sendable {
    let bar = ProgressBar()
    /// The file's own name; nil for a pipe.
    private let path: String?
    /// For errors.
    private let name: String
    private let descriptor: Int32
    private struct State: ~Copyable {
        var decoder = BackupDecoder(checking: ())
        var problem: Failure?
    }
    private let state = Mutex(State())

    /// Standard output, or a file, which has another name until it is whole. `hasSum`: the backup ends with a SHA-256.
    init(path: String?, hasSum: Bool) throws(Failure) {
        if hasSum { state.withLock { $0.decoder.sum = SHA256() } }
        guard let path else {
            (self.path, name, descriptor) = (nil, "standard output", STDOUT_FILENO)
            return
        }
        // A rename would replace the device or pipe itself.
        var status = stat()
        if stat(path, &status) == 0, [S_IFCHR, S_IFIFO].contains(status.st_mode & S_IFMT) {
            (self.path, name, descriptor) = (nil, path, open(path, O_WRONLY | O_CLOEXEC))
            guard descriptor >= 0 else { throw Failure("open", on: path) }
            return
        }
        (self.path, name) = (path, Self.draft(path))
        let draft = Self.draft(path)
        descriptor = open(draft, O_WRONLY | O_CREAT | O_CLOEXEC, 0o600)
        guard descriptor >= 0 else { throw Failure("open", on: draft) }
        guard flock(descriptor, LOCK_EX | LOCK_NB) == 0 else {
            close(descriptor)
            throw Failure("\(draft) is being written by another backup", code: .unavailable)
        }
        guard ftruncate(descriptor, 0) == 0 else { throw Failure("ftruncate", on: draft) }
    }

    private static func draft(_ path: String) -> String { path + ".partial" }

    var problem: Failure? { state.withLock { $0.problem } }

    /// False when no more is wanted.
    func take(_ pieces: [Wire.BackupPiece]) -> Bool {
        state.withLock { state in
            for piece in pieces {
                do throws(Failure) {
                    do throws(BackupFault) { try state.decoder.feed(piece.data) } catch { throw Self.damaged(error) }
                    guard write(piece.data.array, to: descriptor) else {
                        throw Failure("write", on: name)
                    }
                } catch {
                    state.problem = error
                    return false
                }
                let (keys, total) = (UInt64(state.decoder.keyCount), UInt64(state.decoder.contentHead?.keyCount ?? 0))
                let size = ProgressBar.size(state.decoder.byteCount)
                bar.show(keys, of: total, "\(grouped(keys)) of \(grouped(total)) keys, \(size)")
            }
            return true
        }
    }

    /// All of it came: it is checked as a whole, synced, and gets its name.
    func finish() throws(Failure) -> BackupSummary {
        if let problem { throw problem }
        let summary = try state.withLock { (state) throws(Failure) in
            do throws(BackupFault) {
                let content = try state.decoder.finishChecking()
                return try BackupSummary(state.decoder, content)
            } catch {
                throw Self.damaged(error)
            }
        }
        guard let path else { return summary }
        let draft = Self.draft(path)
        guard fsync(descriptor) == 0 else { throw Failure("fsync", on: draft) }
        guard rename(draft, path) == 0 else { throw Failure("rename", on: draft) }
        close(descriptor)
        try Self.syncDirectory(of: path)
        return summary
    }

    private static func damaged(_ fault: BackupFault) -> Failure {
        Failure("the member sent an invalid backup: \(fault)", code: .damaged)
    }

    static func syncDirectory(of path: String) throws(Failure) {
        let slash = path.lastIndex(of: "/")
        let parent = slash.map { $0 == path.startIndex ? "/" : String(path[..<$0]) } ?? "."
        let number = open(parent, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
        guard number >= 0 else { throw Failure("open", on: parent) }
        defer { close(number) }
        guard fsync(number) == 0 else { throw Failure("fsync", on: parent) }
    }

    /// What came of it is removed.
    func giveUp() {
        guard let path else { return }
        unlink(Self.draft(path))
        close(descriptor)
    }
}

/// What is told of a backup that is whole.
struct BackupSummary: Equatable {
    var head: BackupHead
    var content: SnapshotHead
    var bytes: UInt64
    var checksum: UInt32
    /// How long it took to make; nil where nobody made it.
    var milliseconds: UInt64?

    init(_ decoder: borrowing BackupDecoder, _ content: SnapshotHead) throws(BackupFault) {
        guard let head = decoder.head else { throw .truncated(at: 0) }
        self.head = head
        self.content = content
        bytes = decoder.byteCount
        checksum = decoder.checksum
    }

    /// `file` nil: a pipe.
    func lines(_ file: String?) -> [String] {
        let took = milliseconds.map { " in \(Durations.fixed(Double($0) / 1_000, places: 1)) s" } ?? ""
        return [
            "\(file ?? "standard output"): \(grouped(UInt64(content.keyCount))) keys, "
                + "\(ProgressBar.size(bytes))\(took), checksum \(InspectReport.hexadecimal(checksum))",
            "cluster \(head.cluster) as of entry \(head.index), revision \(content.revision), "
                + "\(content.sessionCount) sessions",
        ]
    }

    var fields: [(String, any JSONValue)] {
        [
            ("cluster_id", "\(head.cluster)"), ("member_id", "\(head.member)"), ("taken_ms", head.takenMs), ("index", head.index),
            ("term", content.term), ("revision", content.revision), ("keys", content.keyCount), ("sessions", content.sessionCount),
            ("bytes", bytes), ("checksum", InspectReport.hexadecimal(checksum)),
        ]
    }

    var json: JSONText { .of(fields + (milliseconds.map { [("milliseconds", $0)] } ?? [])) }
}
