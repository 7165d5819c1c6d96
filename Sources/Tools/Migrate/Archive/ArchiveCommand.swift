import Archive
import ArgumentParser
import Base
import CLI
import Console

/// `swiftwater archive status|verify URL`
struct ArchiveArguments: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "swiftwater archive",
        abstract: "Show or verify what swiftwaterd --archive has stored.",
        discussion: """
              swiftwater archive status URL     the spans that can be restored
              swiftwater archive verify URL     also read and check every object

            URL is file:///directory or s3://bucket/prefix. S3 takes the usual AWS_ variables and credentials file, or the \
            role of an EC2 instance with ?credentials=instance. Neither command needs a running cluster, and status needs the key \
            only to show each timeline's members. \
            Both exit with 65 if they find an object missing or damaged. A gap, \
            which an outage of the archive can leave, is shown but is no error. verify exits with 2 if the newest timeline is \
            under another key.
            """)

    enum Action: String, Subcommand { case status, verify }

    @Argument(help: "status or verify.") var action: Action
    @Argument(help: "The archive.") var url: String
    @OptionGroup var access: ArchiveAccess
}

extension ArchiveArguments: Tool {
    static let showsActivity = true

    private struct Finding {
        let catalog: Catalog
        let members: [String]
        var problems: [ArchiveError]
        var undated: [ClosedRange<UInt64>] = []
        var jumps: [(from: ArchivePoint, to: ArchivePoint)] = []
        var isVerified = false
    }

    func run(in program: Program, _ connection: Grammar.Connection) throws(UsageError) -> Printed {
        let (findings, obstacles): ([Finding], [String])
        do {
            let archive = try access.open(url, in: program)
            findings = try examine(archive)
            obstacles = action == .verify ? try archive.obstaclesToRestoring().map(\.description) : []
        } catch {
            return ToolError(error, at: url).printed
        }
        let sections = findings.map(lines) + obstacles.map { ["an automatic restore would be blocked: \($0)"] }
        let report = JSONText.of([
            ("url", url), ("timelines", findings.map(json)), ("restore_obstacles", action == .verify ? obstacles : nil),
        ])
        var printed = connection.output == .json ? Printed(line: report.text) : Printed(lines: Array(sections.joined(separator: [""])))
        let problems = findings.flatMap(\.problems)
        if !problems.isEmpty {
            printed.errors = problems.prefix(20).map { "swiftwater: \($0)\n" }.joined()
            if problems.count > 20 { printed.errors += "swiftwater: and \(problems.count - 20) more problems\n" }
            printed.code = .damaged
        } else if action == .verify, let failure = staleness(of: findings) {
            (printed.errors, printed.code) = (failure.printed.errors, failure.code)
        }
        return printed
    }

    /// Why a restore with the same options would be refused, although the objects that were read are intact.
    private func staleness(of findings: [Finding]) -> ToolError? {
        let verified = findings.filter(\.isVerified).map(\.catalog)
        if let newer = findings.first(where: { !$0.isVerified && verified.allSatisfy($0.catalog.outlasts) }) {
            return ToolError(
                "the archive goes on in timeline \(newer.catalog.timeline), which is not under this key",
                hint: "pass the --archive-key-file that the members use, or name an older timeline with --timeline")
        }
        return verified.allSatisfy(\.spans.isEmpty) ? ToolError("\(url): the archive has no base yet") : nil
    }

    private func examine(_ archive: Archive) throws(ArchiveError) -> [Finding] {
        let readable = action == .verify ? try archive.readableTimelines(named: access.timeline) : []
        let bar = ProgressBar()
        defer { bar.clear() }
        return try archive.timelines(named: access.timeline).map { timeline throws(ArchiveError) in
            let catalog = try archive.catalog(of: timeline)
            let members = archive.members(of: timeline)
            guard readable.contains(timeline) else { return Finding(catalog: catalog, members: members, problems: catalog.problems) }
            let total = catalog.bytes
            var done = 0
            let found = try archive.verify(catalog) { bytes in
                done += bytes
                bar.show(UInt64(done), of: UInt64(total), "verified \(ProgressBar.size(UInt64(done))) of \(timeline)")
            }
            return Finding(
                catalog: catalog, members: members, problems: found.problems, undated: found.undated, jumps: found.jumps, isVerified: true)
        }
    }

    private func lines(_ finding: Finding) -> [String] {
        let catalog = finding.catalog
        func counted(_ count: Int, _ noun: String) -> String { "\(grouped(UInt64(count))) \(noun)\(count == 1 ? "" : "s")" }
        var lines = [
            "timeline \(catalog.timeline): \(counted(catalog.bases.count, "base")), \(counted(catalog.segments.count, "log object")), "
                + "\(ProgressBar.size(UInt64(catalog.bytes))), \(catalog.timeline.keyID == nil ? "not encrypted" : "encrypted")"
        ]
        if !finding.members.isEmpty { lines.append("  members: " + Quoting.oneLine(Bytes(utf8: finding.members.joined(separator: ", ")))) }
        for span in catalog.spans {
            lines.append("  restorable from \(span.first) to \(span.last)")
            if span.hole == .gap { lines.append("  gap: the cluster discarded the next entries before it could archive them") }
            if case .missing = span.hole { lines.append("  MISSING: the next entries were archived, and are gone") }
        }
        if catalog.spans.isEmpty { lines.append("  nothing can be restored") }
        guard action == .verify else { return lines }
        guard finding.isVerified else { return lines + ["  not verified: it is not under this key"] }
        lines += finding.undated.map { "  by revision only from \(WallTime.text($0.lowerBound)) to \(WallTime.text($0.upperBound))" }
        lines += finding.jumps.map { "  the time jumps from \($0.from) to \($0.to): a clock was set, or the cluster was down" }
        return lines + [
            finding.problems.isEmpty ? "  verified: every object is intact" : "  DAMAGED: \(counted(finding.problems.count, "problem"))"
        ]
    }

    private func json(_ finding: Finding) -> JSONText {
        let catalog = finding.catalog
        let spans = catalog.spans.map { span in
            let next = span.hole.map { $0 == .gap ? "gap" : "missing" } ?? "end"
            return JSONText.of([("from", span.first.json), ("to", span.last.json), ("followed_by", next)])
        }
        let undated = finding.undated.map { JSONText.of([("from", WallTime.text($0.lowerBound)), ("to", WallTime.text($0.upperBound))]) }
        return .of([
            ("timeline", "\(catalog.timeline)"), ("cluster_id", "\(catalog.timeline.cluster)"),
            ("encrypted", catalog.timeline.keyID != nil), ("members", finding.members),
            ("bases", catalog.bases.count), ("log_objects", catalog.segments.count), ("bytes", catalog.bytes), ("spans", spans),
            ("verified", finding.isVerified && finding.problems.isEmpty), ("problems", finding.problems.map(\.description)),
            ("undated", finding.isVerified ? undated : nil),
            ("time_jumps", finding.isVerified ? finding.jumps.map { JSONText.of([("from", $0.from.json), ("to", $0.to.json)]) } : nil),
        ])
    }
}
