import Base
import Client
import Keyspace
import Wire

/// Words into requests. One grammar for both the shell's command line and the prompt.
///
/// Options stand between a command and its first other word; for commands without free values they may stand
/// anywhere. `--` ends them. So `append counter -1` stores `-1`, and nobody has to think about it.
struct Grammar: Sendable {
    /// What a command line can hold beside its request: set once, for the program or for this command.
    struct Connection: Sendable, Equatable {
        var endpoints: [Endpoint]?
        /// An endpoint was given as an `https` URL.
        var needsTLS = false
        var timeout: Interval?
        var output: OutputFormat?
        /// Where certificates are, for members with TLS.
        var certificate: String?
        var key: String?
        var authorities: String?
        /// NAME or NAME:PASSWORD, and what signing in gave.
        var user: String?
        var token: String?
    }

    enum Command: Equatable, Sendable {
        case request(Request)
        /// `transaction` without operations: they come from standard input.
        case transactionFromInput
        case help(about: String?)
        case exit
    }

    struct Line: Equatable, Sendable {
        var command: Command
        var connection: Connection
    }

    enum Place: Sendable { case prompt, commandLine }

    let place: Place
    /// How many transactions the words stand in.
    private let depth: Int

    init(_ place: Place, depth: Int = 0) {
        self.place = place
        self.depth = depth
    }

    /// A line typed at the prompt: nil when it is empty. Several statements are a transaction.
    func parse(line: String) throws(UsageError) -> Command? {
        var statements = try Self.statements(line.utf8)
        guard let first = statements.first else { return nil }
        if statements.count == 1, first[0] != "transaction" { return try parse(words: first).command }
        if first[0] == "transaction" {
            statements[0].removeFirst()
            if statements[0].isEmpty { statements.removeFirst() }
            if let asked = statements.first?.first, asked == "--help" || asked == "-h" {
                return .help(about: "transaction")
            }
            if statements.isEmpty { throw Self.wrongCount("transaction", "its operations are missing") }
        }
        return .request(try transaction(statements))
    }

    /// The words of one command.
    func parse(words: [Bytes]) throws(UsageError) -> Line {
        guard let first = words.first else { throw UsageError("there is no command", hint: "try: help") }
        var name = first.utf8String ?? first.description
        var rest = words.dropFirst()
        if name == CommandReference.lab {
            // What the laboratory does is named by two words.
            guard let second = rest.popFirst(), second != "--help", second != "-h" else {
                return Line(command: .help(about: name), connection: Connection())
            }
            name += " \(second.utf8String ?? second.description)"
        }
        let known = place == .prompt ? CommandReference.atPrompt : CommandReference.oneShot
        guard let reference = known.first(where: { $0.name == name || $0.aliases.contains(name) }) else {
            throw unknownCommand(name, known)
        }
        var arguments = Arguments(reference: reference, isOneShot: place == .commandLine)
        try arguments.read(rest)
        if arguments.wantsHelp {
            return Line(command: .help(about: reference.name), connection: Connection())
        }
        return Line(command: try command(reference.name, arguments), connection: arguments.connection)
    }

    private func unknownCommand(_ name: String, _ known: [CommandReference]) -> UsageError {
        if place == .prompt, CommandReference.named(name)?.needsShell == true {
            return UsageError("'\(name)' runs from the shell", hint: "leave with Ctrl-D, then: swiftwater \(name)")
        }
        let near = CommandReference.nearest(to: name, in: known).map { "did you mean: \($0)" }
        return UsageError("there is no command '\(name)'", hint: near ?? "try: \(helpCommand)")
    }

    private var helpCommand: String { place == .prompt ? "help" : "swiftwater help" }

    private func command(_ name: String, _ arguments: Arguments) throws(UsageError) -> Command {
        switch name {
        case "help":
            try arguments.expect(0...2)
            let words = arguments.words.map { $0.utf8String ?? $0.description }
            guard words.count < 2 || words[0] == CommandReference.lab else { throw Self.wrongCount(name, "it takes one command's name") }
            return .help(about: words.isEmpty ? nil : words.joined(separator: " "))
        case "exit":
            try arguments.expect(0...0)
            return .exit
        case "transaction":
            if arguments.words.isEmpty { return .transactionFromInput }
            return .request(try transaction(try Self.operations(arguments.words)))
        case "du":
            return .request(.du(try UsageOrder(arguments)))
        case "upgrade":
            guard arguments.words == ["finalize"] else { throw Self.wrongCount(name, "its only subcommand is finalize") }
            return .request(.finalizeUpgrade)
        case _ where name.hasPrefix(CommandReference.lab + " "):
            return .request(.lab(try LabOrder(String(name.dropFirst(CommandReference.lab.count + 1)), arguments)))
        default:
            return .request(try request(name, arguments))
        }
    }

    private func request(_ name: String, _ arguments: Arguments) throws(UsageError) -> Request {
        switch name {
        case "ping", "status", "members":
            try arguments.expect(0...0)
            return name == "ping" ? .operation(.ping) : name == "status" ? .status : .members
        case "compact":
            try arguments.expect(1...1)
            guard let revision = UInt64(arguments.words[0].utf8String ?? "") else {
                throw UsageError("compact: a revision is a whole number, not '\(arguments.words[0])'")
            }
            return .compact(revision: revision)
        case "history":
            return try history(arguments)
        case "keys" where arguments.flags.contains("--count"):
            try arguments.expect(0...1)
            return .range(try range(.count, arguments))
        case "get":
            return try get(arguments)
        case "lock", "elect":
            return .lock(try LockOrder(arguments))
        case "keys":
            try arguments.expect(0...1)
            return try read(.keys(prefix: arguments.words.first ?? Bytes(), startAfter: Bytes(), limit: 0), arguments)
        case "if":
            return .transaction(Transaction(if: [try Conditions.read(arguments)], []))
        case "del" where arguments.flags.contains("--prefix"):
            try arguments.expect(1...1)
            return .operation(.deleteRange(.prefix(arguments.words[0])))
        case "strln", "del":
            try arguments.expect(1...1)
            let key = try Self.key(arguments.words[0])
            if name == "del" { return .operation(.delete(key: key)) }
            return try read(.strlen(key: key), arguments)
        case "set":
            return try set(arguments)
        case "watch":
            return .watch(try WatchOrder(arguments))
        case "lease", "leases":
            return .lease(try LeaseOrder(arguments))
        case "append":
            try arguments.expect(2...2)
            let (key, addition) = (try Self.key(arguments.words[0]), try arguments.value(at: 1))
            guard arguments.flags.contains("--item") else { return .operation(.append(key: key, suffix: addition)) }
            return .operation(.appendItem(key: key, item: try Self.items([addition])[0]))
        case "request_log":
            try arguments.expect(0...0)
            return .requestLog(
                from: try arguments.number("--from") ?? 1, limit: try arguments.number("--limit"),
                node: try arguments.text("--node"))
        case "add-server", "replace-server":
            let (member, address) = try Self.nameAndAddress(arguments)
            guard name == "add-server" else { return .replaceServer(name: member, address: address) }
            return .addServer(name: member, address: address, isLearner: arguments.flags.contains("--learner"))
        case "remove-server", "transfer-leadership":
            try arguments.expect(1...1)
            let member = try Self.text(arguments.words[0])
            guard name == "remove-server" else { return .transferLeadership(name: member) }
            return .removeServer(name: member, isForced: arguments.flags.contains("--force"))
        default:
            preconditionFailure("the reference lists '\(name)', which the grammar does not know")
        }
    }

    private func get(_ arguments: Arguments) throws(UsageError) -> Request {
        let (isPrefix, isRaw) = (arguments.flags.contains("--prefix"), arguments.flags.contains("--raw"))
        if isPrefix, isRaw { throw UsageError("get: either --prefix or --raw") }
        try arguments.expect(isPrefix || isRaw || depth > 0 ? 1...1 : 1...Int.max)
        if isPrefix { return .range(try range(.values, arguments)) }
        let keys = try arguments.words.map(Self.key)
        if keys.count == 1, !isRaw { return try read(.get(key: keys[0]), arguments) }
        let (revision, consistency) = (try arguments.number("--at") ?? 0, try arguments.consistency() ?? .linearizable)
        let reads = keys.map { Operation.get(key: $0).at(revision) }
        if isRaw { return .rawValue(reads[0], consistency) }
        guard consistency == .linearizable else { throw UsageError("get: several keys are one transaction, which is always linearizable") }
        return .values(reads)
    }

    private func set(_ arguments: Arguments) throws(UsageError) -> Request {
        let isList = arguments.flags.contains("--list")
        try arguments.expect(isList ? 1...Int.max : 2...2)
        let key = try Self.key(arguments.words[0])
        let value: Value = isList ? .list(ItemList(try Self.items(arguments.words.dropFirst()))) : .data(try arguments.value(at: 1))
        let isNew = arguments.flags.contains("--if-absent")
        let revision = try arguments.number("--if-revision", from: 0)
        if isNew, revision != nil { throw UsageError("set: either --if-absent or --if-revision") }
        let lease = try arguments.lease()
        guard let revision = isNew ? 0 : revision else { return .operation(.setting(key, to: value, lease)) }
        return .conditionalSet(key: key, value: value, revision: revision, lease: lease)
    }

    private func read(_ operation: Operation, _ arguments: Arguments) throws(UsageError) -> Request {
        let operation = operation.at(try arguments.number("--at") ?? 0)
        return try arguments.consistency().map { .read(operation, $0) } ?? .operation(operation)
    }

    private func range(_ content: Wire.RangeRequest.Content, _ arguments: Arguments) throws(UsageError) -> Wire.RangeRequest {
        Wire.RangeRequest(
            .prefix(arguments.words.first ?? Bytes()), content, at: try arguments.number("--at") ?? 0,
            try arguments.consistency() ?? .linearizable)
    }

    private func history(_ arguments: Arguments) throws(UsageError) -> Request {
        try arguments.expect(0...0)
        var change = HistoryChange()
        if let age = try arguments.text("--age") {
            guard let interval = ["0", "off", "none"].contains(age) ? .zero : Durations.parse(age, hours: 366 * 24) else {
                throw UsageError("--age takes a length of time like 10m or 7d, up to 366d, not '\(age)'")
            }
            change.ageMs = interval.milliseconds
        }
        if let size = try arguments.text("--bytes") {
            guard let bytes = Sizes.parse(size) else { throw UsageError("--bytes takes a size like 512MiB or 1GiB, not '\(size)'") }
            change.bytes = bytes
        }
        if let refusal = change.refusal { throw UsageError("history: \(refusal.message)") }
        return change == HistoryChange() ? .history : .setHistory(change)
    }
}

extension Grammar {
    /// A transaction, of which each statement is already cut into words: conditions, operations, and behind `else` what is done when a
    /// condition does not hold.
    func transaction(_ statements: [[Bytes]]) throws(UsageError) -> Request {
        guard !statements.isEmpty else { throw Self.wrongCount("transaction", "its operations are missing") }
        guard depth < Transaction.maxDepth else {
            throw UsageError("at most \(Transaction.maxDepth) transactions can stand in one another")
        }
        var transaction: Transaction = []
        var isOtherwise = false
        for (place, words) in statements.enumerated() {
            do throws(UsageError) {
                if words == ["else"] {
                    guard !transaction.conditions.isEmpty, !isOtherwise else { throw UsageError("'else' stands once, behind an 'if'") }
                    isOtherwise = true
                    continue
                }
                switch try Grammar(.prompt, depth: depth + 1).parse(words: words).command {
                case .request(.transaction(let condition)) where words[0] == "if":
                    guard transaction.operations.isEmpty, !isOtherwise else { throw UsageError("'if' stands before the operations") }
                    transaction.conditions += condition.conditions
                case .request(.transaction(let inner)): transaction.add(.transact(inner), isOtherwise)
                case .request(.operation(let operation)): transaction.add(operation, isOtherwise)
                case .request(.read): throw UsageError("a transaction reads where it writes, and takes no --consistency")
                case .request(.conditionalSet): throw UsageError("a transaction says its conditions first: if absent K; set K V")
                default:
                    throw UsageError(
                        "'\(words[0])' cannot be part of a transaction", hint: "these can: get, set, strln, del, append, keys")
                }
            } catch {
                throw UsageError("operation \(place + 1): \(error.message)", hint: error.hint)
            }
        }
        return .transaction(transaction)
    }

    static func statements(_ text: some Collection<UInt8>) throws(UsageError) -> [[Bytes]] {
        do { return try ShellWords.statements(in: text) } catch { throw UsageError("\(error)") }
    }

    /// From a shell: `transaction 'set a b; get a'`, `transaction 'set a b' 'get a'` or `transaction set a b \; get a`.
    private static func operations(_ words: [Bytes]) throws(UsageError) -> [[Bytes]] {
        let holdsText = words[0].withUnsafeBytes { $0.contains { $0 == 0x20 || $0 == 0x3b || $0 == 0x0a || $0 == 0x09 } }
        guard holdsText else { return words.split(separator: ";" as Bytes).map(Array.init) }
        var statements: [[Bytes]] = []
        for word in words { statements += try Self.statements(word.array) }
        return statements
    }

    static func wrongCount(_ name: String, _ message: String) -> UsageError {
        let usage = CommandReference.named(name)?.usage.joined(separator: "\n       ") ?? name
        return UsageError("\(name): \(message)", hint: "usage: \(usage)")
    }

    /// 1 byte to 64 KiB.
    static func key(_ word: Bytes) throws(UsageError) -> Bytes {
        guard !word.isEmpty else { throw UsageError("a key cannot be empty") }
        guard word.count <= 64 << 10 else {
            throw UsageError("a key takes 64 KiB at most, and this one has \(word.count) bytes")
        }
        return word
    }

    static func items(_ words: ArraySlice<Bytes>) throws(UsageError) -> [Bytes] {
        for (place, word) in words.enumerated() where word.utf8String == nil {
            throw UsageError("item \(place + 1) is not text: the items of a list are UTF-8 strings")
        }
        return Array(words)
    }

    private static func nameAndAddress(_ arguments: Arguments) throws(UsageError) -> (String, String) {
        try arguments.expect(2...2)
        let address: Endpoint
        do { address = try Endpoint(parsing: try text(arguments.words[1])) } catch { throw UsageError("\(error)") }
        return (try text(arguments.words[0]), address.description)
    }

    static func text(_ word: Bytes) throws(UsageError) -> String {
        guard let text = word.utf8String, !text.isEmpty else { throw UsageError("'\(word)' is not a name") }
        return text
    }
}

extension Transaction {
    fileprivate mutating func add(_ operation: Operation, _ isOtherwise: Bool) {
        if isOtherwise { otherwise.append(operation) } else { operations.append(operation) }
    }
}
