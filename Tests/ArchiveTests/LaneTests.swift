import Base
import Testing

@testable import Archive

@Suite("A base that is stored while the log lane is busy")
struct LaneTests {
    private let timeline = Timeline(cluster: 1, keyID: nil, generation: 1)
    private let moment = Archiver.Moment(now: .zero, wallMs: 1_000)

    private func point(_ index: Index) -> ArchivePoint { ArchivePoint(index: index, term: 1, logMs: 1, wallMs: 1, revision: 1) }

    private func entry(_ index: Index) -> Entry { Entry(term: 1, index: index, kind: .noOperation, timeMs: 1, data: Bytes()) }

    /// The archive ended at entry 10 when the log was cut. It now continues from a base at entry 20.
    private func archiver(during step: Archiver.Step) -> Archiver {
        var archiver = Archiver(cluster: 1, limits: ArchiveLimits())
        archiver.timeline = timeline
        archiver.duty = 1
        archiver.end = point(10)
        archiver.step = step
        archiver.needsBase = true
        let base = ArchiveObject(.base, of: timeline, after: 10, end: point(20))
        archiver.bases.step = .uploading(BaseLane.Draft(object: base, term: 1, isStart: true))
        archiver.finish(.base, with: .stored(base), at: moment)
        return archiver
    }

    @Test("The entries that were being read are dropped", arguments: [true, false])
    func duringRead(isFirstRead: Bool) {
        let batch = Archiver.Batch(after: 10, through: 12, revision: 1, entries: isFirstRead ? [] : [entry(11)])
        var archiver = archiver(during: .idle)
        var times = AppliedTimes()
        for index: Index in [11, 12, 20] { times.note(applied: index, revision: 1, wallMs: 100 * index.rawValue) }
        archiver.gather(isFirstRead ? [entry(11), entry(12)] : [entry(12)], into: batch, times, at: moment)
        #expect(archiver.orders.isEmpty && !archiver.needsBase && archiver.end == point(20))
    }

    @Test("A segment that was being uploaded does not move the end back")
    func duringUpload() {
        var archiver = archiver(during: .upload(isFull: false, lastStep: 0))
        archiver.finish(.log, with: .stored(ArchiveObject(.segment, of: timeline, after: 10, end: point(12))), at: moment)
        #expect(archiver.end == point(20))
    }
}
