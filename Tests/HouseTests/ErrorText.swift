import Foundation
import Testing

/// The files that may read a message: those of etcd, and log lines in which flags are renamed.
private let readers = ["Tools/Client/EtcdErrors.swift", "Server/Telemetry/FlagNames.swift"]

/// Code that searches or compares the text of an error. Comparing a whole `Failure` or `Status` compares its text too.
/// `failures`: the names of the static failures.
private func errorTextFindings(in file: SourceFile, failures: [String]) throws -> [Finding] {
    guard !file.isTest, !readers.contains(where: file.path.hasSuffix) else { return [] }
    let text = #"(\b(message|reason)|\b(error|failure|status)\.(description|brief)|\((error|failure|status)\) *")\??"#
    let failure = #"\.(\#(failures.joined(separator: "|")))\b(?!\()"#
    let patterns = [
        #"\#(text)\.(contains|hasPrefix|hasSuffix|starts|split|(first)?[rR]ange|includes|\w+With|\w*[mM]atch(es)?|indexOf)\b"#,
        #"\bmessage [!=]==? (?!nil)|[!=]==? [\w.$]*\.message\b|switch [\w.$]*\.message \{|\.test\([\w.]*message\)"#,
        #"([!=]=|case) (Status\(|EtcdStatus\.|Failure[.(])|[!=]= AuthRefusal\.\w+\.failure|\.failure == failure"#,
        #"(\bfailure [!=]= |case \.fail(ed|ure)\()\#(failure)|failure: Failure\).*\n *switch failure \{"#,
    ]
    let code = file.path.hasSuffix(".js") ? file.text : file.code
    let matches = try NSRegularExpression(pattern: patterns.joined(separator: "|"))
        .matches(in: code, range: NSRange(code.startIndex..., in: code))
    return matches.map { match in
        let line = 1 + code.utf16.prefix(match.range.location).count { $0 == 10 }
        return Finding(file: file.path, line: line, message: "decide by an error's code or `ErrorReason`, not by its text")
    }
}

extension HouseTests {
    @Test("Only the client of etcd reads the text of an error")
    func errorText() throws {
        let declaration = try NSRegularExpression(pattern: #"(?<=static let )\w+(?= = (Failure|inDoubt)\()"#)
        let failures = files.filter { !$0.isTest }.map(\.code).flatMap { code in
            declaration.matches(in: code, range: NSRange(code.startIndex..., in: code)).map {
                NSString(string: code).substring(with: $0.range)
            }
        }
        try #require(failures.contains("noLeader"))
        let findings = try (files + Tree.pageScripts()).flatMap { try errorTextFindings(in: $0, failures: failures) }
        #expect(findings.map(\.description) == [])
    }

    @Test(
        "The rule about error text finds each way of reading it",
        arguments: [
            #"message.contains("; retry later")"#, #"error.description.hasPrefix("--")"#, #""\(error)".hasSuffix("full")"#,
            "status.message == other", "other == status.message", "switch status.message {", "status == Status(Failure.notLeader)",
            "failure == .noLeader", "case .failed(.noLeader):", "init(_ failure: Failure) {\n    switch failure {",
            "error.message.includes(phrase)", "FULL.test(error.message)",
        ])
    func errorTextFixtures(code: String) throws {
        #expect(try errorTextFindings(in: SourceFile(path: "Sources/Server/A.swift", text: code), failures: ["noLeader"]).count == 1)
    }
}
