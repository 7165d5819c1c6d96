import CLI
import Console
import Disk
import EtcdFiles
import MemberFiles
import Node
import ArgumentParser
import Base
import Consensus
import Keyspace
import LogFormat
import Replica
import Storage
import Wire

/// `swiftwater inspect DATA-DIR`, `swiftwater inspect BACKUP`
struct InspectArguments: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "swiftwater inspect",
        abstract: "Inspect and verify a stopped member's data directory, or a backup.",
        discussion: """
            Shows the member's identity, term, vote, log segments and snapshots, and verifies every checksum. Nothing is modified. A \
            running member locks its directory, so stop it first or inspect a copy. Given a file, verifies that it is a complete backup \
            or etcd snapshot. Given a stopped etcd's data directory, reads its database and log.

            Exits with 0 if everything is intact; 65 if data is missing, damaged or in a newer format (reported by file and offset); 69 \
            if the member is running; 74 on a disk error. With --output json, prints one object per line for each entry of --records, \
            then a summary object.
            """)

    @Argument(help: "The data directory, or a backup.") var directory: String
    @Flag(help: "Also list log entries, in file order.") var records = false
    @Option(help: ArgumentHelp("With --records: start at this index.", valueName: "I")) var from: UInt64 = 0
    @Option(help: ArgumentHelp("With --records: list at most N entries.", valueName: "N")) var limit: UInt64?
}

extension InspectArguments: Tool {
    static let showsActivity = true

    func run(in program: Program, _ before: Grammar.Connection) throws(UsageError) -> Printed {
        guard records || from == 0 && limit == nil else {
            throw UsageError("--from and --limit require --records", hint: "try: swiftwater inspect --help")
        }
        let format = before.output ?? .text
        let location: StoreLocation
        do { location = try StoreLocation.of(self.directory) } catch { return error.printed }
        let directory = location.path
        if BackupFile.isFile(directory) { return Self.inspected(backup: directory, format) }
        let image: ReadOnlyDirectory
        do { image = try ReadOnlyDirectory(path: directory) } catch { return Self.refusal(error).printed }
        var expander = DeltaExpander { Salvage.snapshot(in: image) }
        if records { _ = Storage.inspect(image) { expander.announce($0.entries) } }
        var printer = RecordPrinter(format, from: Index(from), limit: limit ?? .max, expander: expander)
        let inspection = Storage.inspect(image) { frame in
            guard records else { return }
            let text = printer.lines(frame).map { $0 + "\n" }.joined()
            if !text.isEmpty { _ = writeAll(Array(text.utf8)) }
        }
        guard !inspection.isBlank else {
            return ToolError("there is no member in \(directory)", code: .usage).printed
        }
        let snapshots = inspection.snapshots.map { SnapshotCheck($0, in: image) }
        let report = InspectReport(directory: directory, inspection: inspection, snapshots: snapshots) { Self.prospect(of: $0, in: image) }
        return report.printed(format, after: printer.count > 0)
    }

    private static func prospect(of failure: RecoveryFailure, in image: ReadOnlyDirectory) -> String {
        guard let repair = try? Repair(failure, in: image, now: .zero) else {
            return "a member cannot start from this directory. \(Damage.advice)"
        }
        guard repair.irreparable == nil else {
            return """
                this member cannot be repaired, and never votes again. Start it as usual: without a quorum, it offers a rebuild from the \
                readable data. If the cluster has a leader, replace the member (docs/operate/recovery.md)
                """
        }
        guard repair.isAlone else {
            return
                "start the member as usual: it repairs itself from its peers. Do not remove any files, and check the disk"
        }
        return """
            this is the only member of its cluster: keep this directory, it is the only copy. The member starts if every entry is intact, \
            and otherwise lists the lost entries. It then offers a rebuild code, or advises a backup (docs/operate/recovery.md)
            """
    }

    private static func inspected(backup path: String, _ format: OutputFormat) -> Printed {
        do throws(ToolError) {
            let file = try BackupFile(path)
            guard let summary = try file.isEtcdSnapshot ? BackupSummary.checking(BoltFile.at(path)) : file.check() else {
                return try inspected(etcd: path, format)
            }
            guard format == .text else { return Printed(line: summary.json.text) }
            return Printed(lines: summary.lines(path) + ["", "everything checks out"])
        } catch {
            return error.printed
        }
    }

    private static func inspected(etcd path: String, _ format: OutputFormat) throws(ToolError) -> Printed {
        var keyspace = Keyspace()
        let source = try RestoreSource(etcdAt: path, nil, into: &keyspace)
        guard format == .text else { return Printed(line: source.json.1.text) }
        let summary = "\(path): \(grouped(UInt64(source.keyCount))) keys at revision \(source.revision), from etcd"
        return Printed(lines: [summary, ""] + (source.remarks.isEmpty ? ["everything checks out"] : source.remarks))
    }

    private static func refusal(_ failure: RealDirectory.Failure) -> ToolError {
        switch failure {
        case .inUse(let path): ToolError("\(path) is in use: its member is running. Stop it first, or inspect a copy", code: .unavailable)
        case .disk(let path, let error): ToolError("\(path.abridged): \(error.call) failed: \(error.message)", code: .diskError)
        }
    }
}

/// A snapshot, read from end to end.
struct SnapshotCheck {
    let header: SnapshotHeader
    /// Nil when its first chunk cannot be read.
    private(set) var head: SnapshotHead?
    private(set) var configuration: Configuration?
    /// Of its last chunk, which takes in all before it; nil when the content is damaged.
    private(set) var checksum: UInt32?
    private(set) var failure: RecoveryFailure?

    init(_ header: SnapshotHeader, in directory: some DirectoryImage) {
        self.header = header
        let file = DiskFile.snapshot(header.index.rawValue)
        var decoder = SnapshotDecoder(checking: ())
        do {
            try Storage.content(of: header, from: directory) { (piece) throws(SnapshotFault) in try decoder.feed(piece) }
        } catch {
            switch error {
            case .disk(let error): failure = .disk(error)
            case .content(let fault): failure = RecoveryFailure(fault, in: file)
            }
        }
        head = decoder.head
        guard failure == nil else { return }
        do {
            let head = try decoder.finishChecking()
            checksum = decoder.checksum
            failure = Self.contradiction(head, header, file)
            configuration = try Configuration(decoding: head.configuration)
        } catch let fault as SnapshotFault {
            failure = RecoveryFailure(fault, in: file)
        } catch {
            failure = .damaged(Damage(file, at: SnapshotHeader.contentStart, "its configuration cannot be read"))
        }
    }

    private static func contradiction(_ head: SnapshotHead, _ header: SnapshotHeader, _ file: DiskFile) -> RecoveryFailure? {
        guard head.index != header.index || head.term != header.term else { return nil }
        return .damaged(Damage(file, at: SnapshotHeader.contentStart, "its contents do not match its header"))
    }
}

/// Prints the log's entries as an inspection comes by them.
struct RecordPrinter {
    private let format: OutputFormat
    private let from: Index
    private let limit: UInt64
    private var expander: DeltaExpander
    private(set) var count: UInt64 = 0

    init(_ format: OutputFormat, from: Index, limit: UInt64, expander: DeltaExpander = DeltaExpander { nil }) {
        self.expander = expander
        self.format = format
        self.from = from
        self.limit = limit
    }

    /// Without line ends.
    mutating func lines(_ frame: InspectedFrame) -> [String] {
        var lines: [String] = []
        if frame.supersedes, format == .text, count > 0, count < limit {
            lines.append("          (earlier entries from index \(frame.header.firstIndex) onward are superseded)")
        }
        for entry in frame.entries where count < limit {
            let expanded = expander.command(of: entry)
            guard entry.index >= from else { continue }
            if count == 0, format == .text {
                lines.append("   INDEX    TERM  KIND           SEGMENT        BYTE  COMMAND")
            }
            count += 1
            var record = Wire.LogRecord(entry, isCommitted: false)
            if let expanded {
                record.command = expanded
                record.delta = nil
            }
            lines.append(format == .json ? Self.json(record, frame) : Self.row(record, frame))
        }
        return lines
    }

    private static func row(_ record: Wire.LogRecord, _ frame: InspectedFrame) -> String {
        let place = [TextTable.padded("\(frame.header.segment)", to: 7, .right), TextTable.padded("\(frame.offset)", to: 10, .right)]
        return LogPrinter.row(record, place)
    }

    private static func json(_ record: Wire.LogRecord, _ frame: InspectedFrame) -> String {
        // What is committed, a disk alone cannot say.
        let members = LogPrinter.json(record).filter { $0.0 != "committed" }
        return JSONText.of(
            members + [
                ("file", DiskFile.segment(frame.header.segment).name), ("offset", frame.offset), ("frame", frame.header.sequence),
            ]
        ).text
    }
}
