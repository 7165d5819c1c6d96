import Base
import Console
import Keyspace

/// `if`, as one types it: `if revision K = 5`, `if value K != V`, `if absent K`; with `--prefix`, of every key that begins with K.
enum Conditions {
    /// What can be compared, in the order of the help.
    static let subjects = ["absent", "exists", "revision", "value", "created", "version"]
    static let relations: [(sign: String, relation: Condition.Relation)] = [
        ("=", .equal), ("!=", .notEqual), (">", .greater), ("<", .less),
    ]

    static func read(_ arguments: Arguments) throws(UsageError) -> Condition {
        let words = arguments.words
        let isList = arguments.flags.contains("--list")
        let subject = words.first?.keyword ?? ""
        let isAbout = subject == "absent" || subject == "exists"
        try arguments.expect(isAbout ? 2...2 : isList ? 3...Int.max : 4...4)
        guard subjects.contains(subject) else {
            throw UsageError("if: '\(words[0])' cannot be compared", hint: "expected one of: \(subjects.joined(separator: ", "))")
        }
        guard !isList || subject == "value" else { throw UsageError("if: only a value can be a list") }
        let isPrefix = arguments.flags.contains("--prefix")
        let keys: KeyRange = isPrefix ? .prefix(words[1]) : .key(try Grammar.key(words[1]))
        if isAbout { return Condition(keys, subject == "absent" ? .equal : .greater, .created(0)) }
        guard let relation = relations.first(where: { Bytes(utf8: $0.sign) == words[2] })?.relation else {
            throw UsageError(
                "if: '\(words[2])' is not a comparison operator", hint: "expected one of: \(relations.map(\.sign).joined(separator: " "))")
        }
        if isList {
            guard relation == .equal || relation == .notEqual else { throw UsageError("if: lists support only = and !=") }
            return Condition(keys, relation, .value(.list(ItemList(try Grammar.items(words.dropFirst(3))))))
        }
        guard subject != "value" else { return Condition(keys, relation, .value(.data(words[3]))) }
        guard let number = UInt64(words[3].utf8String ?? "") else {
            throw UsageError("if: \(subject) must be an integer, not '\(words[3])'")
        }
        switch subject {
        case "revision": return Condition(keys, relation, .modified(number))
        case "created": return Condition(keys, relation, .created(number))
        default: return Condition(keys, relation, .version(number))
        }
    }

    /// As one would type it; a span that is no prefix, and a lease, cannot be typed.
    static func typed(_ condition: Condition) -> String {
        var flags = ""
        var keys: [Bytes]
        switch condition.keys {
        case .key(let key): keys = [key]
        case .span(let from, _) where condition.keys == .prefix(from): (flags, keys) = (" --prefix", [from])
        case .span(let from, let before): keys = [from, "…", before ?? ""]
        }
        let sign = relations.first { $0.relation == condition.relation }?.sign ?? ""
        let (subject, target): (String, [Bytes])
        switch condition.target {
        case .value(.data(let data)): (subject, target) = ("value", [data])
        case .value(.list(let items)):
            flags += " --list"
            (subject, target) = ("value", Array(items.prefix(LogPrinter.commandLength)))
        case .version(let number): (subject, target) = ("version", [Bytes(utf8: "\(number)")])
        case .created(let number): (subject, target) = ("created", [Bytes(utf8: "\(number)")])
        case .modified(let number): (subject, target) = ("revision", [Bytes(utf8: "\(number)")])
        case .lease(let number): (subject, target) = ("lease", [Bytes(utf8: "\(number)")])
        }
        let words = [subject] + keys.map(LogPrinter.word) + [sign] + target.map(LogPrinter.word)
        return "if\(flags)\(LogPrinter.dashes(keys + target)) " + words.joined(separator: " ")
    }
}
