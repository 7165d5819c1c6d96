import Base
import Console
import EventLoop

/// Collects the measurements and findings of a run, and shows its progress on standard error.
@BenchActor
final class BenchLog {
    enum Kind: Int, CaseIterable {
        case leaseUpdate, podUpdate, podCreate, podDelete, conflict, get, event, leaseGrant, listPage, count, compact

        /// `lease_update`, or `lease update`.
        func name(separator: String) -> String { "\(self)".map { $0.isUppercase ? separator + $0.lowercased() : "\($0)" }.joined() }
    }

    struct Checks {
        var keys = 0
        var watchEvents = 0
        var lists = 0
        var counts = 0
        /// Writes that were repeated because their outcome was unknown.
        var resolvedWrites = 0
        var watchResumes = 0
        var relists = 0
        var skippedEvents = 0
    }

    private let write: (String) -> Void
    private(set) var kinds = Kind.allCases.map { _ in BenchStatistics.Kind() }
    /// Holds the watch delays and the errors.
    private(set) var statistics = BenchStatistics()
    private(set) var requests = 0
    private(set) var notes: [String] = []
    private(set) var mismatches = 0
    private(set) var examples: [String] = []
    var checks = Checks()
    var bytesPut = 0
    var loadStart = Instant.never

    private static let maxExamples = 20

    init(write: @escaping (String) -> Void) { self.write = write }

    func record(_ kind: Kind, since start: Instant) {
        let now = Loop.now
        kinds[kind.rawValue].record(now - start, second: second(of: now))
        requests += 1
    }

    func recordWatchEvent(sentAt: Instant) {
        let now = Loop.now
        statistics.events.record(now - sentAt, second: second(of: now))
        checks.watchEvents += 1
    }

    func record(error: String) { statistics.record(error: error) }

    func mismatch(_ key: Bytes, _ problem: String) {
        mismatches += 1
        guard examples.count < Self.maxExamples else { return }
        examples.append("\(key): \(problem)")
        write("mismatch: \(key): \(problem)\n")
    }

    func note(_ text: String) {
        notes.append(text)
        write("note: \(text)\n")
    }

    /// Runs `body`, and shows `progress` every second on a terminal, or else every five.
    func phase(_ name: String, progress: @escaping @BenchActor () -> String, _ body: @BenchActor () async throws -> Void) async throws {
        write("phase: \(name)\n")
        var failed = statistics.failed
        let timer = Timer(BenchActor.loop) { [self] in
            let line = progress() + (statistics.failed > failed ? ", retrying" : "")
            failed = statistics.failed
            if StatusLine.isVisible { StatusLine.show(line) } else { write("progress: \(line)\n") }
        }
        defer { timer.close() }
        let period = Interval.seconds(StatusLine.isVisible ? 1 : 5)
        timer.start(after: period, repeating: period)
        try await body()
    }

    private func second(of now: Instant) -> Int { Int((now - loadStart).nanoseconds / 1_000_000_000) }
}
