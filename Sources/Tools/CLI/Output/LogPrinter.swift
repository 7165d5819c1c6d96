import Base
import Consensus
import Console
import Keyspace
import Wire

/// Prints a member's log, a batch of entries at a time: a log can be longer than memory.
package struct LogPrinter: Sendable {
    let style: Style
    /// How much of a command is shown in text, in characters; JSON has all of it.
    static let commandLength = 60
    private var hasHeading = false
    private var count = 0
    /// The last one that was printed. The next is shown as the changes to it.
    private var configuration: Configuration?

    init(_ style: Style) { self.style = style }

    /// The lines of the next entries. In JSON each is an object on a line of its own.
    mutating func lines(_ records: [Wire.LogRecord]) -> [String] {
        count += records.count
        if style == .json { return records.map { JSONText.of(Self.json($0)).text } }
        var lines: [String] = []
        if !hasHeading, !records.isEmpty {
            lines.append("   INDEX    TERM  KIND           COMMITTED  COMMAND")
            hasHeading = true
        }
        for record in records {
            lines.append(Self.row(record, [TextTable.padded(record.isCommitted ? "yes" : "not yet", to: 9, .left)], after: configuration))
            configuration = record.configuration ?? configuration
        }
        return lines
    }

    /// What stands below the last entry.
    func ending(node: String) -> [String] {
        guard style != .json else { return [] }
        let of = node.isEmpty ? "" : " of \(node)'s log"
        return ["(\(count) \(count == 1 ? "entry" : "entries")\(of))"]
    }

    /// `more` goes between an entry's kind and its command. A configuration is never cut short: its end may be all that is new.
    package static func row(_ record: Wire.LogRecord, _ more: [String], after previous: Configuration? = nil) -> String {
        let entry = [
            TextTable.padded("\(record.index)", to: 8, .right), TextTable.padded("\(record.term)", to: 6, .right),
            TextTable.padded(kind(record.kind), to: 13, .left),
        ]
        guard let new = record.configuration else { return TextTable.line(entry + more + [brief(description(record))]) }
        let members = previous.map { ConfigurationPrinter.changes(from: $0, to: new) } ?? ConfigurationPrinter.text(new)
        return TextTable.line(entry + more + [members])
    }

    static func kind(_ kind: Entry.Kind) -> String {
        switch kind {
        case .noOperation: "no-operation"
        case .command: "command"
        case .configuration: "configuration"
        case .openSession: "open session"
        case .closeSession: "close session"
        case .featureLevel: "feature level"
        case .compaction: "compaction"
        case .historyLimits: "history"
        case .lease: "lease"
        case .mirror: "mirror"
        case .auth: "auth"
        case .settings: "settings"
        case .prefixQuota: "quota"
        case .leaseCheckpoint: "lease time"
        default: "kind \(kind.rawValue)"
        }
    }

    static func brief(_ text: String) -> String {
        text.count <= commandLength ? text : text.prefix(commandLength - 1) + "…"
    }

    /// An entry's kind, and the beginning of what it says.
    package static func summary(_ record: Wire.LogRecord) -> String {
        let said = brief(description(record))
        return said.isEmpty ? kind(record.kind) : "\(kind(record.kind)): \(said)"
    }

    static func description(_ record: Wire.LogRecord) -> String {
        switch (record.command, record.configuration) {
        case (let command?, _): typed(command)
        case (nil, let configuration?):
            ConfigurationPrinter.text(configuration)
        case (nil, nil) where record.delta != nil: record.delta.map(typed) ?? ""
        case (nil, nil) where record.leases != nil: record.leases.map(typed) ?? ""
        case (nil, nil): record.kind == .command ? "(\(record.size) bytes in an unknown format)" : ""
        }
    }

    package static func typed(_ command: Command) -> String {
        switch command {
        case .single(let operation): typed(operation)
        case .transaction(let transaction): typed(transaction)
        }
    }

    /// A transaction as one would type it at the prompt.
    static func typed(_ transaction: Transaction) -> String {
        let otherwise = transaction.otherwise.isEmpty ? [] : ["else"] + transaction.otherwise.map(typed)
        return (transaction.conditions.map(Conditions.typed) + transaction.operations.map(typed) + otherwise).joined(separator: "; ")
    }

    /// An operation as one would type it at the prompt.
    static func typed(_ operation: Operation) -> String {
        switch operation {
        case .ping: "ping"
        case .get(let key): typed("get", [key])
        case .set(let key, .data(let data)): typed("set", [key, data])
        case .set(let key, .list(let items)): typed("set --list", [key] + items.prefix(commandLength))
        case .setLeased(let key, .data(let data), let lease): typed("set \(option(lease))", [key, data])
        case .setLeased(let key, .list(let items), let lease):
            typed("set \(option(lease)) --list", [key] + items.prefix(commandLength))
        case .strlen(let key): typed("strln", [key])
        case .delete(let key): typed("del", [key])
        case .append(let key, let suffix): typed("append", [key, suffix])
        case .appendItem(let key, let item): typed("append --item", [key, item])
        case .increment(let increment):
            typed("increment --by \(increment.amount)" + (increment.ttlMs.map { " " + option(.own(ttlMs: $0)) } ?? ""), [increment.key])
        case .keys(let prefix, _, _): prefix.isEmpty ? "keys" : typed("keys", [prefix])
        case .transact(let transaction): "transaction " + Quoting.word(Bytes(utf8: typed(transaction)))
        case .past(let revision, let operation): typed(operation, at: revision)
        case .range(let query): typed("range", words(query.keys))
        case .deleteRange(let keys, _): typed("del", words(keys))
        case .queue: operation.text(word)
        case .put(let put):
            // There is no such command at the prompt.
            typed(
                "put" + (put.lease.map { $0 == 0 ? "" : " --lease \($0)" } ?? " --keep-lease") + (put.value == nil ? " --keep-value" : ""),
                [put.key] + (put.value.map { [Bytes(utf8: ResultPrinter.word($0))] } ?? []))
        }
    }

    private static func words(_ keys: KeyRange) -> [Bytes] {
        switch keys {
        case .key(let key): [key]
        case .span(let from, let before): [from, "…"] + (before.map { [$0] } ?? [])
        }
    }

    private static func typed(_ operation: Operation, at revision: UInt64) -> String {
        let parts = typed(operation).split(separator: " ", maxSplits: 1)
        return parts[0] + " --at \(revision)" + parts.dropFirst().map { " " + $0 }.joined()
    }

    private static func option(_ lease: KeyLease) -> String {
        switch lease {
        case .granted(let id): "--lease \(id)"
        case .own(let ttlMs), .named(_, let ttlMs): "--ttl \(Interval.milliseconds(ttlMs).text)"
        case .kept(let ifMissing): "--keep-lease" + (ifMissing.map { " " + option($0) } ?? "")
        }
    }

    /// The key comes last, because a long line is cut.
    private static func typed(_ delta: Wire.LoggedDelta) -> String {
        "(\(delta.valueSize) B, delta of revision \(delta.baseRevision)) " + typed("set", [delta.key])
    }

    /// What an entry does to leases.
    private static func typed(_ change: LeaseChange) -> String {
        switch change {
        case .grant(let id, let ttlMs): "grant \(Interval.milliseconds(ttlMs).text)" + (id == 0 ? "" : " as \(id)")
        case .revoke(let id): "revoke \(id)"
        case .end(let ids): "end " + ids.prefix(commandLength).map { "\($0)" }.joined(separator: " ")
        }
    }

    private static func typed(_ command: String, _ words: [Bytes]) -> String {
        command + dashes(words) + " " + words.map(word).joined(separator: " ")
    }

    /// What keeps words from being taken for options.
    static func dashes(_ words: [Bytes]) -> String { words.contains { $0.hasPrefix("--") || $0 == "-h" } ? " --" : "" }

    /// A word of which only the beginning will be seen needs no more than that.
    static func word(_ word: Bytes) -> String {
        Quoting.word(word.count > 4 * commandLength ? word[0..<4 * commandLength] : word)
    }
}

extension LogPrinter {
    package static func json(_ record: Wire.LogRecord) -> [(String, any JSONValue)] {
        var members: [(String, any JSONValue)] = [
            ("index", record.index), ("term", record.term), ("kind", kind(record.kind)), ("time_ms", record.timeMs),
            ("committed", record.isCommitted), ("size", record.size),
        ]
        switch record.command {
        case .single(let operation)?: members.append(("operations", [json(operation)]))
        case .transaction(let transaction)?:
            members += [("transaction", true)] + json(transaction)
        case nil: break
        }
        if let delta = record.delta {
            let fields = JSONText.of([
                ("key", ResultPrinter.json(delta.key)), ("base_revision", delta.baseRevision), ("value_size", delta.valueSize),
            ])
            members.append(("delta", fields))
        }
        if let leases = record.leases { members.append(("leases", typed(leases))) }
        if let configuration = record.configuration { members.append(("members", ConfigurationPrinter.json(configuration))) }
        if let request = record.requestID {
            members += [("session_id", request.sessionID), ("sequence", request.sequence)]
        }
        return members
    }

    private static func json(_ transaction: Transaction) -> [(String, any JSONValue)] {
        let operations: [(String, any JSONValue)] = [("operations", transaction.operations.map(json))]
        guard !transaction.conditions.isEmpty else { return operations }
        return [("if", transaction.conditions.map(Conditions.typed))] + operations + [("else", transaction.otherwise.map(json))]
    }

    private static func json(_ operation: Operation) -> JSONText {
        let command = ["strlen": "strln", "delete": "del", "transact": "transaction"][operation.name] ?? operation.name
        var members: [(String, any JSONValue)] = [("command", command)]
        if let key = operation.key { members.append(("key", ResultPrinter.json(key))) }
        if case .transact(let transaction) = operation { members += json(transaction) }
        for (name, argument) in operation.arguments {
            switch argument {
            case .bytes(let bytes): members.append((name, ResultPrinter.json(bytes)))
            case .value(let value): members.append((name, ResultPrinter.json(value)))
            case .unsigned(let number): members.append((name, number))
            case .signed(let number): members.append((name, number))
            case .flag: members.append((name, true))
            }
        }
        return .of(members)
    }
}
