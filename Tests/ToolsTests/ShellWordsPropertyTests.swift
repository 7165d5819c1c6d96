import Base
import TestSupport
import Testing

@testable import Console

@Suite("Words of random lines")
struct ShellWordsPropertyTests {
    /// Only the syntax that a shell shares: nothing that it expands, and no unquoted bracket, which starts JSON here.
    private func word(_ random: inout SplitMix64) -> String {
        func some(of choices: [String]) -> String {
            (0...random.next(below: 3)).map { _ in choices[Int(random.next(below: UInt64(choices.count)))] }.joined()
        }
        let pieces: [(quote: (String, String), choices: [String])] = [
            (("", ""), ["a", "7", "é", "-", "/", "=", "a#", #"\ "#, #"\;"#, #"\'"#, #"\""#, #"\\"#, #"\#"#, #"\$"#, "a\\\n"]),
            (("'", "'"), ["", "a", " ", "\"", "\\", "$", "#", ";", "\n", "漢", "`", "{"]),
            (("\"", "\""), ["", "a", " ", "'", #"\""#, #"\\"#, #"\$"#, #"\`"#, #"\n"#, "\\\n", "\n", ";", "#", "\t"]),
            (("$'", "'"), ["z", " ", #"\n"#, #"\t"#, #"\e"#, #"\\"#, #"\'"#, #"\""#, #"\x41"#, #"\101"#, #"\u0041"#, #"\q"#]),
        ]
        return (0...random.next(below: 3)).map { _ in
            let piece = pieces[Int(random.next(below: 4))]
            return piece.quote.0 + some(of: piece.choices) + piece.quote.1
        }.joined()
    }

    @Test("bash finds the same words and statements")
    func agreesWithBash() async throws {
        var random = SplitMix64(seed: 1)
        var script = ""
        for _ in 0..<500 {
            script += "say"
            for _ in 0...random.next(below: 4) { script += [" ", "\t", "  "][Int(random.next(below: 3))] + word(&random) }
            script += [";", "\n", " ; ", " # it's a comment\n"][Int(random.next(below: 4))]
        }
        let said = try await TestProcess.run(["/bin/bash", "-c", #"say() { printf '%s\1' "$@"; printf '\2'; }; "# + script])
        let expected = said.text.utf8.split(separator: 2).map { $0.split(separator: 1, omittingEmptySubsequences: false).dropLast() }
        let found = try ShellWords.statements(in: script)
        try #require(said.status == 0 && expected.count == 500 && found.count == 500)
        for (ours, theirs) in zip(found, expected) { #expect(Array(ours.dropFirst()) == theirs.map { Bytes($0) }) }
    }

    @Test("Any bytes give words that survive quoting, or a failure")
    func anyBytes() throws {
        var random = SplitMix64(seed: 2)
        let syntax = Array("'\"\\$#;{}[],: \n\rxuU07a".utf8)
        var accepted = 0
        for _ in 0..<3_000 {
            let text = (0..<random.next(below: 14)).map { _ in
                random.next(below: 12) == 0
                    ? UInt8(truncatingIfNeeded: random.next()) : syntax[Int(random.next(below: UInt64(syntax.count)))]
            }
            #expect(ShellWords.unfinished(text).length <= text.count)
            guard let words = try? ShellWords.numberedStatements(in: text).statements.first else { continue }
            accepted += 1
            #expect(try ShellWords.statements(in: words.map { Quoting.word($0) }.joined(separator: " ")) == [words], "\(text)")
        }
        #expect(accepted > 500)
    }
}
