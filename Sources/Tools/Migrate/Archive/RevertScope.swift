import Base
import Console
import Keyspace

/// The keys that a revert covers.
struct RevertScope: Sendable, CustomStringConvertible {
    /// As they were given. Empty for a namespace, and one empty prefix for `--all`.
    let words: [String]
    let isExact: Bool
    /// Disjoint, and in key order.
    private let named: [KeyRange]
    let kubernetes: KubernetesRevert

    init(_ words: [String], isExact: Bool, _ kubernetes: KubernetesRevert) throws(UsageError) {
        if let name = kubernetes.namespace {
            guard words.isEmpty, !isExact else { throw UsageError("--kubernetes-namespace takes no prefixes and no --exact") }
            guard (1...63).contains(name.count), name.allSatisfy({ $0.isASCII && ($0.isLowercase || $0.isNumber || $0 == "-") }) else {
                throw UsageError("'\(name)' is not a namespace's name: use lower-case letters, digits and hyphens")
            }
        } else if words.isEmpty {
            throw UsageError("give a prefix to revert, --all, or --kubernetes-namespace NAME", hint: "try: swiftwater revert --help")
        }
        // `--to 10 minutes ago` would be revision 10 and two more prefixes.
        guard words.count == 1 || !words.contains(where: { $0.lowercased() == "ago" }) else {
            throw UsageError("'ago' is among the prefixes", hint: "put the time in quotes: --to '10 minutes ago'")
        }
        (self.words, self.isExact, self.kubernetes) = (words, isExact, kubernetes)
        named = words.map { Bytes(utf8: $0) }.sorted().reduce(into: []) { ranges, key in
            if ranges.last?.contains(key) != true { ranges.append(isExact ? .key(key) : .prefix(key)) }
        }
    }

    /// Disjoint, and in key order. `then` and `now` find the first key of a range.
    func ranges(then: (KeyRange) throws(ToolError) -> Bytes?, now: (KeyRange) throws(ToolError) -> Bytes?) throws(ToolError) -> [KeyRange] {
        guard let name = kubernetes.namespace, let key = kubernetes.namespaceKey else { return named }
        let resources = try kubernetes.layout.resources(first: then) + kubernetes.layout.resources(first: now)
        let prefixes = resources.map { kubernetes.layout.key("\($0)\(name)/") }
        return Set(prefixes + [key]).sorted().map { $0 == key ? .key(key) : .prefix($0) }
    }

    var description: String {
        if let name = kubernetes.namespace { return "namespace \(name)" }
        return words == [""] ? "the whole store" : words.map { Quoting.word(Bytes(utf8: $0)) }.joined(separator: ", ")
    }

    /// The end of a command line.
    var arguments: [String] {
        guard words != [""] else { return ["--all"] }
        return (isExact ? ["--exact"] : []) + (words.contains { $0.hasPrefix("-") } ? ["--"] : []) + words
    }
}
