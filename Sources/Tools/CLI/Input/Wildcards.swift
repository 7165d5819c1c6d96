import Base
import Console
import Glibc

/// Explains an empty result to a user who expected a pattern to match. `*` is a valid byte in a key, so the request itself is literal.
enum Wildcards {
    static let expandedByShell = "the shell may have expanded * to file names; keys takes a prefix, not a pattern. For all keys, run: keys"

    /// A line for standard error, or nothing.
    static func note(on typed: Bytes) -> String {
        guard let star = typed.array.firstIndex(where: { "*?".utf8.contains($0) }), typed.isValidUTF8 else { return "" }
        let command = star == 0 ? "For all keys, run: keys" : "To list by prefix, run: keys \(Quoting.word(typed[0..<star]).abridged)"
        return "nothing matches \(Quoting.word(typed).abridged): keys are matched by name or prefix, not by wildcard pattern. \(command)\n"
    }

    /// Whether these words are what a shell makes of `*` in the current directory.
    static func isExpansion(_ words: [Bytes]) -> Bool {
        guard !words.isEmpty, words.allSatisfy({ access($0.utf8String ?? "", F_OK) == 0 }) else { return false }
        var found = glob_t()
        defer { globfree(&found) }
        guard glob("*", 0, nil, &found) == 0 else { return false }
        return Set((0..<Int(found.gl_pathc)).map { Bytes(utf8: String(cString: found.gl_pathv[$0]!)) }) == Set(words)
    }
}
