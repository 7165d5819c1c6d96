import Base
import Logging
import Testing

@testable import Server

@Suite struct LogTests {
    private func passing(_ lines: [LogLine], _ repeats: inout LogRepeats, at seconds: UInt64 = 0) -> Int {
        lines.count { repeats.admits($0, from: "here", at: .zero + .seconds(seconds)) }
    }

    private func counts(_ name: String, _ repeats: inout LogRepeats, at seconds: UInt64) -> [String?] {
        repeats.summaries(at: .zero + .seconds(seconds)).map { $0.fields[name] }
    }

    @Test("A warning is said once, counted at growing intervals, and is news again after a quiet one")
    func repetitions() {
        var repeats = LogRepeats()
        let lines = (1...5).map { LogLine(level: .warning, message: "dropped", fields: ["peer": "10.0.0.1:\($0)"]) }
        #expect(passing(lines, &repeats) == 1)
        #expect(counts("repeated", &repeats, at: 10) == ["4"])
        #expect(passing(lines, &repeats, at: 11) == 0)
        #expect(counts("repeated", &repeats, at: 29) == [])
        #expect(counts("repeated", &repeats, at: 30) == ["5"])
        #expect(counts("repeated", &repeats, at: 70) == [])
        #expect(passing(lines, &repeats, at: 71) == 1)
    }

    @Test("A flood of different warnings is cut short and counted, and events never are")
    func flood() {
        var repeats = LogRepeats()
        #expect(passing((1...100).map { LogLine(level: .warning, message: "\($0)") }, &repeats) == 10)
        #expect(passing((1...100).map { _ in LogLine(level: .notice, message: "became leader") }, &repeats) == 100)
        #expect(counts("similar", &repeats, at: 1) == ["90"])
    }

    @Test("Neither a message nor a field can forge a line, and JSON has numbers as numbers")
    func styles() {
        let line = LogLine(time: "T", level: .info, message: "a\nb", fields: ["term": "7", "id": "1234567890123456", "at": "x y"])
        #expect(line.text(in: .text, of: "n1") == #"T info n1: "a\nb" at="x y" id=1234567890123456 term=7"# + "\n")
        let json = #"{"time":"T","level":"info","member":"n1","message":"a\nb","at":"x y","id":"1234567890123456","term":7}"#
        #expect(line.text(in: .json, of: "n1") == json + "\n")
    }

    @Test("The zap layouts keep a message on one line, and never say fatal")
    func zapStyles() {
        let line = LogLine(time: "T", level: .critical, message: "a\nb", fields: ["term": "7"], caller: "F:1")
        #expect(line.text(in: .zap, of: "n1") == #"{"level":"error","ts":"T","caller":"F:1","msg":"a\nb","term":7}"# + "\n")
        #expect(line.text(in: .zapConsole, of: "n1") == #"T\#terror\#tF:1\#t"a\nb"\#t{"term":7}\#n"#)
    }

    @Test("Only whole flags are renamed")
    func flagNames() {
        let names = FlagNames(["cert": "cert-file"])
        #expect(names.applied(to: "--cert, (--cert)  --cert-x /a--cert --") == "--cert-file, (--cert-file)  --cert-x /a--cert --")
    }
}
