import Testing

@testable import GRPC

@Suite("The syntax of requests")
struct RequestSyntaxTests {
    private static let method = (":method", "POST")
    private static let scheme = (":scheme", "http")
    private static let path = (":path", "/t.T/Chat")
    private static let head = [method, scheme, path]

    private static let malformed: [[(String, String)]] =
        [[scheme, path], [method, path], [method, scheme], [method, scheme, ("a", "b"), path], [(":method", "PO ST"), scheme, path]]
        + ["", "t", "/a b", "/a\r\n"].map { [method, scheme, (":path", $0)] } + badFields.map { head + [$0] }
    private static let badFields: [(String, String)] = [
        path, (":status", "200"), (":authority", "a\r\nb: c"), ("Upper", "a"), ("", "a"), ("a b", "c"), ("a", "b\n"), ("a", "\0"),
        ("connection", "close"), ("transfer-encoding", "chunked"), ("upgrade", "h2c"), ("content-length", "+6"), ("content-length", ""),
        ("content-length", "5"), ("content-length", "7"), ("content-length", "99999999999999999999"),
    ]

    /// Sends these fields and a body of six bytes.
    private func response(to fields: [(String, String)]) -> [ReceivedFrame] {
        let block = (fields + [("content-type", "application/grpc")]).flatMap { RawFrame.field($0.0, $0.1) }
        return RawServer().feed(RawFrame.start + RawFrame.frame(1, flags: 4, stream: 1, block) + RawFrame.message(1, [7]))
    }

    @Test("A malformed request resets its stream, and the connection stays", arguments: malformed)
    func rejected(fields: [(String, String)]) {
        let frames = response(to: fields)
        #expect(frames.first(where: \.isReset)?.errorCode == 1)
        #expect(!frames.contains { $0.isGoAway })
    }

    @Test("Any authority without a line break is served", arguments: ["#initially=[a:1;b:2]", "http://a:1/", ""])
    func served(authority: String) {
        #expect(
            response(to: Self.head + [(":authority", authority), ("content-length", "6")]).contains { $0.payload == [0, 0, 0, 0, 1, 7] })
    }

    @Test("Trailers must end the request")
    func trailers() {
        let trailers = RawFrame.frame(1, flags: 4, stream: 1, RawFrame.field("a", "b"))
        #expect(RawServer().feed(RawFrame.start + RawFrame.call(1, "/t.T/Chat") + trailers).contains { $0.isReset })
    }
}
