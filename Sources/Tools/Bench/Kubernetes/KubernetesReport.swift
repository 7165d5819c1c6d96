import Base
import CLI
import Console

/// The result of the Kubernetes workload, as text or JSON.
@BenchActor
struct KubernetesReport {
    let settings: KubernetesSettings
    let log: BenchLog
    var preload = (keys: 0, bytes: 0, seconds: 0.0)
    var seconds = 0.0
    var unsent = 0
    var compactionInterval: Interval?
    var members: [MemberUsage] = []
    var generatorSeconds: Double?
    var termChanges: UInt64?
    /// Nil unless the read-back completed.
    var verifySeconds: Double?
    var failure: ToolError?

    func printed(_ format: OutputFormat) -> Printed {
        var printed = format == .json ? Printed(line: json.text) : Printed(lines: lines)
        printed.errors = failure?.printed.errors ?? ""
        printed.code = log.mismatches > 0 ? .noSuchKey : failure?.code ?? .done
        return printed
    }

    private var isVerified: Bool { verifySeconds != nil && log.mismatches == 0 && failure == nil }
    private var all: BenchStatistics.Kind { log.kinds.reduce(into: BenchStatistics.Kind()) { $0.add($1) } }
    private var cpuMicrosecondsPerRequest: Double? { log.requests == 0 ? nil : total(\.cpuSeconds).map { $0 * 1e6 / Double(log.requests) } }

    /// Nil unless every member has the figure.
    private func total(_ figure: (MemberUsage) -> Double?) -> Double? {
        let figures = members.compactMap(figure)
        return figures.isEmpty || figures.count < members.count ? nil : figures.reduce(0, +)
    }

    // MARK: Text

    private var lines: [String] {
        let sections = log.requests == 0 ? [heading, incidents, verdict] : [heading, latencies, usage, incidents, verdict]
        return Array(sections.filter { !$0.isEmpty }.joined(separator: [""]))
    }

    private var heading: [String] {
        let sizes = Set([settings.podSizes.lowerBound, settings.podSizes.upperBound]).sorted().map { Self.size(Double($0)) }
        let pace = settings.rate.map { "at \(Int($0).grouped) ops/s" } ?? "with \(settings.workers.grouped) in flight"
        let compaction = compactionInterval.map { "compaction every \(Rounded.text($0))" } ?? "no compaction"
        return [
            "kubernetes: \(Self.counted(settings.pods, "pod")) of \(sizes.joined(separator: " to ")), "
                + "\(Self.counted(settings.nodes, "node")), \(Self.counted(2 * settings.watchers, "watcher"))",
            "preload: \(Self.counted(preload.keys, "key")), \(Self.size(Double(preload.bytes))) in \(Self.time(preload.seconds))",
        ] + (seconds > 0 ? ["load: \(Self.time(seconds)) \(pace), \(Self.size(Double(log.bytesPut))) put, \(compaction)"] : [])
    }

    private var latencies: [String] {
        var table = TextTable([("", .left), ("OPS/S", .right), ("P50", .right), ("P99", .right), ("MAX", .right), ("OPS", .right)])
        let kinds = BenchLog.Kind.allCases.map { ($0.name(separator: " "), log.kinds[$0.rawValue]) }
        for (name, kind) in kinds + [("all", all), ("watch delay", log.statistics.events)] where kind.count > 0 {
            let rate = kind.rate(seconds: seconds)
            let times = [kind.percentile(50), kind.percentile(99), kind.longest].map(Rounded.text)
            table.add(
                [name, rate < 10 ? Rounded.fixed(rate, places: 1) : Int(rate.rounded()).grouped] + times + [Int(kind.count).grouped])
        }
        return table.lines
    }

    private var usage: [String] {
        var table = TextTable([("MEMBER", .left), ("CPU TIME", .right), ("PEAK MEMORY", .right), ("DISK WRITES", .right)])
        for member in members {
            table.add(
                ["\(member.endpoint)", Self.time(member.cpuSeconds), Self.size(member.peakMemory), Self.size(member.diskWrites)],
                note: member.isPartial && member.source != nil ? "(partial)" : nil)
        }
        if members.count > 1 {
            table.add(["total", Self.time(total(\.cpuSeconds)), Self.size(total(\.peakMemory)), Self.size(total(\.diskWrites))])
        }
        var lines = table.lines
        if let cost = cpuMicrosecondsPerRequest {
            lines.append(
                "\(Int(min(cost, 1e15).rounded()).grouped) µs of member CPU time per request; the generator used \(Self.time(generatorSeconds))"
            )
        }
        if total(\.cpuSeconds) == nil { lines.append("CPU time and memory need access to the member's /metrics or /proc.") }
        if total(\.diskWrites) == nil { lines.append("Disk writes need access to the member's /proc, on this machine.") }
        return lines
    }

    private var incidents: [String] {
        let counts: [(String, Int)] = [
            ("operations due but never started", unsent), ("new Raft terms", Int(clamping: termChanges ?? 0)),
            ("unknown outcomes resolved", log.checks.resolvedWrites), ("watches resumed", log.checks.watchResumes),
            ("relists after a compaction", log.checks.relists), ("watch events skipped by relists", log.checks.skippedEvents),
            ("failed attempts", Int(log.statistics.failed)),
        ]
        return counts.filter { $0.1 > 0 }.map { "\($0): \($1.grouped)" }
            + log.statistics.sortedErrors.map { "  \(grouped($1))  \($0)" }
    }

    private var verdict: [String] {
        guard log.mismatches == 0 else {
            let count = log.mismatches == 1 ? "1 mismatch" : "\(log.mismatches.grouped) mismatches"
            return ["VERIFICATION FAILED: \(count)"] + log.examples.prefix(5).map { "  \($0)" }
        }
        guard isVerified else { return ["not verified: the run did not complete"] }
        let checks = [
            (log.checks.keys, "key"), (log.checks.watchEvents, "watch event"), (log.checks.lists, "list"), (log.checks.counts, "count"),
        ]
        return ["verified: " + checks.map { Self.counted($0, $1) }.joined(separator: ", ")]
    }

    private static func counted(_ count: Int, _ noun: String) -> String { "\(count.grouped) \(noun)\(count == 1 ? "" : "s")" }
    private static func size(_ bytes: Double?) -> String { bytes.map { ProgressBar.size(UInt64($0)) } ?? "unavailable" }
    private static func time(_ seconds: Double?) -> String { seconds.map { Rounded.decimal($0) + " s" } ?? "unavailable" }

    // MARK: JSON

    private typealias Fields = [(String, any JSONValue)]

    private var json: JSONText { .of(settingFields + loadFields + usageFields + verdictFields) }

    private var settingFields: Fields {
        let compaction: Double? = compactionInterval.map { Double($0.nanoseconds) / 1e9 }
        return [
            ("workload", "kubernetes"), ("prefix", settings.prefix), ("keys", settings.pods), ("nodes", settings.nodes),
            ("value_size_min", settings.podSizes.lowerBound), ("value_size_max", settings.podSizes.upperBound),
            ("clients", settings.common.clients), ("inflight", settings.common.inflight), ("watchers", settings.watchers),
            ("rate", settings.rate), ("compact_every_seconds", compaction),
        ]
    }

    private var loadFields: Fields {
        func json(_ kind: BenchStatistics.Kind) -> JSONText { kind.count == 0 ? .null : BenchReport.json(kind, seconds: seconds) }
        let all = all
        let kinds = JSONText.of(BenchLog.Kind.allCases.map { ($0.name(separator: "_"), json(log.kinds[$0.rawValue])) })
        let preload = JSONText.of([("keys", preload.keys), ("bytes", preload.bytes), ("seconds", Self.rounded(preload.seconds))])
        return [
            ("preload", preload), ("seconds", Self.rounded(seconds)), ("requests", log.requests),
            ("ops_per_second", Self.rounded(all.rate(seconds: seconds))), ("slowest_second", all.slowestSecond(seconds: seconds)),
            ("per_second", all.perSecond), ("unsent", unsent), ("bytes_put", log.bytesPut), ("all", json(all)), ("kinds", kinds),
            ("watch_delay", json(log.statistics.events)),
        ]
    }

    private var usageFields: Fields {
        func whole(_ bytes: Double?) -> UInt64? { bytes.map { UInt64($0) } }
        let each: [JSONText] = members.map { member in
            .of([
                ("endpoint", member.endpoint.description), ("source", member.source?.rawValue),
                ("cpu_seconds", Self.rounded(member.cpuSeconds)), ("peak_memory_bytes", whole(member.peakMemory)),
                ("peak_anonymous_bytes", whole(member.peakAnonymous)), ("disk_write_bytes", whole(member.diskWrites)),
                ("partial", member.isPartial),
            ])
        }
        return [
            ("cpu_seconds", Self.rounded(total(\.cpuSeconds))), ("cpu_us_per_request", Self.rounded(cpuMicrosecondsPerRequest)),
            ("peak_memory_bytes", whole(total(\.peakMemory))), ("disk_write_bytes", whole(total(\.diskWrites))), ("members", each),
            ("generator_cpu_seconds", Self.rounded(generatorSeconds)),
        ]
    }

    private var verdictFields: Fields {
        let checks = log.checks
        let verification = JSONText.of([
            ("keys", checks.keys), ("watch_events", checks.watchEvents), ("lists", checks.lists), ("counts", checks.counts),
            ("resolved_writes", checks.resolvedWrites), ("watch_resumes", checks.watchResumes), ("relists", checks.relists),
            ("skipped_events", checks.skippedEvents), ("seconds", Self.rounded(verifySeconds)), ("mismatches", log.mismatches),
            ("examples", log.examples),
        ])
        let errors = JSONText.of(log.statistics.sortedErrors.map { ($0.0, $0.1) })
        return [
            ("term_changes", termChanges), ("errors", log.statistics.failed), ("errors_by_kind", errors), ("failure", failure?.message),
            ("notes", log.notes), ("verified", isVerified), ("verification", verification),
        ]
    }

    private static func rounded(_ number: Double?) -> Double? { number.map(BenchReport.rounded) }
}
