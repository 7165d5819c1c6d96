import Base
import Testing

@testable import ArchiveStores

@Suite("Responses to a ranged GET")
struct RangeResponseTests {
    /// The object is "0123456789".
    private func read(_ range: Range<Int>, _ status: Int, _ header: String, _ body: Bytes) -> Bytes? {
        CurlPool.Response(status: status, body: body, etag: "", error: "", contentRange: header).bytes(in: range)
    }

    @Test("Content-Range says which bytes came, whatever the status", arguments: [200, 206])
    func contentRange(status: Int) {
        #expect(read(0..<4, status, "bytes 0-3/10", "0123") == "0123")
        #expect(read(4..<8, status, "bytes 4-7/10", "4567") == "4567")
        #expect(read(1..<8, status, "bytes 1-7/*", "1234567") == "1234567")
        #expect(read(8..<12, status, "bytes 8-9/10", "89") == "89")
        #expect(read(4..<6, status, "bytes 2-7/10", "234567") == "45")
        #expect(read(0..<1024, status, "bytes 0-9/10", "0123456789") == "0123456789")
    }

    @Test("Without that header, the status decides")
    func status() {
        #expect(read(4..<8, 206, "", "4567") == "4567")
        #expect(read(4..<8, 200, "", "0123456789") == "4567")
        #expect(read(0..<8, 200, "", "") == "")
    }

    @Test("The whole object is recognized under any header", arguments: [200, 206])
    func whole(status: Int) {
        for header in ["", "bytes 4-7/10", "bytes 0-9/10"] { #expect(read(4..<8, status, header, "0123456789") == "4567") }
    }

    @Test("Other bytes are never taken for the range", arguments: [200, 206])
    func wrong(status: Int) {
        #expect(read(4..<8, status, "bytes 0-3/10", "0123") == nil)
        #expect(read(4..<8, status, "bytes 5-8/10", "5678") == nil)
        #expect(read(4..<8, status, "bytes 4-5/10", "45") == nil)
        #expect(read(4..<8, status, "bytes 4-7/10", "456") == nil)
        #expect(read(4..<8, 200, "", "4567") == nil)
    }
}
