import Archive
import ArgumentParser
import Base
import Client
import Glibc
import Keyspace
import Wire

/// `swiftwater revert PREFIX --to TIME|REVISION`
struct RevertArguments: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "swiftwater revert",
        abstract: "Put the keys of one prefix back as they were, in a running cluster.",
        discussion: """
              swiftwater revert /config/ --to '10m ago'
              swiftwater revert /config/ --to 4711 --from s3://backups/prod

            Shows what would change, and asks. Deleted keys come back, changed keys get their old values, and keys that were created \
            since are deleted. Each is an ordinary write with a new revision, which watchers see. The old state comes from the \
            cluster's history, or with --from from an archive.

            A key that changes after the preview is left alone and reported, and the exit status is 2. A key whose lease has ended is \
            left alone, unless you pass --without-leases. If a revert is interrupted, run the command that it prints to finish it.
            """)

    @Argument(help: "Revert the keys that start with this prefix.") var prefix: String
    @Option(help: ArgumentHelp("A revision, an RFC 3339 time with a zone, or a duration like '10m ago'.", valueName: "TIME|REVISION"))
    var to: String
    @Option(help: ArgumentHelp("Read the old state from this archive instead of the history.", valueName: "URL")) var from: String?
    @OptionGroup var access: ArchiveAccess
    @Flag(help: "Also restore keys whose lease has ended. They then have no lease, and never expire.") var withoutLeases = false
    @Flag(name: .shortAndLong, help: "Do not ask for confirmation.") var yes = false
    @Flag(help: "List every change, and make none.") var dryRun = false
    /// Accepted for etcdctl users; the argument is always a prefix.
    @Flag(name: .customLong("prefix"), help: .hidden) var isPrefix = false
}

extension RevertArguments: Tool {
    static let showsActivity = true

    static func rearranged(_ words: [String]) -> [String] { RestoreTarget.joiningAgo(words) }

    /// The keys as they were.
    private struct Past {
        var entries: [KeyEntry]
        var revision: UInt64
        var timeline: Timeline?
    }

    private var keys: KeyRange { .prefix(Bytes(utf8: prefix)) }

    func run(in program: Program, _ connection: Grammar.Connection) throws(UsageError) -> Printed {
        let target = if let revision = UInt64(to) { RestoreTarget.revision(revision) } else { try RestoreTarget(time: to, of: "--to") }
        guard target != .revision(0) else { throw UsageError("--to: revisions start at 1") }
        guard from != nil || !access.isUsed else { throw UsageError("--archive-key-file and --timeline require --from") }
        let isJSON = connection.output == .json
        guard !isJSON || yes || dryRun else { throw UsageError("--output json requires --yes or --dry-run") }
        let client = try program.client(connection)
        defer { blocking { await client.close() } }
        do throws(Failure) {
            let past =
                if let from { try read(target, fromArchive: from, client, in: program) } else { try read(target, fromHistory: client) }
            let plan = try asking { [keys, withoutLeases] () async throws(ClientError) in
                try await RevertPlan(of: keys, to: past.entries, detaches: withoutLeases, client)
            }
            let report = RevertReport(prefix: prefix, revision: past.revision, plan: plan, isJSON: isJSON)
            StatusLine.makeWay()
            if dryRun || plan.changes.isEmpty { return report.preview(isComplete: dryRun) }
            if !isJSON { _ = writeAll(report.preview(isComplete: false).output) }
            guard yes || isConfirmed(plan.changes.count) else {
                throw Failure("nothing was changed", hint: isatty(STDIN_FILENO) == 1 ? nil : "to revert without being asked, pass --yes")
            }
            return report.result(RevertWriter(client, detaches: withoutLeases).write(plan.changes), rerun: rerun(past, connection))
        } catch {
            return error.printed
        }
    }

    private func isConfirmed(_ count: Int) -> Bool {
        writeErrors("Revert \(countedKeys(count))? [y/N] ")
        let line = try? TextReader.standardInput.nextLine()
        if line == nil || isatty(STDIN_FILENO) != 1 { writeErrors("\n") }
        return ["y", "yes"].contains(String(decoding: line ?? [], as: UTF8.self).lowercased().filter { !$0.isWhitespace })
    }

    /// With the revision, since `10m ago` would be another time by then.
    private func rerun(_ past: Past, _ connection: Grammar.Connection) -> String {
        var words = ["swiftwater", "revert", "--to", "\(past.revision)"]
        if let endpoints = connection.endpoints { words += ["--endpoints", endpoints.map(\.description).joined(separator: ",")] }
        let options = [
            ("--ca", connection.authorities), ("--cert", connection.certificate), ("--key", connection.key), ("--from", from),
            ("--user", connection.user.map { String($0.prefix { $0 != ":" }) }), ("--timeline", past.timeline?.description),
            ("--archive-key-file", access.archiveKeyFile),
        ]
        for case (let name, let value?) in options { words += [name, value] }
        words += (withoutLeases ? ["--without-leases"] : []) + (prefix.hasPrefix("-") ? ["--"] : []) + [prefix]
        return words.map(Quoting.shellWord).joined(separator: " ")
    }

    private func read(_ target: RestoreTarget, fromHistory client: Client) throws(Failure) -> Past {
        let status = try asking { () async throws(ClientError) in try await client.status() }
        let hint = "read it from an archive with --from \(status.archive.map { Quoting.shellWord($0.url) } ?? "URL")"
        var revision: UInt64 = 0
        if case .revision(let given) = target { revision = given }
        if case .time(let ms) = target {
            guard let found = try asking({ () async throws(ClientError) in try await client.revision(atMs: ms) }) else {
                throw Failure(
                    "no member remembers the revision at \(target): a member knows times only since it last started",
                    hint: "give --to a revision, or \(hint)")
            }
            revision = found
        }
        do {
            let entries = try asking { [keys, revision] () async throws(ClientError) in
                try await client.entries(of: keys, at: revision).entries
            }
            return Past(entries: entries, revision: revision)
        } catch {
            guard revision < status.history.compacted else { throw error }
            throw Failure("revision \(revision) is compacted: the history begins at \(status.history.compacted)", hint: hint)
        }
    }

    private func read(_ target: RestoreTarget, fromArchive url: String, _ client: Client, in program: Program) throws(Failure) -> Past {
        let status = try asking { () async throws(ClientError) in try await client.status() }
        var keyspace = Keyspace()
        let (timeline, point, isAtEnd) = try access.restore(url, to: target, preferring: status.clusterID, in: program, into: &keyspace)
        // An archive that lags would undo more than was asked for.
        if case .time(let ms) = target, isAtEnd, timeline.cluster == status.clusterID,
            try asking({ () async throws(ClientError) in try await client.revision(atMs: ms) }) ?? status.revision > point.revision
        {
            throw Failure("\(url): the archive has not reached \(target) yet. The nearest point is \(point)")
        }
        let store = keyspace.frozen()
        var (scan, entries) = (KeyScan(keys), [KeyEntry]())
        while !scan.isFinished { entries += store.entries(&scan, maxKeys: 10_000, maxBytes: .max) }
        return Past(entries: entries, revision: point.revision, timeline: timeline)
    }

    private func asking<T: Sendable>(_ body: @escaping @Sendable () async throws(ClientError) -> T) throws(Failure) -> T {
        let result: Result<T, ClientError> = blocking {
            do throws(ClientError) { return .success(try await body()) } catch { return .failure(error) }
        }
        do { return try result.get() } catch { throw Failure("\(error)", code: error.kind == .noAnswer ? .noAnswer : .clusterError) }
    }
}
