import Base
import Testing

@testable import EtcdFiles

@Suite struct BoltTests {
    private func check(_ buckets: Buckets, pieceBytes: Int = 1 << 17) throws -> (size: Int, height: Int) {
        let file = boltBytes(buckets, pieceBytes: pieceBytes)
        let isSame = try BoltFile.holding(file).contents(of: Array(buckets.keys)) == buckets
        #expect(isSame)
        return (file.count, PageAudit(file).height)
    }

    @Test(arguments: 1...60) func randomBucketsAreReadBack(seed: Int) throws {
        var (draw, buckets) = (Draw(seed), Buckets())
        for _ in 0..<draw.below(5) {
            let (longestKey, longestValue) = (draw.one(of: [4, 40, 3000]), draw.one(of: [1, 100, 5000, 20_000]))
            var records: [Bytes: Bytes] = [:]
            for _ in 0..<draw.one(of: [0, 1, 2, 30, 300]) {
                records[draw.bytes(1 + draw.below(longestKey))] = draw.bytes(draw.below(longestValue))
            }
            buckets[draw.bytes(1 + draw.below(3000))] = records
        }
        _ = try check(buckets, pieceBytes: draw.one(of: [3001, 4096, 1 << 17]))
    }

    @Test func everyNumberOfLeavesMakesAValidTree() throws {
        var (draw, records, height) = (Draw(1), [Bytes: Bytes](), 0)
        for _ in 0..<60 {
            records[draw.bytes(1000)] = draw.bytes(3000)
            height = try check(["b": records]).height
        }
        #expect(height >= 4)
    }

    @Test(arguments: [4062, 4063, 4064, 8159, 8160, 15 << 20]) func aValueMayEndAnywhereInAPage(size: Int) throws {
        let value = [UInt8](repeating: 7, count: size).withUnsafeBytes { Bytes(copying: $0) }
        _ = try check(["b": ["a": value, "b": "after"]])
    }

    @Test(arguments: [1400, 2100, 4100]) func awkwardSizesWasteLittle(size: Int) throws {
        var (draw, records) = (Draw(size), [Bytes: Bytes]())
        for _ in 0..<500 { records[draw.bytes(17)] = draw.bytes(size) }
        let written = try check(["b": records]).size
        #expect(written < 600 * size)
    }

    @Test func eitherMetaPageSuffices() throws {
        for offset in [32, 4096 + 32] {
            var file = boltBytes(["b": ["k": "v"]]).array
            file[offset] ^= 1
            let found = try BoltFile.holding(Bytes(file)).contents(of: ["b"])
            #expect(found == ["b": ["k": "v"]])
        }
    }

    @Test func aPageCountBeyondTheFileIsRefused() {
        var pages = BoltPages(total: .max, root: .max - 1)
        let file = pages.take(.max)
        let error = #expect(throws: EtcdFileError.self) { try BoltFile.holding(file).contents(of: ["b"]) }
        #expect(error?.description == "test.db is truncated at byte 12288")
    }

    /// Page 3 is a leaf, and page 4 the branch itself.
    @Test(arguments: [[4, 4], [3, 3], [3, 2], [3, 6], []] as [[UInt64]]) func wrongChildrenAreRefused(children: [UInt64]) {
        var pages = BoltPages(total: 6, root: 5)
        _ = pages.addLeaf([BoltRecord("k", "v")], holdsBuckets: false)
        _ = pages.addBranch(children.map { ("k", $0) })
        _ = pages.addLeaf([BoltRecord("b", [4], suffix: Bytes(repeatElement(0, count: 15)))], holdsBuckets: true)
        let file = pages.take(.max)
        let error = #expect(throws: EtcdFileError.self) { try BoltFile.holding(file).contents(of: ["b"]) }
        #expect(error?.description.hasPrefix("test.db is damaged: page ") == true)
    }
}
