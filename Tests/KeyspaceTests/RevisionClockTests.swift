import Testing

@testable import Keyspace

@Suite("Revisions after a restore")
struct RevisionClockTests {
    /// In January 2027.
    private let start: UInt64 = 1_800_000_000_000
    private let day: UInt64 = 86_400_000

    @Test("A store that is restored every day for ten years stays below 10^14, and ahead of 200,000 writes a second")
    func chain() {
        var revision: UInt64 = 5
        for now in stride(from: start, to: start + 3_650 * day, by: Int(day)) {
            let next = RevisionClock.revision(after: revision, at: now - day, nowMs: now)
            #expect(next > revision + 200 * day)
            revision = next
        }
        #expect(revision < RevisionClock.exactLimit)
    }

    @Test("A second restore of one backup is ahead of the first", arguments: [5, 50_000_000_000_000, 1_790_000_000_000_000] as [UInt64])
    func twice(revision: UInt64) {
        for taken in [0, start - 1, start - 3_000 * day] {
            let first = RevisionClock.revision(after: revision, at: taken, nowMs: start)
            #expect(first > revision)
            #expect(RevisionClock.revision(after: revision, at: taken, nowMs: start + 1_000) > first + 200_000)
        }
    }

    @Test("Restoring a newer backup after an older one does not go back")
    func newerBackup() {
        let first = RevisionClock.revision(after: 5, at: start - 100 * day, nowMs: start)
        #expect(RevisionClock.revision(after: 900, at: start - day, nowMs: start + 1_000) > first)
    }

    @Test("A clock that is behind the backup still jumps")
    func wrongClock() { #expect(RevisionClock.revision(after: 5, at: start, nowMs: 0) == 1_000_000_005) }
}
