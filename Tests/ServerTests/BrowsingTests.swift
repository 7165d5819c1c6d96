import Base
import Keyspace
import Server
import Testing

@OnLoop @Suite struct BrowsingTests {
    @Test("Pages of any size give each folder and key once", arguments: [1, 2, 100])
    func folders(limit: Int) async throws {
        let rig = try await Rig()
        for key: Bytes in ["o", "p/", "p//x", "p/a", "p/a/", "p/a/1", "p/a/b/2", "p/a0", "q"] { rig.set(key) }
        var pages: [UsagePage] = []
        while pages.last?.hasMore != false, pages.count < 10 {
            let (count, after) = (pages.count, pages.last?.children.last?.name ?? "")
            rig.store.usage(rig.call(), UsageQuery(prefix: "p/", after: after, limit: limit)) { pages.append($0) }
            try await rig.run { pages.count > count }
        }
        let children = pages.flatMap(\.children)
        #expect(children.map(\.name) == ["p/", "p//", "p/a", "p/a/", "p/a0"])
        #expect(children.map(\.isFolder) == [false, true, false, true, false])
        #expect(children.map(\.keys) == [1, 1, 1, 3, 1] && children.map(\.bytes) == [3, 5, 4, 19, 5])
        #expect(pages[0].total?.keys == 7 && pages[0].total?.bytes == 36)
    }

    @Test("A search finds its text anywhere in a name, and counts beyond the page")
    func search() async throws {
        let rig = try await Rig()
        for key: Bytes in ["a/web", "a/x/we", "b/wweb/1", "w", "web"] { rig.set(key) }
        var page: UsagePage?
        rig.store.search(rig.call(), UsageQuery(prefix: "", limit: 2), for: "web") { page = $0 }
        try await rig.run { page != nil }
        #expect(page?.children.map(\.name) == ["a/web", "b/wweb/1"] && page?.hasMore == true && page?.total?.keys == 3)
    }
}
