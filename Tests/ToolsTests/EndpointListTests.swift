import Base
import Console
import Testing

@testable import CLI

struct EndpointListTests {
    @Test func `a URL names the same endpoint as in earlier releases`() throws {
        for (text, endpoints, needsTLS, isPlain) in [
            ("HTTP://Node_1:080/ http://[::1]:2", ["Node_1:80", "[::1]:2"], false, true),
            ("a:1,http://a:1,", ["a:1"], false, false), ("a:1, Https://[fe80::1%eth0]:2/", ["a:1", "[fe80::1%eth0]:2"], true, false),
        ] {
            let list = try EndpointList(text, of: "--endpoints")
            #expect(list.endpoints.map(\.description) == endpoints && list.needsTLS == needsTLS && list.isPlain == isPlain, "\(text)")
        }
        for text in ["a:1/", "http://a", "http://a:1/path", "unix://a:1", "http://"] {
            #expect(throws: UsageError.self) { try EndpointList(text, of: "--endpoints") }
        }
    }
}
