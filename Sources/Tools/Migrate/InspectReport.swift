import Base
import Disk
import CLI
import Consensus
import Console
import Keyspace
import LogFormat
import Storage

/// What `inspect` found, for people and for programs.
struct InspectReport {
    let directory: String
    let inspection: Inspection
    let snapshots: [SnapshotCheck]
    /// What a start would do about the damage.
    let prospect: (RecoveryFailure) -> String

    private var failures: [RecoveryFailure] { inspection.failures + snapshots.compactMap(\.failure) }

    /// The last entry that the member had acknowledged, if its log ends before it.
    private var lostThrough: Index? {
        let last = LogPosition(index: inspection.log?.upperBound ?? snapshots.last?.header.index ?? 0, term: inspection.lastTerm ?? 0)
        return inspection.hardState.flatMap { last < $0.lostThrough ? $0.lostThrough.index : nil }
    }

    /// The member stopped before its slow disk had the committed entries up to here.
    private var unsyncedThrough: Index? {
        let committed = ShortLog.committed(in: directory)
        return committed > inspection.log?.upperBound ?? snapshots.last?.header.index ?? 0 ? committed : nil
    }

    private var isIntact: Bool { failures.isEmpty && lostThrough == nil }

    private var code: ToolExit {
        let isDisk = failures.contains { if case .disk = $0 { true } else { false } }
        return isDisk ? .diskError : isIntact ? .done : .damaged
    }

    /// `after`: something stands above it already.
    func printed(_ format: OutputFormat, after: Bool) -> Printed {
        switch format {
        case .json: Printed(line: json.text, code: code)
        case .text: Printed(lines: (after ? [""] : []) + lines, code: code)
        }
    }

    // MARK: Text

    private var lines: [String] {
        var lines = who + [""] + segmentLines
        if !snapshots.isEmpty { lines += [""] + snapshotLines }
        for draft in inspection.drafts {
            lines.append("\(draft.file.name): \(draft.size) bytes, incomplete; will be removed at startup")
        }
        if let torn = inspection.torn {
            lines += ["", "\(torn.file.name), byte \(torn.offset): the log will be truncated here at startup: \(torn.reason)"]
        }
        return lines + [""] + verdict
    }

    private var who: [String] {
        var lines: [String] = []
        if let identity = inspection.identity {
            let cluster = identity.cluster == 0 ? "no cluster yet" : "cluster \(identity.cluster)"
            lines.append("\(directory): member \(identity.name), id \(identity.member), \(cluster)")
        } else {
            lines.append("\(directory): a member whose identity cannot be read")
        }
        if let bootstrap = inspection.bootstrap, !bootstrap.members.isEmpty {
            lines.append("initial members: \(ConfigurationPrinter.text(bootstrap))")
        }
        if let state = inspection.hardState {
            let vote = state.votedFor.map { "voted for \(name(of: $0))" } ?? "no vote"
            lines.append("term \(state.term), \(vote)")
            if let lostThrough { lines.append("it had acknowledged entries up to \(lostThrough), and its disk has lost some of them") }
        }
        if let log = inspection.log {
            let term = inspection.lastTerm.map { ", the last of term \($0)" } ?? ""
            lines.append("log: entries \(log.lowerBound) to \(log.upperBound)\(term)")
        } else if failures.isEmpty {
            lines.append("log: no entries")
        }
        if let unsyncedThrough {
            lines.append(
                "it lacks committed entries up to \(unsyncedThrough): it stopped before its slow disk had them, so prefer another copy")
        }
        if inspection.setsLogAside {
            lines.append("the log does not continue from the snapshot received from another member, and will be set aside at startup")
        }
        return lines
    }

    private func name(of member: MemberID) -> String {
        let configurations = snapshots.compactMap(\.configuration) + [inspection.bootstrap].compactMap { $0 }
        return configurations.lazy.compactMap { $0[member]?.name }.first ?? "\(member)"
    }

    private var segmentLines: [String] {
        var table = TextTable([
            ("SEGMENT", .left), ("FIRST", .right), ("LAST", .right), ("TERMS", .right), ("FRAMES", .right),
            ("USED", .right), ("BYTES", .right),
        ])
        for segment in inspection.segments {
            let terms = segment.terms.map { $0.lowerBound == $0.upperBound ? "\($0.lowerBound)" : "\($0.lowerBound)-\($0.upperBound)" }
            table.add([
                DiskFile.segment(segment.number).name, segment.indexes.map { "\($0.lowerBound)" } ?? "-",
                segment.indexes.map { "\($0.upperBound)" } ?? "-", terms ?? "-", "\(segment.frames)",
                "\(segment.used)", "\(segment.bytes)",
            ])
        }
        return table.lines
    }

    private var snapshotLines: [String] {
        var table = TextTable([
            ("SNAPSHOT", .left), ("INDEX", .right), ("TERM", .right), ("KEYS", .right), ("SESSIONS", .right),
            ("REVISION", .right), ("BYTES", .right), ("CHECKSUM", .right),
        ])
        for snapshot in snapshots {
            table.add([
                DiskFile.snapshot(snapshot.header.index.rawValue).name, "\(snapshot.header.index)",
                "\(snapshot.header.term)", snapshot.head.map { "\($0.keyCount)" } ?? "?",
                snapshot.head.map { "\($0.sessionCount)" } ?? "?", snapshot.head.map { "\($0.revision)" } ?? "?",
                "\(SnapshotHeader.contentStart + snapshot.header.length)",
                snapshot.checksum.map(Self.hexadecimal) ?? "damaged",
            ])
        }
        let configurations = snapshots.compactMap { snapshot -> String? in
            guard let configuration = snapshot.configuration, let head = snapshot.head else { return nil }
            return "\(snapshot.header.index) has the configuration of entry \(head.configurationIndex): "
                + ConfigurationPrinter.text(configuration)
        }
        return table.lines + configurations
    }

    private var verdict: [String] {
        guard !isIntact else { return ["everything checks out"] }
        guard !failures.isEmpty else {
            return ["INCOMPLETE: all checksums match, but entries are missing. Start the member to fetch them from the leader"]
        }
        return failures.map { failure in
            switch failure {
            case .damaged: "DAMAGED: \(failure.summary)"
            case .newerFormat, .disk, .lost, .forked: "UNREADABLE: \(failure)"
            }
        } + [
            isStartable
                ? "the member can start because it does not need the damaged data; check the disk anyway"
                : prospect(failures.first { !$0.isDamage } ?? failures[0])
        ]
    }

    private var isStartable: Bool { inspection.starts && !(snapshots.last.map { $0.failure != nil } ?? false) }

    static func hexadecimal(_ checksum: UInt32) -> String { String(Base.hexadecimal(UInt64(checksum)).suffix(8)) }
}

extension InspectReport {
    private var json: JSONText {
        var members: [(String, any JSONValue)] = [("directory", directory), ("intact", isIntact), ("lost_through", lostThrough)]
        if let unsyncedThrough { members.append(("unsynced_through", unsyncedThrough)) }
        if let identity = inspection.identity {
            members += [("name", identity.name), ("member_id", "\(identity.member)"), ("cluster_id", "\(identity.cluster)")]
        }
        if let bootstrap = inspection.bootstrap { members.append(("first_configuration", ConfigurationPrinter.json(bootstrap))) }
        if let state = inspection.hardState {
            members += [("term", state.term), ("voted_for", state.votedFor?.description)]
        }
        members += [
            ("first_index", inspection.log?.lowerBound), ("last_index", inspection.log?.upperBound),
            ("sets_log_aside", inspection.setsLogAside), ("segments", inspection.segments.map(Self.json)),
            ("snapshots", snapshots.map(Self.json)), ("drafts", inspection.drafts.map(\.file.name)),
            ("torn", inspection.torn.map(Self.json)), ("damage", failures.map(Self.json)),
        ]
        return .of(members)
    }

    private static func json(_ segment: Inspection.Segment) -> JSONText {
        .of([
            ("file", DiskFile.segment(segment.number).name), ("first_index", segment.indexes?.lowerBound),
            ("last_index", segment.indexes?.upperBound), ("first_term", segment.terms?.lowerBound),
            ("last_term", segment.terms?.upperBound), ("frames", segment.frames), ("entries", segment.entries),
            ("used", segment.used), ("bytes", segment.bytes),
        ])
    }

    private static func json(_ snapshot: SnapshotCheck) -> JSONText {
        var members: [(String, any JSONValue)] = [
            ("file", DiskFile.snapshot(snapshot.header.index.rawValue).name), ("index", snapshot.header.index),
            ("term", snapshot.header.term), ("bytes", SnapshotHeader.contentStart + snapshot.header.length),
        ]
        if let head = snapshot.head {
            members += [
                ("keys", head.keyCount), ("sessions", head.sessionCount), ("revision", head.revision), ("time_ms", head.timeMs),
                ("configuration_index", head.configurationIndex),
            ]
        }
        if let configuration = snapshot.configuration { members.append(("configuration", ConfigurationPrinter.json(configuration))) }
        members.append(("checksum", snapshot.checksum.map(hexadecimal)))
        return .of(members)
    }

    private static func json(_ damage: Damage) -> JSONText {
        .of([("file", damage.file.name), ("offset", damage.offset), ("reason", damage.reason)])
    }

    private static func json(_ failure: RecoveryFailure) -> JSONText {
        switch failure {
        case .damaged(let damage): json(damage)
        case .newerFormat(let file, let version):
            .of([("file", file.name), ("offset", 0), ("reason", "it has format \(version), which is newer than this program")])
        case .lost, .forked: .of([("file", JSONText.null), ("offset", JSONText.null), ("reason", failure.description)])
        case .disk(let error):
            .of([("file", error.file?.name), ("offset", JSONText.null), ("reason", error.description)])
        }
    }
}
