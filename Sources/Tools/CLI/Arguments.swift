import Base
import Client
import Glibc
import Wire

/// How answers are printed.
enum OutputFormat: String, Sendable { case text, json }

/// The options and the other words of one command.
struct Arguments {
    let reference: CommandReference
    /// On the shell's command line the connection's options are understood here too.
    let isOneShot: Bool
    var words: [Bytes] = []
    /// How many of `words` stand before `--`; nil without it.
    private(set) var wordsBeforeDashes: Int?
    var flags: [String] = []
    var values: [String: Bytes] = [:]
    var connection = Grammar.Connection()
    var wantsHelp = false

    /// The options that every command of the shell's command line takes.
    static let connectionOptions: [CommandReference.Option] = [
        .init(name: "--endpoints", value: "H:P,…", meaning: "members to ask, or their URLs (127.0.0.1:7401, or $SWIFTWATER_ENDPOINTS)"),
        .init(name: "--timeout", value: "5s", meaning: "how long to go on trying"),
        .init(name: "--output", value: "text|json", meaning: "how to print answers"),
        .init(name: "--ca", value: "FILE", meaning: "speak TLS, and believe members that this authority has signed ($SWIFTWATER_CA)"),
        .init(name: "--cert", value: "FILE", meaning: "your certificate ($SWIFTWATER_CERT)"),
        .init(name: "--key", value: "FILE", meaning: "its key ($SWIFTWATER_KEY)"),
        .init(name: "--user", value: "NAME[:PW]", meaning: "sign in for this command; see also login, and $SWIFTWATER_TOKEN"),
    ]

    private var known: [CommandReference.Option] {
        reference.options + (isOneShot ? Self.connectionOptions : [])
    }

    /// Commands with values of the user's own take no options after their first word.
    private var takesFreeValues: Bool { reference.arguments.contains(.value) || reference.name == "transaction" }

    /// Whether another word would be one too many: what looks like an option then is one.
    private var isComplete: Bool {
        takesFreeValues && words.count == reference.arguments.count && reference.name != "transaction" && !flags.contains("--list")
    }

    private func isKnown(_ word: Bytes) -> Bool {
        let name = Bytes(word.array.prefix { $0 != UInt8(ascii: "=") })
        return known.contains { Bytes(utf8: $0.name) == name }
    }

    mutating func read(_ all: ArraySlice<Bytes>) throws(UsageError) {
        var rest = all
        while let word = rest.popFirst() {
            if wordsBeforeDashes != nil || !word.hasPrefix("--") && word != "-h" {
                words.append(word)
            } else if word == "--" {
                wordsBeforeDashes = words.count
            } else if takesFreeValues, !words.isEmpty, !(isComplete && isKnown(word)) {
                try refuseKnownOption(word)
                words.append(word)
            } else {
                try readOption(word, &rest)
            }
        }
    }

    /// `set k v --timeout 2s` surely does not mean to store five words.
    private func refuseKnownOption(_ word: Bytes) throws(UsageError) {
        guard known.contains(where: { Bytes(utf8: $0.name) == word }) else { return }
        throw UsageError(
            "\(reference.name): \(word) stands after the key",
            hint: "put options before the key; to store the word '\(word)' itself, put -- before the key")
    }

    private mutating func readOption(_ word: Bytes, _ rest: inout ArraySlice<Bytes>) throws(UsageError) {
        if word == "--help" || word == "-h" {
            wantsHelp = true
            return
        }
        let parts = word.array.split(separator: UInt8(ascii: "="), maxSplits: 1, omittingEmptySubsequences: false)
        let name = String(decoding: parts[0], as: UTF8.self)
        guard let option = known.first(where: { $0.name == name }) else { throw unknownOption(name) }
        guard let value = option.value else {
            guard parts.count == 1 else { throw UsageError("\(name) takes no value") }
            flags.append(name)
            return
        }
        let text: Bytes
        if parts.count == 2 {
            text = Bytes(parts[1])
        } else if let next = rest.popFirst() {
            text = next
        } else {
            throw UsageError("\(name) needs a value: \(name) \(value)")
        }
        // `watch --key K` names a key; a certificate's key stands before the command.
        let isOwn = reference.options.contains { $0.name == name }
        if !isOwn, try connection.read(name, String(decoding: text.array, as: UTF8.self)) { return }
        values[name] = text
    }

    private func unknownOption(_ name: String) -> UsageError {
        if !isOneShot, Self.connectionOptions.contains(where: { $0.name == name }) {
            return UsageError("\(name) cannot change at the prompt", hint: "start again with: swiftwater \(name) …")
        }
        let near = Nearest.to(name, among: known.map(\.name)).map { "did you mean: \($0)" }
        let dashes = takesFreeValues ? "to use '\(name)' as a word, put -- before it" : nil
        let usage = "usage: " + reference.usage.joined(separator: "\n       ")
        return UsageError("\(reference.name): there is no option \(name)", hint: near ?? dashes ?? usage)
    }

    func expect(_ counts: ClosedRange<Int>) throws(UsageError) {
        guard !counts.contains(words.count) else { return }
        throw Grammar.wrongCount(reference.name, countProblem(counts))
    }

    private func countProblem(_ counts: ClosedRange<Int>) -> String {
        guard counts.upperBound > 0 else { return "it takes no arguments" }
        if words.count < counts.lowerBound {
            return "the \(reference.arguments[min(words.count, reference.arguments.count - 1)].rawValue) is missing"
        }
        let surplus = words.count - counts.upperBound
        let problem = surplus == 1 ? "there is one word too many" : "there are \(surplus) words too many"
        return reference.arguments.contains(.value) ? problem + ": put a value with blanks in quotes" : problem
    }

    /// A word that is a value. In a shell's command line, and before `--`, `-` reads standard input and `@FILE` reads a file.
    func value(at place: Int) throws(UsageError) -> Bytes {
        let word = words[place]
        guard isOneShot, place < wordsBeforeDashes ?? .max else { return word }
        if word == "-" { return Bytes(try readInput(STDIN_FILENO, named: "standard input")) }
        guard word.hasPrefix("@") else { return word }
        let descriptor = open(word.array.dropFirst().map { CChar(truncatingIfNeeded: $0) } + [0], O_RDONLY | O_CLOEXEC)
        let reason = String(cString: strerror(errno))
        let path = String(decoding: word.array.dropFirst(), as: UTF8.self)
        guard descriptor >= 0 else {
            throw UsageError("cannot read \(path): \(reason)", hint: "to store the word '@\(path)' itself, put -- before it")
        }
        defer { close(descriptor) }
        return Bytes(try readInput(descriptor, named: path))
    }

    func number(_ name: String, from least: UInt64 = 1) throws(UsageError) -> UInt64? {
        guard let value = values[name] else { return nil }
        guard let number = UInt64(value.utf8String ?? ""), number >= least else {
            throw UsageError("\(name) takes a number from \(least), not '\(value)'")
        }
        return number
    }

    func consistency() throws(UsageError) -> Wire.Consistency? {
        guard let value = values["--consistency"] else { return nil }
        return try Wire.Consistency(named: value.utf8String ?? value.description)
    }

    func text(_ name: String) throws(UsageError) -> String? {
        guard let value = values[name] else { return nil }
        guard let text = value.utf8String, !text.isEmpty else { throw UsageError("\(name) takes a name") }
        return text
    }
}

extension Wire.Consistency {
    static let all: [Self] = [.linearizable, .lease, .local]

    /// As it is typed.
    var name: String { "\(self)" }

    init(named name: String) throws(UsageError) {
        guard let known = Self.all.first(where: { $0.name == name }) else {
            throw UsageError("--consistency is linearizable, lease or local, not '\(name)'")
        }
        self = known
    }
}

extension Grammar.Connection {
    /// Reads the connection's options out of a tool's words, up to `--`. Returns the other words.
    mutating func take(from words: [String]) throws(UsageError) -> [String] {
        var (rest, others) = (words[...], [String]())
        while rest.first != "--", let word = rest.popFirst() {
            let parts = word.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false).map(String.init)
            guard Arguments.connectionOptions.contains(where: { $0.name == parts[0] }) else {
                others.append(word)
                continue
            }
            guard let value = parts.count == 2 ? parts[1] : rest.popFirst() else { throw UsageError("\(word) needs a value") }
            _ = try read(parts[0], value)
        }
        return others + rest
    }

    /// Takes over one of the connection's options; false when `name` is none of them.
    mutating func read(_ name: String, _ value: String) throws(UsageError) -> Bool {
        switch name {
        case "--endpoints":
            let list = try EndpointList(value, of: name)
            (endpoints, needsTLS) = (list.endpoints, list.needsTLS)
        case "--timeout":
            guard let interval = Durations.parse(value) else {
                throw UsageError("--timeout takes a length of time like 5s or 500ms, not '\(value)'")
            }
            timeout = interval
        case "--output":
            guard let format = OutputFormat(rawValue: value) else {
                throw UsageError("--output is text or json, not '\(value)'")
            }
            output = format
        case "--ca": authorities = value
        case "--cert": certificate = value
        case "--key": key = value
        case "--user": user = value
        default:
            return false
        }
        return true
    }

    /// What `other` says counts, and what it leaves open is taken from here.
    func overridden(by other: Self) -> Self {
        Self(
            endpoints: other.endpoints ?? endpoints, needsTLS: other.endpoints == nil ? needsTLS : other.needsTLS,
            timeout: other.timeout ?? timeout, output: other.output ?? output,
            certificate: other.certificate ?? certificate, key: other.key ?? key, authorities: other.authorities ?? authorities,
            user: other.user ?? user)
    }
}
