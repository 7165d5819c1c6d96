import Archive
import ArchiveStores
import ArgumentParser
import Base
import CLI
import Console
import Keyspace
import Platform

/// The options of every command that reads an archive.
struct ArchiveAccess: ParsableArguments {
    @Option(help: ArgumentHelp("The key of an encrypted archive. Default: SWIFTWATER_ARCHIVE_KEY_FILE.", valueName: "FILE"))
    var archiveKeyFile: String?
    @Option(help: ArgumentHelp("The proxy for S3, http://[USER@]HOST:PORT. Default: SWIFTWATER_ARCHIVE_PROXY.", valueName: "URL"))
    var archiveProxy: String?
    @Option(help: ArgumentHelp("The password of the proxy's user. Default: SWIFTWATER_ARCHIVE_PROXY_PASSWORD_FILE.", valueName: "FILE"))
    var archiveProxyPasswordFile: String?
    @Option(help: ArgumentHelp("The timeline or cluster ID to use, if the archive has several.", valueName: "NAME")) var timeline: String?

    /// Without the variables.
    var proxy: ProxySettings { ProxySettings(url: archiveProxy, passwordFile: archiveProxyPasswordFile) }
    var isUsed: Bool { archiveKeyFile != nil || timeline != nil || !proxy.arguments.isEmpty }

    func open(_ url: String, in program: Program) throws(ArchiveError) -> Archive {
        let keyFile = archiveKeyFile ?? program.environment("SWIFTWATER_ARCHIVE_KEY_FILE").flatMap { $0.isEmpty ? nil : $0 }
        let proxy = ProxySettings(
            url: archiveProxy ?? program.environment("SWIFTWATER_ARCHIVE_PROXY"),
            passwordFile: archiveProxyPasswordFile ?? program.environment("SWIFTWATER_ARCHIVE_PROXY_PASSWORD_FILE"))
        let archive = try ArchiveURL(url).open(keyFile: keyFile, proxy: proxy)
        for setting in archive.ignoredSettings { writeErrors("warning: \(setting)\n") }
        return archive
    }

    /// Replays the archive up to `target`, with a progress bar. `lastMs` is the time of the timeline's end, which may be later.
    func restore(_ url: String, to target: RestoreTarget, in program: Program, into keyspace: inout Keyspace) throws(ToolError)
        -> (found: Restoration, lastMs: UInt64)
    {
        let found: Restoration
        let lastMs: UInt64
        do {
            let archive = try open(url, in: program)
            found = try replay(archive, to: target, TimelineChoice(named: timeline), into: &keyspace)
            lastMs = try archive.lastMs(of: found.timeline)
        } catch {
            throw ToolError(error, at: url)
        }
        if let silence = found.silence { throw ToolError("\(url): \(silence)", hint: "to restore all that was archived, omit --at") }
        return (found, lastMs)
    }

    /// The same for a caller that handles `Restoration.silence` itself.
    func replay(
        _ url: String, to target: RestoreTarget, _ choice: TimelineChoice, in program: Program, into keyspace: inout Keyspace
    ) throws(ToolError) -> Restoration {
        do { return try replay(open(url, in: program), to: target, choice, into: &keyspace) } catch { throw ToolError(error, at: url) }
    }

    private func replay(
        _ archive: Archive, to target: RestoreTarget, _ choice: TimelineChoice, into keyspace: inout Keyspace
    ) throws(ArchiveError) -> Restoration {
        let bar = ProgressBar()
        defer { bar.clear() }
        return try archive.restore(try archive.plan(target, choice), into: &keyspace) { done, total in
            bar.show(UInt64(done), of: UInt64(total), "replayed \(ProgressBar.size(UInt64(done))) of the archive")
        }
    }
}

extension ToolError {
    init(_ error: ArchiveError, at url: String) {
        let code: ToolExit =
            switch error.kind {
            case .usage: .usage
            case .damaged: .damaged
            case .unavailable: .noAnswer
            case .denied, .notHeld: .clusterError
            }
        // A URL that cannot be used may hold a password.
        self.init(error.kind == .usage ? "\(error)" : "\(url): \(error)", code: code)
    }
}

extension RestoreTarget {
    /// RFC 3339, or a duration and `ago`.
    init(time text: String, of option: String, nowMs: UInt64 = wallMilliseconds()) throws(UsageError) {
        let words = text.lowercased().split(whereSeparator: \.isWhitespace)
        let forms = "use RFC 3339, such as \(WallTime.text(nowMs).prefix(19))Z, or a duration, such as '10m ago'"
        let shown = "\(option) \(Quoting.word(Bytes(utf8: text)))"
        if words.last == "ago" {
            let units = ["second": "s", "sec": "s", "minute": "m", "min": "m", "hour": "h", "day": "d"]
            let duration = text.split(whereSeparator: \.isWhitespace).dropLast().map { word in
                let unit = word.drop { !$0.isLetter }
                let name = unit.lowercased()
                return String(word.dropLast(unit.count)) + (units[name.hasSuffix("s") ? String(name.dropLast()) : name] ?? String(unit))
            }.joined()
            do {
                let age = try Interval(parsing: duration, in: Interval(nanoseconds: 1)...Interval.days(50 * 366), bareSeconds: false)
                self = .time(nowMs - min(nowMs, age.milliseconds))
            } catch {
                throw error == .months
                    ? UsageError("\(shown) is ambiguous", hint: "\(error)") : UsageError("\(shown) is not a time", hint: forms)
            }
            return
        }
        let ms: UInt64
        do { ms = words == ["now"] ? nowMs : try WallTime.parse(text.split(whereSeparator: \.isWhitespace).joined(separator: " ")) } catch {
            guard error == .ambiguous else { throw UsageError("\(shown) is not a time", hint: forms) }
            throw UsageError(
                "\(shown) is ambiguous without a time zone", hint: "end the time of day with Z for UTC, or an offset like +02:00")
        }
        guard ms <= nowMs else { throw UsageError("\(shown) is in the future: it is now \(WallTime.text(nowMs))") }
        self = .time(ms)
    }

    /// Lets `--at 10m ago` work without quotes.
    static func joiningAgo(_ words: [String]) -> [String] {
        words.reduce(into: []) { joined, word in
            let follows = ["--at", "--to"].contains { (name: String) in
                joined.dropLast().last == name || joined.last?.hasPrefix(name + "=") == true
            }
            if word == "ago", follows, joined.last?.hasSuffix("ago") == false {
                joined[joined.count - 1] += " ago"
            } else {
                joined.append(word)
            }
        }
    }
}

extension Restoration {
    var baseWarnings: [String] { skipped.map { "\($0). An older base was used instead, with the same result" } }

    var warnings: [String] {
        guard let endMs else { return baseWarnings }
        return baseWarnings + ["the archive ends before that time, at \(WallTime.text(endMs)): any writes in between were not archived"]
    }
}

extension ArchivePoint {
    var json: JSONText { .of([("revision", revision), ("time", WallTime.text(wallMs)), ("index", index.rawValue)]) }
}
