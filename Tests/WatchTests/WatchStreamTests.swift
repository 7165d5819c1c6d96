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
}
