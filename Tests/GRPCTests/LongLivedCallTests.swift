import Base
import Testing

@testable import GRPC

@Suite("Long-lived calls")
struct LongLivedCallTests {
    /// One call with more output than its client's window allows.
    private func blockedServer(isLongLived: Bool) -> RawServer {
        let server = RawServer()
        let handler = ServerMethod.Handler.stream { call in
            if isLongLived { call.countAsLongLived() }
            call.send(Bytes(repeatElement(1, count: 100_000)))
        }
        server.core.register(ServerMethod(path: "/t.T/Feed", handler: handler))
        server.feed(RawFrame.start + RawFrame.call(1, "/t.T/Feed"))
        return server
    }

    @Test("Only a long-lived call may stay unread for minutes", arguments: [false, true])
    func unread(isLongLived: Bool) {
        let server = blockedServer(isLongLived: isLongLived)
        for _ in 0..<300 { _ = server.advance(.seconds(1)) + server.feed(RawFrame.ping) }
        #expect(server.core.openCalls == (isLongLived ? 1 : 0))
    }

    @Test("Its client may answer no ping for up to two hours", arguments: [false, true])
    func suspended(isLongLived: Bool) {
        let server = blockedServer(isLongLived: isLongLived)
        for _ in 0..<700 { _ = server.advance(.seconds(10)) }
        #expect((server.session.failure == nil) == isLongLived)
        for _ in 0..<100 { _ = server.advance(.seconds(10)) }
        #expect(server.session.failure != nil)
    }
}
