import Admission
import Base
import Keyspace
import Testing
@testable import Watch

@Suite struct WatchStreamTests {
    private var stream = WatchStream()

    private mutating func hear(_ news: WatchNews, for feed: inout WatchFeed) {
        _ = stream.hear(news, for: &feed, hasRoom: true, isWritable: true)
    }

    /// A watch from revision 5 that has read the history through 7, and found nothing to send.
    private mutating func quietWatch(_ id: UInt64, start: UInt64 = 5) -> WatchFeed {
        var feed = WatchFeed(start: start, takesAllProgress: false)
        feed.id = WatchID(id)
        _ = stream.begin(&feed, WatchRequest(.key("a")), present: 7, WatchOptions())
        hear(WatchNews(progress: 7, of: feed.id), for: &feed)
        return feed
    }

    @Test("The last progress of a watch is never behind a common report that spoke for it")
    mutating func lastProgressAfterCommonReport() {
        var first = quietWatch(1)
        let second = quietWatch(2)
        #expect(stream.lastProgress(of: second, known: nil) == 7)
        _ = stream.askProgress(through: second.id, present: 9)
        hear(WatchNews(watchers: [first.id], revision: 9, isCommon: true), for: &first)
        let later = quietWatch(3)
        #expect([first, second, later].map { stream.lastProgress(of: $0, known: nil) } == [nil, nil, 7])
        #expect(stream.lastProgress(of: second, known: 10) == 10)
    }

    @Test("Progress is not asked for while a watch of the stream has yet to start")
    mutating func earlyStart() {
        let (near, far) = (quietWatch(1, start: 9), quietWatch(2, start: 99))
        var asked = [stream.askProgress(through: near.id, present: 9)]
        stream.cancel(far)
        asked += [stream.askProgress(through: near.id, present: 8), stream.askProgress(through: near.id, present: 9)]
        #expect(asked.map { $0 != nil } == [false, false, true])
    }

    private mutating func passesAnswer(for feed: inout WatchFeed) -> Bool {
        let answer = WatchNews(watchers: [feed.id], revision: 7, isCommon: true)
        guard case .commonProgress = stream.hear(answer, for: &feed, hasRoom: true, isWritable: true) else { return false }
        return true
    }

    @Test("A watch that begins while the revision is read silences no request", arguments: [0, 2, 7, 8] as [UInt64])
    mutating func watchDuringRead(start: UInt64) {
        var first = quietWatch(1)
        stream.isReadingRevision = true
        #expect(!stream.mustAnswer(before: start, present: 7, earliest: 2))
        _ = quietWatch(2, start: start)
        let question = stream.askProgress(through: first.id, present: 6)
        let isAnswered = passesAnswer(for: &first)
        #expect(question != nil && isAnswered)
    }

    enum Change: CaseIterable { case watchBegins, watchPauses, carrierLeaves }

    @Test("The store is asked again when the watches change, and its earlier answer is dropped", arguments: Change.allCases)
    mutating func repeatedQuestion(change: Change) {
        var first = quietWatch(1)
        var second = quietWatch(2)
        _ = stream.askProgress(through: second.id, present: 7)
        #expect(!stream.mustRepeatQuestion)
        switch change {
        case .watchBegins: _ = quietWatch(3, start: 8)
        case .carrierLeaves: stream.cancel(second)
        case .watchPauses:
            let news = WatchNews(watchers: [second.id], revision: 7, changes: [KeyChange(key: "a", revision: 7, now: nil)])
            _ = stream.hear(news, for: &second, hasRoom: false, isWritable: false)
        }
        let passesEarlier = passesAnswer(for: &first)
        #expect(!passesEarlier && stream.mustRepeatQuestion)
        let question = stream.repeatQuestion(through: first.id)
        _ = stream.resume()
        let passesLater = passesAnswer(for: &first)
        #expect(question != nil && passesLater)
        _ = quietWatch(4)
        #expect(!stream.mustRepeatQuestion)
    }

    @Test("A request is answered before a watch from the future or a compacted revision, and not after one from the future")
    mutating func answerFirst() {
        let first = quietWatch(1)
        let starts: [UInt64] = [0, 3, 4, 8, 9]
        #expect(!starts.contains { stream.mustAnswer(before: $0, present: 7, earliest: 4) })
        _ = stream.askProgress(through: first.id, present: 7)
        #expect(starts.filter { stream.mustAnswer(before: $0, present: 7, earliest: 4) } == [3, 9])
        _ = quietWatch(2, start: 9)
        let question = stream.repeatQuestion(through: first.id)
        #expect(question == nil && !stream.mustRepeatQuestion)
    }
}
