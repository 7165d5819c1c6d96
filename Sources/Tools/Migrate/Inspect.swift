import Disk
import Node
import ArgumentParser
import Base
import Consensus
import Keyspace
import LogFormat
import Replica
import Server
import Storage
import Wire

/// `swiftwater inspect DATA-DIR`, `swiftwater inspect BACKUP`
struct InspectArguments: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "swiftwater inspect",
        abstract: "Look at a stopped member's data directory, and verify all of it.",
        discussion: """
            Tells who the member is, its term and vote, what its segments and snapshots hold, and whether every checksum \
            holds. Nothing is changed, not even what a start would tidy up. A member that runs has its directory locked: \
            stop it first, or look at a copy. Of a file it says whether it is a whole backup.

            Ends with 0 when all is whole; with 65 when something is missing, damaged or newer than this program, which \
            is named by file and byte; with 69 when the member runs; with 74 when the disk fails. --output json prints \
            each entry of --records as an object on a line, and one object for the rest at the end.
            """)

    @Argument(help: "The data directory, or a backup.") var directory: String
    @Flag(help: "List the entries of the log too, in the order of the files.") var records = false
    @Option(help: ArgumentHelp("With --records: from this index on.", valueName: "I")) var from: UInt64 = 0
    @Option(help: ArgumentHelp("With --records: at most so many.", valueName: "N")) var limit: UInt64?
}

extension InspectArguments: Tool {
    static let showsActivity = true

    func run(in program: Program, _ before: Grammar.Connection) throws(UsageError) -> Printed {
        guard records || from == 0 && limit == nil else {
            throw UsageError("--from and --limit choose among --records", hint: "try: swiftwater inspect --help")
        }
        let format = before.output ?? .text
        if BackupFile.isFile(directory) { return Self.inspected(backup: directory, format) }
        let image: ReadOnlyDirectory
        do { image = try ReadOnlyDirectory(path: directory) } catch { return Self.refusal(error).printed }
        var printer = RecordPrinter(format, from: Index(from), limit: limit ?? .max)
        let inspection = Storage.inspect(image) { frame in
            guard records else { return }
            let text = printer.lines(frame).map { $0 + "\n" }.joined()
            if !text.isEmpty { _ = writeAll(Array(text.utf8)) }
        }
        guard !inspection.isBlank else {
            return Failure("there is no member in \(directory)", code: .usage).printed
        }
        let snapshots = inspection.snapshots.map { SnapshotCheck($0, in: image) }
        let report = InspectReport(directory: directory, inspection: inspection, snapshots: snapshots) { Self.prospect(of: $0, in: image) }
        return report.printed(format, after: printer.count > 0)
    }

    private static func prospect(of failure: RecoveryFailure, in image: ReadOnlyDirectory) -> String {
        guard let repair = try? Repair(failure, in: image, now: .zero) else { return "a member does not start here. \(Damage.advice)" }
        guard repair.isAlone else {
            return
                "this member has others in its cluster: start it as usual, and it repairs itself from them. Remove no file, and look after the disk"
        }
        return """
            this is the only member of its cluster: keep this directory, it is the only copy. A start goes on if every entry is still whole \
            here, and else names those that are lost; 'swiftwater restore' then makes a new cluster of a backup, or of what can be read here \
            (docs/RECOVERY.md)
            """
    }

    private static func inspected(backup path: String, _ format: OutputFormat) -> Printed {
        do throws(Failure) {
            let summary = try BackupFile.check(path)
            guard format == .text else { return Printed(line: summary.json.text) }
            return Printed(lines: summary.lines(path) + ["", "everything checks out"])
        } catch {
            return error.printed
        }
    }

    private static func refusal(_ failure: RealDirectory.Failure) -> Failure {
        switch failure {
        case .inUse(let path): Failure("\(path) is in use: its member is running. Stop it first, or look at a copy", code: .unavailable)
        case .disk(let path, let error): Failure("\(path): \(error.call) failed: \(error.message)", code: .diskError)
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
        return .damaged(Damage(file, at: SnapshotHeader.contentStart, "it does not hold what its head announces"))
    }
}

/// Prints the log's entries as an inspection comes by them.
struct RecordPrinter {
    private let format: OutputFormat
    private let from: Index
    private let limit: UInt64
    private(set) var count: UInt64 = 0

    init(_ format: OutputFormat, from: Index, limit: UInt64) {
        self.format = format
        self.from = from
        self.limit = limit
    }

    /// Without line ends.
    mutating func lines(_ frame: InspectedFrame) -> [String] {
        var lines: [String] = []
        if frame.supersedes, format == .text, count > 0, count < limit {
            lines.append("          (what stood at \(frame.header.firstIndex) and behind it counts no more)")
        }
        for entry in frame.entries where entry.index >= from && count < limit {
            if count == 0, format == .text {
                lines.append("   INDEX    TERM  KIND           SEGMENT        BYTE  COMMAND")
            }
            count += 1
            let record = Wire.LogRecord(entry, isCommitted: false)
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
