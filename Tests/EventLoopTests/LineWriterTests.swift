import Base
import EventLoop
import Glibc
import Testing

@Suite("Lines on their way to a reader", .timeLimit(.minutes(1)))
struct LineWriterTests {
    /// A pipe that holds one page, and a writer at its end.
    private struct Pipe {
        let reader: Int32
        let writer: Int32
        let lines: LineWriter

        init(capacity: Int = 1000) throws {
            var ends: [Int32] = [0, 0]
            try #require(pipe(&ends) == 0)
            (reader, writer) = (ends[0], ends[1])
            // F_SETPIPE_SZ, which Swift's Glibc does not show.
            try #require(fcntl(writer, 1031, 4096) == 4096)
            lines = LineWriter(to: .descriptor(writer), capacity: capacity) { "\($0) dropped\n" }
        }

        /// What comes until a line ends with `end`.
        func read(until end: String) -> String {
            var text = ""
            var buffer = [UInt8](repeating: 0, count: 4096)
            while !text.hasSuffix(end + "\n") {
                let count = Glibc.read(reader, &buffer, buffer.count)
                guard count > 0 else { break }
                text += String(decoding: buffer[..<count], as: UTF8.self)
            }
            return text
        }

        func close() {
            Glibc.close(reader)
            Glibc.close(writer)
        }
    }

    @Test("arrive in order, and are there once flushed")
    func order() throws {
        let pipe = try Pipe()
        defer { pipe.close() }
        for number in 0..<20 { pipe.lines.write("line \(number)\n") }
        pipe.lines.flush(within: .seconds(60))
        #expect(pipe.read(until: "line 19") == (0..<20).map { "line \($0)\n" }.joined())
    }

    @Test("wait for nobody: what a stalled reader has no room for is dropped, and counted where it is missing")
    func stalledReader() throws {
        let pipe = try Pipe()
        defer { pipe.close() }
        let count = 2000
        for number in 0..<count { pipe.lines.write("line \(number)\n") }
        pipe.lines.flush(within: .milliseconds(10))
        var (next, dropped) = (0, 0)
        while next < count {
            for line in pipe.read(until: "").split(separator: "\n") {
                if let missing = Int(line.prefix { $0 != " " }) {
                    dropped += missing
                    next += missing
                } else {
                    #expect(line == "line \(next)")
                    next += 1
                }
            }
        }
        #expect(next == count)
        #expect(dropped > 0)
        pipe.lines.write("again\n")
        #expect(pipe.read(until: "again") == "again\n")
    }

    @Test("that nobody will ever read hold nothing up")
    func noReader() throws {
        ignoreSignals()
        let pipe = try Pipe()
        Glibc.close(pipe.reader)
        defer { Glibc.close(pipe.writer) }
        for _ in 0..<100 { pipe.lines.write("line\n") }
        pipe.lines.flush(within: .seconds(600))
    }

    private func ignoreSignals() { signal(SIGPIPE, SIG_IGN) }
}
