import Foundation
import Testing

/// The code that may decide by words: the end of a file's path, and a part of the line. An empty part excuses the whole file.
private let exceptions: [(file: String, part: String)] = [
    // etcd's errors, and the format of its probes.
    ("Tools/Client/EtcdErrors.swift", ""),
    ("Tools/Client/Client+Probes.swift", "ALARM NOSPACE"),
    // The name of a command.
    ("Help/CommandReference+Lab.swift", #""lab report""#),
]

/// Law 16: code that searches or compares a text for people, or looks for a phrase in any string.
private func ownTextFindings(in file: SourceFile) throws -> [Finding] {
    guard !file.isTest else { return [] }
    let text = #"\b(title|advice|obstacle|remedy|explanation|summary|words|sentence)\??"#
    let search = #"(contains|hasPrefix|hasSuffix|starts|(first)?[rR]anges?|includes|(starts|ends)With|indexOf)"#
    let phrase = #"["'`][^"'`(]*[A-Za-z]{2} [A-Za-z]{2}"#
    let pattern = try NSRegularExpression(
        pattern: [
            #"\b(title|advice|obstacle|remedy|explanation|sentence|cause)\??\.(\#(search)|split|match|replace)\("#,
            #"\#(text) [!=]==? ["'`]\w"#, #"\btitle [!=]==? [\w.]+\b(?<!nil)(?<!level)"#, #"\[(\w+\.)?title\]"#,
            #"\.(test|exec)\([\w.]*\#(text)\)"#,
            #"\.\#(search)\((\w+: )?\#(phrase)"#, #"[!=]==? \#(phrase)"#,
        ].joined(separator: "|"))
    return file.textLines.enumerated().compactMap { number, part in
        let line = String(part)
        guard !line.drop(while: \.isWhitespace).hasPrefix("//") else { return nil }
        guard pattern.firstMatch(in: line, range: NSRange(line.startIndex..., in: line)) != nil else { return nil }
        guard !exceptions.contains(where: { file.path.hasSuffix($0.file) && ($0.part.isEmpty || line.contains($0.part)) }) else {
            return nil
        }
        return Finding(file: file.path, line: number + 1, message: "decide by a field, not by a text for people")
    }
}

extension HouseTests {
    @Test("No code decides by the wording of a verdict, a remedy or an event")
    func ownText() throws {
        let findings = try (files + Tree.pageScripts()).flatMap(ownTextFindings)
        #expect(findings.map(\.description) == [])
    }

    @Test(
        "The rule about our own text finds each way of reading it",
        arguments: [
            #"$0.cause.contains(" answers at ")"#, #"line.firstRange(of: ". Start them")"#, #"advice.hasPrefix("Reads")"#,
            #"verdict.title == "Stalled""#, "health.title != HealthCheck.electing", "sentence.hasSuffix(ending)", "advice.split(/ /)",
            "title === 'Degraded'", "TONES[title]", "CONNECTION.test(record.words)", #"said == "became leader""#,
        ])
    func ownTextFixtures(code: String) throws {
        #expect(try ownTextFindings(in: SourceFile(path: "Sources/Server/A.swift", text: code)).count == 1)
    }
}
