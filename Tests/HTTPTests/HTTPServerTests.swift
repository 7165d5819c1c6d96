import Admission
import Base
import HTTP
import Testing

@Suite struct HTTPServerTests {
    private func post(_ target: String, _ body: String, _ fields: String = "") -> String {
        "POST \(target) HTTP/1.1\r\nHost: a\r\n\(fields)Content-Length: \(body.utf8.count)\r\n\r\n\(body)"
    }

    private func bodies(_ text: String) -> [String] { text.split(separator: "<").dropFirst().map { String($0.prefix { $0 != ">" }) } }

    @Test func `pipelined requests are answered in order, also after a half-close`() {
        let harness = Harness()
        defer { harness.stop() }
        let chunked = "POST /c HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n1\r\na\r\n2\r\nbc\r\n0\r\n\r\n"
        let client = harness.connect(sending: (0..<200).map { post("/\($0)", "x") }.joined() + chunked)
        client.endWriting()
        #expect(bodies(client.read()) == (0..<200).map { "/\($0) x" } + ["/c abc"])
        #expect(harness.eventually { $0.ledger.used(.connections) + $0.ledger.used(.inbound) + $0.connectionCount == 0 })
    }

    @Test func `a response of unknown length is chunked, or ends the connection in HTTP 1.0`() {
        let harness = Harness()
        defer { harness.stop() }
        let chunked = harness.connect(sending: post("/stream", "")).read(until: "\r\n0\r\n\r\n")
        #expect(chunked.hasSuffix("Transfer-Encoding: chunked\r\n\r\na\r\n</stream >\r\n0\r\n\r\n"))
        #expect(harness.connect(sending: "GET /stream HTTP/1.0\r\n\r\n").read().hasSuffix("Connection: close\r\n\r\n</stream >EOF"))
    }

    @Test func `a whole URL is served by its path`() {
        let harness = Harness()
        defer { harness.stop() }
        let client = harness.connect(sending: post("http://b:1/x?y", "1") + post("HTTP://b", "2"))
        #expect(bodies(client.read(until: "2>")) == ["/x?y 1", "/ 2"])
    }

    @Test func `a body over the limit is discarded, and the connection serves on`() {
        var limits = HTTPLimits()
        limits.bodyBytes = 5
        let harness = Harness(limits: limits)
        defer { harness.stop() }
        let client = harness.connect(sending: post("/a", "123456") + post("/b", "12345"))
        #expect(bodies(client.read(until: "12345>")) == ["/a refused", "/b 12345"])
        #expect(harness.eventually { $0.ledger.used(.inbound) == 0 })
    }

    @Test(arguments: ["Transfer-Encoding: chunked\r\n", "Content-Length: 1\r\n", "Bad Name: 1\r\n"])
    func `ambiguous framing gets 400, and nothing behind it runs`(field: String) {
        let harness = Harness()
        defer { harness.stop() }
        let response = harness.connect(sending: post("/a", "0\r\n\r\n", field) + post("/b", "")).read()
        #expect(response.hasPrefix("HTTP/1.1 400") && response.hasSuffix("EOF") && bodies(response).isEmpty, "\(response)")
    }

    @Test func `an unfinished body gets 408, and an unfinished head is closed`() {
        var limits = HTTPLimits()
        (limits.bodyTimeout, limits.idleTimeout) = (.milliseconds(1), .milliseconds(1))
        let harness = Harness(limits: limits)
        defer { harness.stop() }
        let (body, head) = (harness.connect(sending: String(post("/a", "12").dropLast())), harness.connect(sending: "GET / HTTP/1.1\r\n"))
        #expect(body.read().hasPrefix("HTTP/1.1 408"))
        #expect(head.read() == "EOF")
    }

    @Test func `a stalled reader is dropped, but a paused watcher is not`() {
        var limits = HTTPLimits()
        limits.stallTimeout = .milliseconds(1)
        let harness = Harness(limits: limits) { call in
            if call.head.target == "/watch" { call.countAsLongLived() }
            call.respond(200, [], length: nil, first: Bytes([UInt8](repeating: 0x20, count: 4 << 20) + "end".utf8))
        }
        defer { harness.stop() }
        let (watcher, reader) = (harness.connect(sending: post("/watch", "")), harness.connect(sending: post("/list", "")))
        #expect(harness.eventually { $0.responses[2] == 2 && $0.connectionCount == 1 })
        #expect([watcher, reader].map { $0.read(until: "end\r\n").hasSuffix("end\r\n") } == [true, false])
        #expect(harness.eventually { $0.unsentBytes + $0.ledger.used(.outbound) == 0 })
    }

    @Test func `a large response waits until another has released its room`() {
        let harness = Harness(ledger: [.httpResponses: 1_000]) { call in
            guard call.head.target == "/large" else { return call.hasRoom ? call.abort() : call.whenRoom { echo(call) } }
            call.countUnsent(2_000)
            call.cancelOnHalfClose()
        }
        defer { harness.stop() }
        let first = harness.connect(sending: post("/large", ""))
        #expect(harness.eventually { $0.unsentBytes == 2_000 })
        let second = harness.connect(sending: post("/next", "x"))
        #expect(harness.eventually { $0.waitingCount == 2 })
        first.endWriting()
        #expect(bodies(second.read(until: ">")) == ["/next x"])
    }
}
