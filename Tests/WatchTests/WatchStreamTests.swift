import Admission
import Base
import Keyspace
import Testing
@testable import Watch

@Suite struct WatchStreamTests {
    private var stream = WatchStream()

    private mutating func hear(_ news: WatchNews, for feed: inout WatchFeed) {
        _ = stream.hear(news, for: &feed, now: .zero, hasRoom: true, isWritable: true, lagsByDisk: false)
    }

    /// A watch from revision 5 that has read the history through 7, and found nothing to send.
    private mutating func quietWatch(_ id: UInt64) -> WatchFeed {
        var feed = WatchFeed(WatchRequest(.key("a")), by: .anonymous, client: .member)
        (feed.id, feed.start) = (WatchID(id), 5)
        _ = stream.begin(&feed, present: 7, now: .zero)
        hear(WatchNews(progress: 7, of: feed.id), for: &feed)
        return feed
    }

    @Test("The last progress of a watch is never behind a common report that spoke for it")
    mutating func lastProgressAfterCommonReport() {
        var first = quietWatch(1)
        let second = quietWatch(2)
        #expect(stream.lastProgress(of: second, known: nil) == 7)
        _ = stream.askProgress(of: [first, second], present: 9)
        hear(WatchNews(watchers: [first.id], revision: 9, isCommon: true), for: &first)
        let later = quietWatch(3)
        #expect([first, second, later].map { stream.lastProgress(of: $0, known: nil) } == [nil, nil, 7])
        #expect(stream.lastProgress(of: second, known: 10) == 10)
    }
}
