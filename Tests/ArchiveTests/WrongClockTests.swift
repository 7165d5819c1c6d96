import Base
import Testing

@testable import Archive

@Suite("Wall clocks that jump")
struct WrongClockTests {
    static let start: UInt64 = 1_800_000_000_000
    static let hour: Int64 = 3_600_000
    static let errors: [Int64] = [2 * hour, -2 * hour, 8_760 * hour, -8_760 * hour]

    /// So many seconds after the start, by a clock with that error.
    func wall(_ second: UInt64, _ error: Int64 = 0) -> UInt64 { (Self.start + 1_000 * second).shifted(by: error) }

    func moment(_ second: UInt64, _ error: Int64 = 0) -> Archiver.Moment {
        .init(now: .zero + .seconds(second), wallMs: wall(second, error))
    }

    func object(_ kind: ArchiveObject.Kind, _ index: Index, term: Term = 1, logged: UInt64, at wallMs: UInt64) -> ArchiveObject {
        let end = ArchivePoint(index: index, term: term, logMs: wall(logged), wallMs: wallMs, revision: index.rawValue)
        return ArchiveObject(kind, of: Timeline(cluster: 1, keyID: nil, generation: 1), after: 0, end: end)
    }

    /// One write in each second from the first, by a clock with these errors.
    func times(_ errors: [Int64]) -> AppliedTimes {
        var times = AppliedTimes()
        for (second, error) in zip(UInt64(1)..., errors) {
            let steadyMs = times.readClock(at: moment(second, error))
            times.note(applied: Index(second), revision: second, wallMs: steadyMs)
        }
        return times
    }

    @Test("A member names revisions from before and after a mistake, and none for the times that its clock skipped", arguments: errors)
    func excursion(error: Int64) {
        let times = times([0, 0, 0, error, error, error, 0, 0, 0])
        #expect([2, 5, 8].map { times.revision(at: wall($0), asked: moment(9)) } == [2, nil, 8])
        #expect(times.revision(at: wall(5, -abs(error)), asked: moment(9)) == nil)
        #expect(times.stamps(after: 2, through: 4, now: .zero).map(\.wallMs) == [wall(3), wall(4, error)])
    }

    @Test("A clock that is wrong from the start names no true time until it is corrected", arguments: errors)
    func wrongFromStart(error: Int64) {
        #expect(times([error, error, error]).revision(at: wall(2), asked: moment(3, error)) == nil)
        #expect([2, 5].map { times([error, error, error, 0, 0, 0]).revision(at: wall($0), asked: moment(6)) } == [nil, 5])
    }

    @Test("A time that the clock has shown twice names no revision")
    func repeatedTime() {
        let times = times([0, 0, 0, 0, 0, 0] + repeatElement(-3_000, count: 6))
        #expect([2, 5, 8].map { times.revision(at: wall($0), asked: moment(12, -3_000)) } == [2, nil, 11])
    }

    @Test("A clock that keeps jumping costs the oldest times, and no memory")
    func flapping() {
        let times = times((0..<200).map { $0 * Self.hour })
        #expect(times.clock.steps.count == SteadyClock.mostSteps)
        #expect([100, 199].map { times.commitMs(of: $0) } == [nil, wall(199, 198 * Self.hour)])
    }

    @Test("Names alone show a wrong clock across a restart, also one that is wrong by seconds", arguments: errors + [30_000, -30_000])
    func restart(error: Int64) {
        let objects = [0, 0, error, error, 0, 0].enumerated().map { place, error in
            let second = UInt64(10 * place)
            return object(.segment, Index(second + 1), term: Term(UInt64(place / 2 + 1)), logged: second, at: wall(second, error))
        }
        #expect(ClockPeriod.all(of: WallReading.all(of: objects, idleMarks: [], steps: [])).map(\.first.index) == [1, 21, 41])
    }

    @Test("A clock that is set back before its leader has stored a segment may have shown the repeated times too")
    func stepBeforeFirstSegment() {
        let objects = [
            object(.base, 1, logged: 0, at: wall(0, -Self.hour)), object(.segment, 30, term: 2, logged: 30, at: wall(30, -10_000)),
        ]
        let step = ClockStep(index: 20, term: 2, number: 1, revision: 20, sinceMs: wall(20), fromMs: wall(20), toMs: wall(10))
        let periods = ClockPeriod.all(of: WallReading.all(of: objects, idleMarks: [], steps: [step]))
        #expect(periods.map { $0.mayBegin(by: wall(15)) } == [false, true, false])
        #expect(periods.map { $0.times.contains(wall(15)) } == [false, false, true])
    }

    func oldestNeeded(_ objects: [ArchiveObject], _ steps: [ClockStep] = [], logged: UInt64, now: UInt64, old: Index = 0) -> Index? {
        func all(_ kind: ArchiveObject.Kind) -> [ArchiveObject] { objects.filter { $0.kind == kind } }
        return Retention(periodMs: 100_000, nowMs: now, lastIndex: 9, logMs: wall(logged), oldThrough: old)
            .oldestNeeded(of: all(.base), segments: all(.segment), idleMarks: all(.idleMark), steps: steps)?.end.index
    }

    @Test("A base expires by the log's time or the monotonic clock, whatever its date", arguments: errors + [0])
    func witnesses(error: Int64) {
        let bases = [object(.base, 1, logged: 0, at: wall(0)), object(.base, 2, term: 2, logged: 50, at: wall(50))]
        #expect(oldestNeeded(bases, logged: 99, now: wall(200, error)) == nil)
        #expect(oldestNeeded(bases, logged: 149, now: wall(200, error)) == 1)
        #expect(oldestNeeded(bases, logged: 50, now: wall(200, error), old: 2) == 2)
        #expect(oldestNeeded(bases, logged: 200, now: wall(99), old: 2) == nil)
    }

    @Test("Idle time counts across restarts, also after the marks were thinned, and a step of the clock does not")
    func idleTime() {
        let base = object(.base, 1, logged: 0, at: wall(0))
        let marks = (UInt64(2)...4).flatMap { term in
            [0, 20, 40].map { object(.idleMark, Index(term), term: Term(term), logged: 0, at: wall(50 * term + $0)) }
        }
        let obsolete = Retention.obsolete(marks, steps: [], before: 0)
        #expect(obsolete.count == 3)
        #expect(oldestNeeded([base] + marks.filter { !obsolete.contains($0) }, logged: 0, now: wall(300)) == 1)
        #expect(oldestNeeded([base] + marks.prefix(6), logged: 0, now: wall(300)) == nil)
        let segment = object(.segment, 2, term: 2, logged: 0, at: wall(70))
        #expect(oldestNeeded([base, segment] + marks.prefix(6), logged: 0, now: wall(300)) == 1)

        let step = ClockStep(index: 1, term: 1, number: 1, revision: 1, sinceMs: wall(0), fromMs: wall(5), toMs: wall(5, Self.hour))
        let ahead = object(.idleMark, 1, logged: 0, at: wall(30, Self.hour))
        #expect(oldestNeeded([base, ahead], [step], logged: 0, now: wall(30, Self.hour)) == nil)
    }
}
